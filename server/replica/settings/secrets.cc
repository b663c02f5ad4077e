#include "server/replica/settings/secrets.h"

#include <openssl/crypto.h>
#include <openssl/hmac.h>

#include <algorithm>
#include <array>
#include <span>

#include "base/check.h"
#include "base/hex.h"
#include "server/replica/settings/settings.h"

namespace redraft::replica {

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

Secrets Secrets::of(const Settings& settings, std::string_view directive) {
  return {*settings.find(directive), *settings.find(std::string(directive) + "-also")};
}

std::vector<std::string_view> Secrets::all() const {
  if (also.empty() || also == main) return {main};
  return {main, also};
}

std::string Secrets::sign(std::string_view text) const {
  std::string signatures;
  for (const std::string_view secret : all()) {
    if (!signatures.empty()) signatures += ',';
    signatures += proxy_signature(secret, text);
  }
  return signatures;
}

std::optional<std::string_view> Secrets::signer_of(std::string_view text, std::string_view signatures) const {
  const std::string_view first = signatures.substr(0, signatures.find(','));
  const std::string_view second = signatures.substr(std::min(first.size() + 1, signatures.size()));
  for (const std::string_view secret : all()) {
    const std::string expected = proxy_signature(secret, text);
    if (is_same_signature(first, expected) || is_same_signature(second, expected)) return secret;
  }
  return std::nullopt;
}

std::string secret_id(std::string_view secret) {
  constexpr std::size_t kIdDigits = 6;
  return secret.empty() ? "none" : proxy_signature(secret, "id").substr(0, kIdDigits);
}

bool is_same_signature(std::string_view one, std::string_view other) {
  return one.size() == other.size() && CRYPTO_memcmp(one.data(), other.data(), one.size()) == 0;
}

}  // namespace redraft::replica
