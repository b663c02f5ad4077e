// The functions of StateMachine that apply changes of settings and users.

#include <set>

#include "base/check.h"
#include "server/commands/feature_level.h"
#include "server/replica/settings/shared_setting.h"
#include "server/replica/state/change_times.h"
#include "server/replica/state/former_credentials.h"
#include "server/replica/state/password_hash.h"
#include "server/replica/state/revocations.h"
#include "server/replica/state/shards/catalog.h"
#include "server/replica/state/state_machine.h"
#include "server/replica/state/user_changes.h"

namespace redraft::replica {

// The settings that determine state are part of the state, so they change on every node at this entry.
void StateMachine::change_settings(commands::Context& context) {
  if (refuse_outside_home(context, replies_)) return;
  for (std::size_t i = 1; i + 1 < context.arguments.size(); i += 2) {
    if (change_record(context, context.arguments[i], context.arguments[i + 1])) continue;
    if (context.arguments[i] == store::Store::kSource && !follow(context, context.arguments[i + 1])) return;
    store_->set_setting(context.arguments[i], context.arguments[i + 1]);
    if (context.arguments[i] == "requirepass") set_default_password(context.arguments[i + 1]);
    if (context.arguments[i] == "databases") store_->adopt_database_count(has(Feature::kFewerDatabases));
  }
  // An entry of a lower level, or a catalog from a shard at such a level, may have stored the password itself.
  if (const auto password = store_->setting("requirepass"); password && has(Feature::kHashedRequirepass)) {
    store_->set_setting("requirepass", local::hashed_requirepass(*password));
  }
  std::vector<std::string> names;
  for (std::size_t i = 1; i < context.arguments.size(); i += 2) names.emplace_back(context.arguments[i]);
  note_change_times(context, names);
  if (has(Feature::kImportMode)) store_->pause_expiry(store_->setting("import-mode") == "yes");
  adopt_dispute();
  memory_budget_.save(*store_);
  memory_budget_.load(*store_);
  skipped_.load(*store_);
  effects_.new_settings = true;
  context.reply.ok();
  replies_.change_applied(context, "+OK\r\n");
}

// Returns false for a name that is stored as it is.
bool StateMachine::change_record(const commands::Context& context, std::string_view name, std::string_view value) {
  if (name == kRevoke && has(Feature::kRevocations)) {
    Revocations::add(*store_, value, context.clock_ms);
    return true;
  }
  if (name != kUserEdited || !has(Feature::kFormerCredentials)) return false;
  FormerCredentials former(*store_);
  former.forget_rules(value);
  former.save(*store_);
  return true;
}

// Applies a change with AclUsers::change, and records what it replaces. ACL LOAD stands for an edited file.
Result<std::int64_t> StateMachine::apply_user_change(Arguments change, std::uint8_t level) {
  if (!has(Feature::kFormerCredentials)) return users_.change(change, *store_, level);
  const bool loads = change[0] == "load";
  const store::Store::Users& stored = store_->users();
  store::Store::Users before;
  if (loads) {
    before = stored;
  } else {
    for (const std::string_view name : change.subspan(1, change[0] == "setuser" ? 1 : std::dynamic_extent)) {
      if (const auto user = stored.find(name); user != stored.end()) before.insert(*user);
    }
  }
  const Result<std::int64_t> changed = users_.change(change, *store_, level);
  if (!changed || before.empty()) return changed;
  FormerCredentials former(*store_);
  for (const auto& [name, user] : before) {
    const auto present = stored.find(name);
    const std::string_view after = present == stored.end() ? std::string_view() : present->second.rules;
    former.note_passwords(name, user.rules, after);
    if (!loads) former.note_rules(name, user.rules, after);
  }
  former.save(*store_);
  return changed;
}

// The requester "0" is the cluster itself, as with its initial settings and with a copy of the home shard's.
void StateMachine::note_change_times(const commands::Context& context, std::span<const std::string> names) {
  if (!has(Feature::kChangeTimes) || context.arguments[0] == "0") return;
  ChangeTimes times(*store_);
  for (const std::string& name : names) times.note(name, store_->to_wall_ms(context.clock_ms));
  times.save(*store_);
}

// requirepass is the password of "default" (redis.io/docs/management/security/acl).
void StateMachine::set_default_password(std::string_view password) {
  const std::vector<std::string> words = default_password_change(password, applied_level());
  const std::vector<std::string_view> change(words.begin(), words.end());
  ensure(apply_user_change(change, commands::kNewestLevel).ok(), "a password's hash is a valid rule");
  replies_.user_changed("default");
}

void StateMachine::change_users(commands::Context& context) {
  if (refuse_outside_home(context, replies_)) return;
  const Arguments change = context.arguments.subspan(1);
  std::set<std::string> replaced;
  if (change[0] == "load") {
    for (const auto& [name, user] : users_.all()) replaced.insert(name);
  }
  const Result<std::int64_t> changed =
      apply_user_change(change, level_of_user_change(context.arguments[0], context.level));
  if (!changed) {
    context.reply.error(changed.error().message);
  } else if (change[0] == "deluser") {
    for (const std::string_view name : change.subspan(1)) replies_.user_changed(name);
    context.reply.integer(*changed);
  } else {
    if (change[0] == "load" && store_->shards().several && has(Feature::kLoadRenewsUsers)) users_.renew_ids(*store_);
    change[0] == "load" ? replies_.users_replaced(replaced) : replies_.user_changed(change[1]);
    context.reply.ok();
  }
  if (changed) note_change_times(context, ChangeTimes::names_of_users(change));
  replies_.change_applied(context, context.reply.out());
}

}  // namespace redraft::replica
