#pragma once

#include <string>
#include <string_view>

#include "server/store/store.h"

namespace redraft::replica {

// The passwords that users have lost, and the rules of users that a command has replaced. A node recognizes a stale
// copy of its configuration by them, whatever the file's time is. The records kFormerPasswords and kFormerUsers have a
// line for each, oldest first: 8 hex digits of the name's SHA-256, and 16 of that of the name, a space and the value.
class FormerCredentials {
 public:
  explicit FormerCredentials(const store::Store& store);

  // `before` and `after` are the user's stored rules. `after` is empty for a deleted user.
  void note_passwords(std::string_view user, std::string_view before, std::string_view after);
  void note_rules(std::string_view user, std::string_view before, std::string_view after);
  // Call it when an edited file has defined the user, because the operator may take that edit back.
  void forget_rules(std::string_view user);
  void save(store::Store& store) const;

  [[nodiscard]] bool had_password(std::string_view user, std::string_view hash) const;
  [[nodiscard]] bool had_rules(std::string_view user, std::string_view rules) const;

 private:
  std::string passwords_;
  std::string rules_;
};

}  // namespace redraft::replica
