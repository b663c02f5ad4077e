#include "server/replica/state/config_plan.h"

#include <fmt/core.h>

#include <algorithm>
#include <string_view>
#include <utility>

#include "server/replica/settings/shared_setting.h"
#include "server/replica/state/former_credentials.h"
#include "server/replica/state/own_users.h"
#include "server/replica/state/password_hash.h"

namespace redraft::replica {
namespace {

constexpr std::string_view kPasswordLine = "requirepass";
constexpr std::string_view kDefaultUserLine = "user default";

// Returns advice for the operator: the command that sets the directive, or the reason why no command can.
std::string how_to_set(const Directive& directive, const std::string& value) {
  if (directive.name == "databases") return "The number of databases is fixed when a cluster is created";
  if (directive.name == "replicaof") return "To apply it, run REPLICAOF " + (value.empty() ? "NO ONE" : value);
  if (can_be_shared(directive)) return fmt::format("To apply it, run CONFIG SET {} {}", kFromConfig, directive.name);
  return "To apply it, run CONFIG SET " + std::string(directive.name) + " " + value;
}

class ConfigPlanner {
 public:
  ConfigPlanner(const ConfigLines& lines, const ConfigRecord* previous, const store::Store& store,
                const commands::AclUsers& users, UsersFrom origin)
      : lines_(lines),
        previous_(previous),
        store_(store),
        users_(users),
        origin_(origin),
        former_(store),
        password_(value_of(kPasswordLine, "")) {}

  ConfigPlan run() && {
    for (const Directive& directive : all_directives()) {
      if (!line_name(directive).empty() && directive.name != kPasswordLine) plan_setting(directive);
    }
    // `wanted_` needs the planned acl-pubsub-default, which decides what a user's rules mean.
    std::vector<UserChange> all{settings_, {false, default_user_change()}};
    for (const auto& [name, rules] : lines_) {
      if (is_other_user(name)) all.push_back({false, user_definition(user_of(name), rules, {})});
    }
    wanted_ = users_after(store_, all);
    plan_.wants_password = !wanted_.open_to_strangers();
    locks_ = plan_.wants_password && users_.open_to_strangers();
    if (locks_) {
      plan_.reasons.emplace_back(
          "This node's configuration requires a password and the cluster has none: setting it on all nodes");
    }
    plan_default_user(plan_password());
    plan_other_users();
    if (!settings_.words.empty()) plan_.changes.insert(plan_.changes.begin(), std::move(settings_));
    return std::move(plan_);
  }

 private:
  static bool is_other_user(std::string_view line) {
    return line.starts_with(kUserLinePrefix) && line != kDefaultUserLine;
  }
  static std::string user_of(std::string_view line) { return std::string(line.substr(kUserLinePrefix.size())); }

  [[nodiscard]] std::string value_of(std::string_view name, std::string_view otherwise) const {
    const auto line = lines_.find(name);
    return line == lines_.end() ? std::string(otherwise) : line->second;
  }
  [[nodiscard]] bool is_credential(std::string_view line) const {
    return lines_.contains(line) && (line == kPasswordLine || line.starts_with(kUserLinePrefix));
  }
  [[nodiscard]] bool differs_from_record(std::string_view line) const {
    return previous_ != nullptr && previous_->differs(line, lines_);
  }
  [[nodiscard]] bool changed(std::string_view line) const {
    if (!is_credential(line)) return differs_from_record(line);
    return origin_ == UsersFrom::kBackup || (differs_from_record(line) && !is_known_to_cluster(line));
  }
  // Returns true if the cluster has had this credential already. The file is then a stale copy, or it follows a change
  // that commands are making. A line that turns a user off is never stale.
  [[nodiscard]] bool is_known_to_cluster(std::string_view line) const {
    if (line == kPasswordLine) {
      const std::string hash = local::requirepass_hash(password_);
      return !password_.empty() && (users_.default_user().has_password(hash) || former_.had_password("default", hash));
    }
    const std::string name = user_of(line);
    const commands::AclUser* const wanted = wanted_.find(name);
    const commands::AclUser* const present = users_.find(name);
    if (wanted == nullptr || !wanted->enabled) return false;
    const auto would_return = [&](const std::string& hash) {
      return former_.had_password(name, hash) && (present == nullptr || !present->has_password(hash));
    };
    return std::ranges::any_of(wanted->passwords, would_return) || former_.had_rules(name, wanted->describe());
  }
  [[nodiscard]] std::vector<std::string> default_user_change() const {
    return user_definition("default", value_of(kDefaultUserLine, kBuiltInDefaultRules), password_);
  }
  [[nodiscard]] bool in_force(const std::string& user) const {
    const commands::AclUser* present = users_.find(user);
    const commands::AclUser* wanted = wanted_.find(user);
    return present != nullptr && wanted != nullptr && present->describe() == wanted->describe();
  }

  static std::string_view title_of(std::string_view line) {
    return is_shared_setting_name(line) ? line.substr(kNodeSettingsLine.size()) : line;
  }
  void explain(std::string_view line, const std::string& action) {
    const bool removed = !lines_.contains(line);
    const std::string_view name = title_of(line);
    plan_.reasons.push_back(
        origin_ == UsersFrom::kBackup && is_credential(line)
            ? fmt::format("'{}' in this node's configuration overrules the restored data: {} on all nodes", name,
                          action)
            : fmt::format("'{}' {} this node's configuration since its last start: {} on all nodes", name,
                          removed ? "was removed from" : "has changed in", action));
  }
  void warn(std::string_view line, const std::string& why, const std::string& advice) {
    const bool removed = !lines_.contains(line);
    const std::string_view name = title_of(line);
    plan_.warnings.push_back(
        removed ? fmt::format("The removal of '{}' from this node's configuration is not in force: {}. {}", name, why,
                              advice)
                : fmt::format("The line '{}' in this node's configuration is not in force: {}. {}", name, why, advice));
  }
  void set(std::string_view name, const std::string& value) {
    settings_.words.emplace_back(name);
    settings_.words.push_back(value);
  }
  void change_user(std::vector<std::string> words) {
    const std::string user = words[1];
    plan_.changes.push_back({false, std::move(words)});
    if (has(Feature::kFormerCredentials, store_.feature_level())) {
      plan_.changes.push_back({true, {std::string(kUserEdited), user}});
    }
    plan_.changes_users = true;
  }

  void plan_setting(const Directive& directive) {
    const std::string line = line_name(directive);
    const bool is_shared = is_shared_setting_name(line);
    const std::optional<std::string> stored = store_.setting(is_shared ? line : directive.stored_name());
    if (is_shared && stored.value_or("").empty()) return;  // each node uses its own line
    const std::string wanted = value_of(line, directive.text);
    const std::string present(is_shared ? shared_setting_value(*stored) : stored ? *stored : directive.text);
    const bool given = lines_.contains(line);
    if (wanted == present || (!given && !changed(line))) return;
    // Removing a line from the configuration resets the setting to its default, unless CONFIG SET has since changed it.
    const bool applies = changed(line) && (given || previous_->has(line, present));
    if (applies && !directive.is(Directive::kImmutable)) {
      explain(line, given || !is_shared ? "setting it to " + wanted : "removing its stored value");
      // With the time 0, the value makes no other node less durable than its own configuration does.
      return is_shared ? set(line, given ? shared_setting_record(wanted, 0) : "")
                       : set(directive.stored_name(), wanted);
    }
    if (weakens_durability(directive, present, wanted)) return;  // this node does not use the stored value
    warn(line, "the cluster has " + (present.empty() ? "none" : present), how_to_set(directive, wanted));
  }

  // Plans the change for the requirepass line. Returns true if the plan sets requirepass, which replaces the passwords
  // of the default user.
  bool plan_password() {
    const commands::AclUser& user = users_.default_user();
    const bool has_line = lines_.contains(kDefaultUserLine);
    if (password_.empty()) {
      const bool named = lines_.contains(kPasswordLine) || changed(kPasswordLine);
      if (named && !has_line && !user.no_password) {
        warn(kPasswordLine, "a restart never removes the cluster's password",
             "To apply it, run CONFIG SET requirepass \"\"");
      }
      return false;
    }
    const std::string hash = local::requirepass_hash(password_);
    const bool accepted = !user.no_password && user.has_password(hash);
    if (!wanted_.default_user().has_password(hash)) {
      if (accepted) return false;
      warn(kPasswordLine, "the line 'user default' takes precedence",
           "To apply it, change that line or run CONFIG SET requirepass <password>");
      return false;
    }
    const bool exact = accepted && local::requirepass_hash(store_.setting(kPasswordLine).value_or("")) == hash &&
                       (has_line || user.passwords.size() == 1);
    if (locks_ || (changed(kPasswordLine) && !exact)) {
      if (!locks_) explain(kPasswordLine, "setting it");
      if (!accepted && former_.had_password("default", hash)) {
        plan_.warnings.emplace_back(
            "The requirepass of this node's configuration is in force again, although the cluster had replaced it. If "
            "that password has leaked, change it now");
      }
      if (local::is_hashed_requirepass(password_) && !has(Feature::kHashedRequirepass, store_.feature_level())) {
        change_user(default_password_change(password_, first_level_with(Feature::kHashedRequirepass)));
      } else {
        set(kPasswordLine, password_);
      }
      plan_.changes_users = true;
      return true;
    }
    if (!accepted && !has_line && !changed(kDefaultUserLine)) {
      warn(kPasswordLine, "the cluster has another password", "To apply it, run CONFIG SET requirepass <password>");
    } else if (!has_line && user.passwords.size() > 1 && differs_from_record(kPasswordLine)) {
      warn(kPasswordLine, "the cluster accepts that password beside others",
           "To remove the others, run CONFIG SET requirepass <password>");
    }
    return false;
  }

  void plan_default_user(bool password_is_set) {
    if (!lines_.contains(kDefaultUserLine) && !changed(kDefaultUserLine)) return;
    // Setting requirepass replaces all passwords, so apply the `user default` line again: it may have further ones.
    if (password_is_set) return change_user(default_user_change());
    if (in_force("default")) return;
    if (!plan_.wants_password && !users_.open_to_strangers()) {
      return warn(kDefaultUserLine, "a restart never removes the cluster's password",
                  "To apply it, run ACL SETUSER default on nopass");
    }
    if (!locks_ && !changed(kDefaultUserLine)) return warn_of_user(kDefaultUserLine);
    if (!locks_) explain(kDefaultUserLine, "defining the user");
    change_user(default_user_change());
  }

  void plan_other_users() {
    for (const auto& [name, rules] : lines_) {
      if (!is_other_user(name) || in_force(user_of(name))) continue;
      // After `user default off`, a user that the cluster lacks may be the only one who can log in.
      const bool needed = locks_ && users_.find(user_of(name)) == nullptr;
      if (!changed(name) && !needed) {
        warn_of_user(name);
        continue;
      }
      if (changed(name)) explain(name, "defining the user");
      change_user(user_definition(user_of(name), rules, {}));
    }
    if (previous_ == nullptr) return;
    for (const auto& [name, digest] : previous_->digests()) {
      if (!is_other_user(name) || lines_.contains(name) || users_.find(user_of(name)) == nullptr) continue;
      explain(name, "deleting the user");
      change_user({"deluser", user_of(name)});
    }
  }

  void warn_of_user(std::string_view name) {
    const std::string user = user_of(name);
    warn(name,
         users_.find(user) == nullptr ? "the cluster has no such user" : "the cluster has other rules for the user",
         "To apply it, run ACL SETUSER " + user + " reset <rules>, or ACL LOAD for a whole ACL file");
  }

  const ConfigLines& lines_;
  const ConfigRecord* const previous_;
  const store::Store& store_;
  const commands::AclUsers& users_;
  const UsersFrom origin_;
  const FormerCredentials former_;
  const std::string password_;
  commands::AclUsers wanted_;  // the users as this node's configuration defines them
  bool locks_ = false;         // the cluster needs no password now, but this node's configuration requires one
  UserChange settings_{.settings = true, .words = {}};
  ConfigPlan plan_;
};

}  // namespace

ConfigPlan plan_config(const ConfigLines& lines, const ConfigRecord* previous, const store::Store& store,
                       const commands::AclUsers& users, UsersFrom origin) {
  return ConfigPlanner(lines, previous, store, users, origin).run();
}

}  // namespace redraft::replica
