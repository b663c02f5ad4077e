#include "server/replica/state/password_hash.h"

#include <openssl/evp.h>
#include <openssl/hmac.h>

#include <array>
#include <span>

#include "base/check.h"
#include "base/hex.h"

namespace redraft::replica::local {

std::string password_hash(std::string_view password) {
  std::array<unsigned char, EVP_MAX_MD_SIZE> digest{};
  unsigned int size = 0;
  const int done = EVP_Digest(password.data(), password.size(), digest.data(), &size, EVP_sha256(), nullptr);
  ensure(done == 1 && size == 32, "SHA-256 of bytes in memory succeeds");
  return to_hex(std::span(digest.data(), size));
}

bool is_hashed_requirepass(std::string_view value) {
  constexpr std::size_t kHashDigits = 64;
  return value.starts_with(kHashedRequirepassPrefix) && value.size() == kHashedRequirepassPrefix.size() + kHashDigits &&
         value.find_first_not_of("0123456789abcdef", kHashedRequirepassPrefix.size()) == std::string_view::npos;
}

std::string requirepass_hash(std::string_view value) {
  return is_hashed_requirepass(value) ? std::string(value.substr(kHashedRequirepassPrefix.size()))
                                      : password_hash(value);
}

std::string hashed_requirepass(std::string_view value) {
  return value.empty() ? std::string() : std::string(kHashedRequirepassPrefix) + requirepass_hash(value);
}

// The peer port signs with the secret itself, so a signature for one port is useless at the other.
std::string proxy_signature(std::string_view secret, std::string_view text) {
  const std::string key = "redraft proxy port " + std::string(secret);
  std::array<unsigned char, EVP_MAX_MD_SIZE> digest{};
  unsigned int size = 0;
  const auto* const bytes = reinterpret_cast<const unsigned char*>(text.data());
  const unsigned char* const done =
      HMAC(EVP_sha256(), key.data(), static_cast<int>(key.size()), bytes, text.size(), digest.data(), &size);
  ensure(done != nullptr, "an HMAC of bytes in memory succeeds");
  return to_hex(std::span(digest.data(), size));
}

}  // namespace redraft::replica::local
