#include "server/replica/state/shards/catalog.h"

#include <algorithm>
#include <map>
#include <set>

#include "base/check.h"
#include "server/replica/settings/settings_table.h"
#include "server/replica/settings/shared_setting.h"
#include "server/replica/state/own_users.h"
#include "server/replica/state/replies.h"
#include "server/replica/state/shards/call_reply.h"
#include "server/replica/state/shards/map_records.h"
#include "server/replica/state/shards/replaced_groups.h"
#include "server/search/registry.h"

namespace redraft::replica {
namespace {

// The name of the record that holds an AdoptedCatalog.
constexpr std::string_view kCatalogRecord = "catalog";
// The first argument of a change that no client has requested, such as a new group's initial users and settings.
constexpr std::string_view kOwnRequester = "0";

std::vector<std::string> shared_record_names() {
  std::vector<std::string> names;
  for (const auto name : {kReplacedGroups, kTicketKey, kChangeTimes, kRevocations, kFormerPasswords, kFormerUsers}) {
    names.emplace_back(name);
  }
  for (const Directive& directive : all_directives()) names.push_back(shared_setting_name(directive));
  return names;
}

struct AdoptedCatalog {
  CatalogVersion version = {};
  std::vector<std::pair<std::string_view, std::uint32_t>> users = {};  // the name and the home id of each

  void fields(auto& codec) { codec(version, store::until_end(users)); }
};

std::string_view catalog_record(const store::Store& store) {
  const auto record = store.shards().records.find(kCatalogRecord);
  return record == store.shards().records.end() ? std::string_view() : std::string_view(record->second);
}

void write_catalog_record(store::Store& store, const Catalog& catalog) {
  AdoptedCatalog adopted{catalog.version};
  for (const Catalog::User& user : catalog.users) adopted.users.emplace_back(user.name, user.home_id);
  store.shards().records[std::string(kCatalogRecord)] = store::encode(adopted);
}

bool belongs_to_catalog(const Directive& directive) {
  return directive.is(Directive::kCluster) && directive.name != store::Store::kSource;
}

const Directive* find_stored_directive(std::string_view name) {
  const auto found = std::ranges::find(all_directives(), name, &Directive::stored_name);
  return found == all_directives().end() ? nullptr : &*found;
}

std::optional<store::Scripts> decode_catalog_scripts(std::string_view bytes) {
  store::Scripts scripts;
  if (!scripts.decode(bytes) || !bytes.empty()) return std::nullopt;
  return scripts;
}

// Returns the arguments for AclUsers::change that turn the users of `store` into those of the catalog. A user who only
// shares a name with one of the catalog is deleted first, which closes its connections. Either home has deleted and
// recreated that user, or it was this group's own.
std::vector<std::vector<std::string>> catalog_user_changes(const store::Store& store, const Catalog& catalog) {
  const auto adopted = store::Decoder(catalog_record(store)).read<AdoptedCatalog>();
  const bool same_home = adopted.version.home == catalog.version.home;
  std::map<std::string_view, std::uint32_t> home_ids(adopted.users.begin(), adopted.users.end());
  std::vector<std::vector<std::string>> changes;
  std::set<std::string_view> kept{"default"};
  for (const Catalog::User& user : catalog.users) {
    const auto present = store.users().find(user.name);
    const bool same_rules = present != store.users().end() && present->second.rules == user.rules;
    if (same_home ? home_ids[user.name] == user.home_id : same_rules) kept.insert(user.name);
    if (!same_rules || !kept.contains(user.name)) changes.push_back(user_definition(user.name, user.rules, {}));
  }
  std::vector<std::string> deletion{"deluser"};
  for (const auto& [name, user] : store.users()) {
    if (!kept.contains(name)) deletion.push_back(name);
  }
  changes.insert(changes.begin(), std::move(deletion));
  return changes;
}

Status check_catalog_users(const std::vector<std::vector<std::string>>& changes, std::uint8_t level) {
  const commands::AclUsers none;
  for (const std::vector<std::string>& words : changes) {
    const std::vector<std::string_view> change(words.begin(), words.end());
    if (Status valid = none.check(change, false, level); !valid) return valid;
  }
  return Done{};
}

}  // namespace

CatalogVersion CatalogVersion::adopted(const store::Store& store) {
  return store::Decoder(catalog_record(store)).read<CatalogVersion>();
}

Catalog Catalog::of(const store::Store& store, CatalogVersion version, bool with_scripts) {
  Catalog catalog{.version = std::move(version)};
  for (const Directive& directive : all_directives()) {
    if (!belongs_to_catalog(directive)) continue;
    const std::optional<std::string> value = store.setting(directive.stored_name());
    if (!value && !directive.search_record.empty()) continue;
    if (directive.is_automatic(value.value_or(std::string(directive.text)))) continue;  // older shards would refuse it
    // A cluster that an earlier release has created lacks the newer settings, and uses their defaults.
    catalog.settings.emplace_back(directive.stored_name(), value.value_or(std::string(directive.text)));
  }
  for (const std::string& name : shared_record_names()) {
    if (const std::string record = store.setting(name).value_or(""); !record.empty()) {
      catalog.settings.emplace_back(name, record);
    }
  }
  for (const auto& [name, user] : store.users()) catalog.users.push_back({name, user.id, user.rules});
  if (!with_scripts) return catalog;
  store.scripts().encode(catalog.scripts);
  catalog.indexes = search::encode_registry(store);
  return catalog;
}

Result<Catalog> Catalog::receive(std::string_view bytes, const store::Store& store) {
  std::optional<Catalog> catalog = store::decode<Catalog>(bytes);
  if (!catalog || (!catalog->scripts.empty() && !decode_catalog_scripts(catalog->scripts))) {
    return Error{ErrorCode::kInvalid, "ERR The catalog of users and settings is malformed"};
  }
  std::erase_if(catalog->settings, [](const auto& setting) {
    return find_stored_directive(setting.first) == nullptr && !is_shared_setting_name(setting.first);
  });
  for (const auto& [name, value] : catalog->settings) {
    if (!is_catalog_setting(name, value)) return Error{ErrorCode::kInvalid, "ERR Invalid value of " + name};
  }
  // The records that the catalog lacks were removed, or are from before this group joined.
  const auto add_missing = [&settings = catalog->settings](std::string_view name, std::string_view value) {
    const auto has_name = [name](const auto& setting) { return setting.first == name; };
    if (std::ranges::none_of(settings, has_name)) settings.emplace_back(name, value);
  };
  for (const std::string& shared : shared_record_names()) {
    if (!store.setting(shared).value_or("").empty()) add_missing(shared, "");
  }
  for (const Directive& directive : all_directives()) {
    if (directive.is_automatic(directive.text)) add_missing(directive.name, directive.text);
  }
  const Status valid = check_catalog_users(catalog_user_changes(store, *catalog), commands::kNewestLevel);
  if (!valid) return valid.error();
  return *std::move(catalog);
}

std::optional<std::vector<std::string>> Catalog::adopt_users(commands::AclUsers& present, store::Store& store,
                                                             std::uint8_t level) const {
  if (CatalogVersion::adopted(store).includes(version)) return std::nullopt;
  const std::vector<std::vector<std::string>> changes = catalog_user_changes(store, *this);
  if (!check_catalog_users(changes, level)) return std::nullopt;
  std::vector<std::string> changed(changes.front().begin() + 1, changes.front().end());
  for (const std::vector<std::string>& words : changes) {
    const std::vector<std::string_view> change(words.begin(), words.end());
    ensure(present.change(change, store, level).ok(), "the catalog's users were checked");
    if (words[0] == "setuser") changed.push_back(words[1]);
  }
  write_catalog_record(store, *this);
  return changed;
}

void copy_catalog_record(const store::Store& from, store::Store& to) {
  to.shards().records[std::string(kCatalogRecord)] = catalog_record(from);
}

std::uint32_t home_user_id(const store::Store& store, std::string_view name) {
  if (store.shards().several && home_shard(store.shards()) != store.shards().self) {
    for (const auto& [user, id] : store::Decoder(catalog_record(store)).read<AdoptedCatalog>().users) {
      if (user == name) return id;
    }
  }
  const auto user = store.users().find(name);
  return user == store.users().end() ? 0 : user->second.id;
}

bool is_catalog_setting(std::string_view name, std::string_view value) {
  if (is_shared_setting_name(name)) return true;  // each node checks the value when it adopts it
  const Directive* const directive = find_stored_directive(name);
  if (directive == nullptr || !belongs_to_catalog(*directive)) return false;
  const std::string word(value);
  const Result<std::string> canonical = canonical_text(*directive, std::span(&word, 1), directive->text);
  return canonical.ok() && *canonical == value;
}

bool refuse_outside_home(commands::Context& context, Replies& replies) {
  using ShardPhase = store::ShardState::Phase;
  const store::ShardState& shard = context.store.shards();
  const std::string_view requester = context.arguments[0];
  const bool refused = requester == kAdminRequester ? shard.phase != ShardPhase::kMember
                                                    : shard.several || shard.phase == ShardPhase::kJoining;
  if (!refused || requester == kOwnRequester) return false;
  context.reply.error("TRYAGAIN Users and cluster settings cannot change while this shard joins or leaves a cluster");
  replies.change_applied(context, context.reply.out());
  return true;
}

void adopt_catalog(commands::Context& context, commands::AclUsers& users, Replies& replies,
                   const std::function<void(commands::Context&)>& change_settings) {
  store::Store& store = context.store;
  const std::optional<Catalog> catalog =
      context.arguments.size() == 2 ? store::decode<Catalog>(context.arguments[1]) : std::nullopt;
  if (!catalog || !store.shards().active()) return;
  replies.change_applied(context, "+OK\r\n");
  if (store.shards().phase == store::ShardState::Phase::kJoining || context.arguments[0] == kReattachRequester) {
    if (auto scripts = decode_catalog_scripts(catalog->scripts)) {
      store.scripts() = *std::move(scripts);
      // If this release cannot read the definitions, searches report that the shards disagree once it has slots.
      static_cast<void>(
          search::replace_registry(store, catalog->indexes, has(Feature::kLanguageOptions, store.feature_level())));
    }
  } else if (home_shard(store.shards()) == store.shards().self) {
    return;  // a late copy from the previous home
  }
  const std::optional<std::vector<std::string>> changed = catalog->adopt_users(users, store, context.level);
  if (!changed) return;
  for (const std::string& name : *changed) replies.user_changed(name);
  std::vector<std::string_view> settings{kOwnRequester};
  for (const auto& [name, value] : catalog->settings) {
    // kSetSetting would replace the passwords of the default user, which the catalog's users already determine.
    if (name == "requirepass") store.set_setting(name, value);
    if (store.setting(name) != value) settings.insert(settings.end(), {name, value});
  }
  const std::span<const std::string_view> entry = std::exchange(context.arguments, settings);
  change_settings(context);
  context.arguments = entry;
}

}  // namespace redraft::replica
