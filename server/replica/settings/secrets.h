#pragma once

#include <cstddef>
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
  // Returns the values under which one of `signatures` was made.
  [[nodiscard]] std::vector<std::string> signers_of(std::string_view text, std::string_view signatures) const;
  friend bool operator==(const Secrets&, const Secrets&) = default;
};

// The values that the other end of a connection has proven to have. The connection ends with the last of them.
struct ProvenSecrets {
  std::string_view directive = {};  // a literal
  std::vector<std::string> values = {};

  [[nodiscard]] bool are_accepted(const Settings& settings) const;
};

// Returns true if one of two signatures with a comma between them, or the only one, is the expected one.
[[nodiscard]] bool has_signature(std::string_view signatures, std::string_view expected);

// Returns a few hex digits by which `status` tells secrets apart, or "none" for the empty one.
[[nodiscard]] std::string secret_id(std::string_view secret);

// Returns true for cluster-secret, proxy-secret and their second values.
[[nodiscard]] bool is_redraft_secret(std::string_view directive);
// Returns what CONFIG GET shows in place of a value that is not empty.
[[nodiscard]] std::string hidden_form(std::string_view directive, std::string_view value);
[[nodiscard]] bool is_hidden_form(std::string_view text);
// Returns why this text cannot be a password or secret, or an empty string. Anybody could guess such a text.
[[nodiscard]] std::string_view why_not_secret(std::string_view text);

// Compares in a time that does not depend on the bytes.
[[nodiscard]] bool is_same_signature(std::string_view one, std::string_view other);

}  // namespace redraft::replica
