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
namespace {

constexpr std::string_view kHiddenPrefix = "redraft-hidden:";
// The manual and the sample files have these in place of a secret. tests/system/access/test_guards.py checks that.
constexpr auto kPlaceholders =
    std::to_array<std::string_view>({"PASSWORD", "CHANGE-ME", "CLUSTER-SECRET", "PROXY-SECRET", "NEW", "OLD",
                                     "$PROXY_SECRET", "something-long", "something-long-too"});

}  // namespace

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

std::vector<std::string> Secrets::signers_of(std::string_view text, std::string_view signatures) const {
  std::vector<std::string> signers;
  for (const std::string_view secret : all()) {
    if (has_signature(signatures, proxy_signature(secret, text))) signers.emplace_back(secret);
  }
  return signers;
}

bool ProvenSecrets::are_accepted(const Settings& settings) const {
  const Secrets accepted = Secrets::of(settings, directive);
  return std::ranges::any_of(accepted.all(),
                             [this](std::string_view one) { return std::ranges::count(values, one) != 0; });
}

bool has_signature(std::string_view signatures, std::string_view expected) {
  const std::string_view first = signatures.substr(0, signatures.find(','));
  const std::string_view second = signatures.substr(std::min(first.size() + 1, signatures.size()));
  return is_same_signature(first, expected) || is_same_signature(second, expected);
}

std::string secret_id(std::string_view secret) {
  constexpr std::size_t kIdDigits = 6;
  return secret.empty() ? "none" : proxy_signature(secret, "id").substr(0, kIdDigits);
}

bool is_redraft_secret(std::string_view directive) {
  return directive.starts_with("cluster-secret") || directive.starts_with("proxy-secret");
}

// A person may have chosen any other password, so its id would help to guess it.
std::string hidden_form(std::string_view directive, std::string_view value) {
  return std::string(kHiddenPrefix) + (is_redraft_secret(directive) ? secret_id(value) : "");
}

bool is_hidden_form(std::string_view text) {
  return text.starts_with(kHiddenPrefix);
}

std::string_view why_not_secret(std::string_view text) {
  if (is_hidden_form(text)) return "this is what CONFIG GET shows in place of the value";
  const bool is_placeholder = std::ranges::count(kPlaceholders, text) != 0;
  return is_placeholder ? "this is a placeholder of the manual. Make a secret with: openssl rand -hex 32" : "";
}

bool is_same_signature(std::string_view one, std::string_view other) {
  return one.size() == other.size() && CRYPTO_memcmp(one.data(), other.data(), one.size()) == 0;
}

}  // namespace redraft::replica
