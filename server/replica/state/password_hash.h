#pragma once

#include <string>
#include <string_view>

namespace redraft::replica::local {

// SHA-256 as 64 lower-case hex digits: all that is ever kept of a user's password.
[[nodiscard]] std::string password_hash(std::string_view password);

// A value of requirepass is a password, or the hashed form of one: this prefix and the password's hash. From feature
// level 4 on, the log and the state hold only the hashed form. The empty value means no password and has no such form.
inline constexpr std::string_view kHashedRequirepassPrefix = "redraft-sha256:";
[[nodiscard]] bool is_hashed_requirepass(std::string_view value);
// Returns the hash of the password that a value of requirepass stands for.
[[nodiscard]] std::string requirepass_hash(std::string_view value);
// Returns the hashed form of a value of requirepass, which may be hashed already.
[[nodiscard]] std::string hashed_requirepass(std::string_view value);

}  // namespace redraft::replica::local
