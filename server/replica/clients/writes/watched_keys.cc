#include "server/replica/clients/writes/watched_keys.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/planted.h"
#include "server/commands/watch.h"
#include "server/store/codec.h"

namespace redraft::replica {

using store::Change;

namespace {

// After this many changes, the proxies are told that their clients' keys are still unchanged. The next leader then
// needs only the recent history, however long ago a key was watched.
constexpr std::uint64_t kChangesPerVerification = store::ChangeHistory::kWordsMax / 8;

struct WatchedWithTicket {
  Watched key;
  std::uint64_t ticket = 0;

  void fields(auto& codec) { codec(key, ticket); }
};

}  // namespace

WatchedKeys::WatchedKeys(const ClientServices& services, ProxiedClients& proxied)
    : ClientComponent(services), proxied_(proxied) {}

void WatchedKeys::watch(Session& session, Arguments arguments) {
  ensure(state_.applied_commands() == ReadPlace::kWhole,
         "WATCH runs between two entries, which its log index separates");
  // A key that has expired by now counts as absent, even if no entry carries that time yet.
  const std::uint64_t clock_ms = group_.clock_ms();
  store::Encoder description;
  // The keys of other shards have been added already.
  for (auto key = session.watched.rbegin(); key != session.watched.rend(); ++key) {
    if (key->request != session.pending.front().number) break;
    describe(session, *key, description);
  }
  store::Steps steps(state_.breather());
  for (const std::string_view key : arguments.subspan(1)) {
    steps.step();
    const commands::WatchedKey seen =
        commands::watch_key(*state_.store(), session.db, key, clock_ms, state_.applied().value);
    if (!databases_[session.db][std::string(key)].watchers.insert(session.id()).second) continue;
    describe(session, session.watched.emplace_back(Watched{std::string(key), seen}), description);
    session.budget.watched_bytes += 2 * key.size();
    group_.machine_memory().note_growth(2 * key.size());
    proxied_.key_watched(session);
  }
  proxied_.describe_watches(session, description.take());
  watchers_.insert(session.id());
  observe_store();
  session.writer().ok();
}

// A standalone proxy gets a ticket with each key. It could otherwise observe any key, or log one that no node can
// apply.
void WatchedKeys::describe(const Session& session, const Watched& key, store::Encoder& description) const {
  description(key);
  if (session.on_standalone_link()) description(proxied_.proofs().ticket_for(session, "watch " + store::encode(key)));
}

std::optional<std::vector<Watched>> WatchedKeys::read_description(const Session& session, std::string_view text) const {
  std::vector<Watched> keys;
  if (!session.on_standalone_link()) {
    if (!store::Decoder(text)(store::until_end(keys)).done()) return std::nullopt;
    return keys;
  }
  std::vector<WatchedWithTicket> given;
  if (!session.authenticated || !store::Decoder(text)(store::until_end(given)).done()) return std::nullopt;
  store::Steps steps(state_.breather());
  for (WatchedWithTicket& one : given) {
    steps.step();
    if (!proxied_.proofs().is_valid_ticket(session, "watch " + store::encode(one.key), one.ticket)) return std::nullopt;
    keys.push_back(std::move(one.key));
  }
  return keys;
}

bool WatchedKeys::restore(Session& session, std::string_view description, std::uint64_t verified) {
  std::optional<std::vector<Watched>> keys = read_description(session, description);
  if (state_.store() == nullptr || !keys) return false;
  unwatch(session);
  session.watched = *std::move(keys);
  store::Steps steps(state_.breather());
  for (Watched& watched : session.watched) {
    steps.step();
    if (watched.shard != store::kNoShard) continue;
    watched.seen.index =
        planted::is(planted::Bug::kWatchRestoredFromStart) ? 0 : std::max(watched.seen.index, verified);
    databases_[watched.seen.db][watched.key].watchers.insert(session.id());
  }
  check_unobserved(session);
  watchers_.insert(session.id());
  observe_store();
  return true;
}

void WatchedKeys::check_unobserved(Session& session) {
  commands::WatchCheck check(*state_.store());
  store::Steps steps(state_.breather());
  for (const Watched& watched : session.watched) {
    steps.step();
    if (find(watched.seen.db, watched.key) != nullptr && watched.shard == store::kNoShard)
      check.add(watched.seen, watched.key);
  }
  session.unobserved_change = std::max(session.unobserved_change, check.finish());
}

void WatchedKeys::unwatch(Session& session) {
  store::Steps steps(state_.breather());
  for (const Watched& watched : session.watched) {
    steps.step();
    Key* const key = find(watched.seen.db, watched.key);
    if (key == nullptr) continue;  // another shard has it
    key->watchers.erase(session.id());
    if (key->watchers.empty()) databases_[watched.seen.db].erase(watched.key);
    if (databases_[watched.seen.db].empty()) databases_.erase(watched.seen.db);
  }
  session.watched.clear();
  session.budget.watched_bytes = 0;
  session.unobserved_change = Change::kNo;
  watchers_.erase(session.id());
  observe_store();
}

void WatchedKeys::end_transaction(Session& session) {
  session.transaction = {};
  if (!session.watched.empty()) unwatch(session);
}

Change WatchedKeys::change_of(const Session& session) {
  Change change = session.unobserved_change;
  store::Steps steps(state_.breather());
  for (const Watched& watched : session.watched) {
    steps.step();
    const Key* const key = watched.shard == store::kNoShard ? find(watched.seen.db, watched.key) : nullptr;
    if (key == nullptr) continue;
    if (std::max(key->changed, watched.seen.absent ? 0 : key->emptied) > watched.seen.index) return Change::kYes;
    if (state_.store()->has_moved_since(watched.key, watched.seen.index)) change = std::max(change, Change::kUnknown);
  }
  return change;
}

std::string WatchedKeys::encode(const Session& session) {
  if (const Change change = change_of(session); change != Change::kNo) return encode_result(change);
  std::string seen;
  store::Steps steps(state_.breather());
  for (const Watched& watched : session.watched) {
    steps.step();
    if (watched.shard != store::kNoShard) continue;  // that shard checks it
    const std::string_view key = watched.key;
    // A new leader may not have applied the entries up to a restored WATCH yet.
    append_command(seen,
                   {.number = std::max(watched.seen.index, state_.applied().value),
                    .db = watched.seen.db,
                    .details = {watched.seen.absent ? 1u : 0u, watched.seen.deadline_ms}},
                   std::span(&key, 1));
  }
  return seen;
}

std::string WatchedKeys::encode_result(Change change) {
  using commands::WatchedKey;
  const std::string_view key;
  std::string seen;
  append_command(seen, {.db = change == Change::kYes ? WatchedKey::kAlwaysChanged : WatchedKey::kNeverKnown},
                 std::span(&key, 1));
  return seen;
}

void WatchedKeys::state_replaced() {
  for (const SessionId id : watchers_) check_unobserved(*sessions_.find(id));
  observe_store();
}

void WatchedKeys::turn() {
  if (watchers_.empty() || !group_.leading()) return;
  const std::uint64_t changes = state_.store()->change_count();
  if (changes - verified_changes_ < kChangesPerVerification) return;
  verified_changes_ = changes;
  for (const SessionId id : watchers_) {
    Session& session = *sessions_.find(id);
    if (session.proxy.link != nullptr && change_of(session) == Change::kNo) proxied_.watches_verified(session);
  }
}

WatchedKeys::Key* WatchedKeys::find(std::uint32_t db, std::string_view name) {
  const auto database = databases_.find(db);
  if (database == databases_.end()) return nullptr;
  const auto found = database->second.find(name);
  return found == database->second.end() ? nullptr : &found->second;
}

// The store reports changes only while any key is watched.
void WatchedKeys::observe_store() {
  if (state_.store() != nullptr) state_.store()->observe_watched(databases_.empty() ? nullptr : this);
}

void WatchedKeys::key_changed(std::uint32_t db, std::string_view name) {
  if (Key* const key = find(db, name)) key->changed = state_.applied().value;
}

// A flush or swap changes only the keys that existed before it or exist now (redis/redis 7.2:src/multi.c,
// touchAllWatchedKeysInDb).
void WatchedKeys::database_changed(std::uint32_t db) {
  const auto database = databases_.find(db);
  if (database == databases_.end()) return;
  for (auto& [name, key] : database->second) {
    (state_.store()->exists(db, name) ? key.changed : key.emptied) = state_.applied().value;
  }
}

}  // namespace redraft::replica
