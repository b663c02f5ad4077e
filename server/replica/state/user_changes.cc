#include "server/replica/state/user_changes.h"

#include <map>
#include <utility>

#include "server/replica/settings/shared_setting.h"
#include "server/replica/state/entry_payload.h"
#include "server/replica/state/password_hash.h"
#include "server/replica/state/queued_changes.h"
#include "server/replica/state/shards/catalog.h"

namespace redraft::replica {
namespace {

constexpr std::string_view kChannelsSetting = "acl-pubsub-default";
// The first word of a UserChange whose second word is a well-formed catalog.
constexpr std::string_view kCatalogChange = "catalog";

// Adds a kSetSetting or kChangeUsers command to `changes` if it affects logins or SELECT. The command's first argument,
// the node whose client requested the change, is skipped.
void add_change(const CommandHeader& header, std::span<const std::string_view> arguments, std::uint8_t level,
                std::vector<UserChange>& changes) {
  const bool settings = header.id == commands::CommandId::kSetSetting;
  if (!settings && header.id != commands::CommandId::kChangeUsers) return;
  UserChange change{.settings = settings, .words = {}};
  if (!arguments.empty()) change.level = level_of_user_change(arguments[0], level);
  for (std::size_t i = 1; i < arguments.size(); ++i) {
    const bool counts = !settings || arguments[i] == "requirepass" || arguments[i] == kChannelsSetting ||
                        arguments[i] == "databases" || arguments[i] == kRestoredUsers;
    if (counts) change.words.emplace_back(arguments[i]);
    if (!settings) continue;
    if (++i < arguments.size() && counts) change.words.emplace_back(arguments[i]);
  }
  if (!change.words.empty()) changes.push_back(std::move(change));
}

// Adds the changes queued in a transaction. It assumes that the transaction runs, although WATCH may yet abort it.
void add_queued_changes(std::string_view queued, std::uint8_t level, std::vector<UserChange>& changes) {
  CommandReader reader(queued);
  CommandHeader header;
  std::vector<std::string_view> arguments;
  while (reader.next(header, arguments)) {
    if (header.number != kForAllNodes || header.id == commands::CommandId::kDebug) continue;
    const std::span<const std::string_view> words = as_own_entry(header.id, arguments);
    const bool settings = header.id == commands::CommandId::kConfigSet;
    header.id = settings ? commands::CommandId::kSetSetting : commands::CommandId::kChangeUsers;
    add_change(header, words, level, changes);
  }
}

// Adds the users and settings of a kCatalog entry. Its users already show the effect of requirepass.
void add_catalog(std::span<const std::string_view> arguments, std::uint8_t level, std::vector<UserChange>& changes) {
  const std::optional<Catalog> catalog = arguments.size() == 2 ? store::decode<Catalog>(arguments[1]) : std::nullopt;
  if (!catalog) return;
  changes.push_back({.words = {std::string(kCatalogChange), std::string(arguments[1])}, .level = level});
  std::vector<std::string_view> settings{arguments[0]};
  for (const auto& [name, value] : catalog->settings) {
    if (name != "requirepass") settings.insert(settings.end(), {name, value});
  }
  add_change({.id = commands::CommandId::kSetSetting}, settings, level, changes);
}

// Copies only the users of `store` into `copy`, so that `copy` assigns the same ids to new users.
void copy_users(const store::Store& store, store::Store& copy) {
  std::map<std::uint32_t, std::string_view> names;
  for (const auto& [name, user] : store.users()) names.emplace(user.id, name);
  for (std::uint32_t id = 1; id < store.next_user(); ++id) {
    const auto found = names.find(id);
    // Use up the id of a deleted user with a placeholder named " ", which no real user can be called.
    const std::string_view name = found == names.end() ? std::string_view(" ") : found->second;
    copy.set_user(name, found == names.end() ? std::string_view() : store.users().find(name)->second.rules);
    if (found == names.end()) copy.remove_user(name);
  }
  if (const auto user = store.users().find("default"); user != store.users().end()) {
    copy.set_user("default", user->second.rules);
  }
  copy.set_setting(kChannelsSetting, store.setting(kChannelsSetting).value_or(""));
  copy_catalog_record(store, copy);
}

// Errors are ignored: a change that fails here also fails when it is applied.
void apply(std::span<const std::string> words, std::uint8_t level, commands::AclUsers& users, store::Store& store) {
  if (words[0] == kCatalogChange)
    return static_cast<void>(store::decode<Catalog>(words[1])->adopt_users(users, store, level));
  const std::vector<std::string_view> views(words.begin(), words.end());
  static_cast<void>(users.change(views, store, level));
}

}  // namespace

std::vector<UserChange> user_changes(const raft::Entry& entry) {
  std::vector<UserChange> changes;
  if (entry.type == raft::EntryType::kConfiguration || entry.payload.empty()) return changes;
  const Result<Payload> payload = read_payload(entry.payload.view());
  if (!payload) return changes;
  CommandReader reader(payload->commands);
  CommandHeader header;
  std::vector<std::string_view> arguments;
  while (reader.next(header, arguments)) {
    add_change(header, arguments, payload->header.feature_level, changes);
    if (header.id == commands::CommandId::kCatalog) add_catalog(arguments, payload->header.feature_level, changes);
    if (header.id == commands::CommandId::kTransaction)
      add_queued_changes(arguments[2], payload->header.feature_level, changes);
  }
  return changes;
}

std::vector<std::string> default_password_change(std::string_view value, std::uint8_t level) {
  const std::string hash =
      has(Feature::kHashedRequirepass, level) ? local::requirepass_hash(value) : local::password_hash(value);
  return {"setuser", "default", "resetpass", value.empty() ? "nopass" : "#" + hash};
}

commands::AclUsers users_after(const store::Store& store, std::span<const UserChange> changes) {
  store::Store copy({.databases = 1});
  copy_users(store, copy);
  commands::AclUsers users;
  users.adopt(copy.users(), copy.setting(kChannelsSetting) == "allchannels");
  for (const UserChange& change : changes) {
    if (!change.settings) {
      apply(change.words, change.level, users, copy);
      continue;
    }
    for (std::size_t i = 0; i + 1 < change.words.size(); i += 2) {
      copy.set_setting(change.words[i], change.words[i + 1]);
      if (change.words[i] == "requirepass")
        apply(default_password_change(change.words[i + 1], change.level), change.level, users, copy);
    }
  }
  return users;
}

}  // namespace redraft::replica
