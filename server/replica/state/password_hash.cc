#include "server/replica/state/password_hash.h"

#include <openssl/evp.h>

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

}  // namespace redraft::replica::local
