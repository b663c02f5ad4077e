#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace redraft::replica {

class Settings;

// Returns the HMAC of `text` in hex digits, by which a proxy and a node prove that they have this secret.
[[nodiscard]] std::string proxy_signature(std::string_view secret, std::string_view text);

// A secret, and the second value that is accepted while it is being replaced. A process signs with both, so any two
// processes that have one value in common accept each other.
struct Secrets {
  std::string main = {};
  std::string also = {};  // empty if there is none

  // `directive` is cluster-secret or proxy-secret.
  [[nodiscard]] static Secrets of(const Settings& settings, std::string_view directive);

  [[nodiscard]] std::vector<std::string_view> all() const;
  // Returns the `proxy_signature` under each value, with a comma between them.
  [[nodiscard]] std::string sign(std::string_view text) const;
  // Returns the value under which one of `signatures` was made.
  [[nodiscard]] std::optional<std::string_view> signer_of(std::string_view text, std::string_view signatures) const;
  friend bool operator==(const Secrets&, const Secrets&) = default;
};

// Returns a few hex digits by which `status` tells secrets apart, or "none" for the empty one.
[[nodiscard]] std::string secret_id(std::string_view secret);

// Compares in a time that does not depend on the bytes.
[[nodiscard]] bool is_same_signature(std::string_view one, std::string_view other);

}  // namespace redraft::replica
