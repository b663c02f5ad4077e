#include "server/replica/shards/services/catalog_service.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <memory>
#include <utility>

#include "server/replica/settings/settings_table.h"
#include "server/replica/settings/shared_setting.h"
#include "server/replica/state/password_hash.h"

namespace redraft::replica {
namespace {

// A change is answered with -INDOUBT if a shard has not confirmed it within this time.
constexpr std::uint64_t kCatalogCopyWait_us = 2'000'000;
constexpr std::uint64_t kCatalogRefusedPause_us = 1'000'000;
constexpr std::uint64_t kCatalogCheckInterval_us = 100'000;

// Checks what the state machine takes for granted. The rules of users are checked when the change is applied.
bool is_valid_catalog_change(const UserChange& change) {
  const std::vector<std::string>& words = change.words;
  if (words.empty()) return false;
  if (!change.settings) {
    if (words[0] == "load") return words.size() % 2 == 1;
    return words.size() >= 2 && (words[0] == "setuser" || words[0] == "deluser");
  }
  if (words.size() % 2 != 0) return false;
  for (std::size_t i = 0; i < words.size(); i += 2) {
    const Directive* const directive = find_directive(words[i]);  // null for a shared node setting
    if (!is_catalog_setting(words[i], words[i + 1])) return false;
    if (directive != nullptr && directive->is(Directive::kImmutable)) return false;
  }
  return true;
}

struct CatalogChanged {
  std::string reply;       // for the client
  CatalogVersion version;  // that has the change; empty if nothing has changed

  void fields(auto& codec) { codec(reply, version); }
};

}  // namespace

// For the home shard. The result is a CatalogChanged.
struct CatalogService::Change {
  static constexpr RequestId kId{ShardChannel::kCatalog, 1};
  std::vector<UserChange> changes;

  void fields(auto& codec) { codec(store::until_end(changes)); }
};

// From the home shard.
struct CatalogService::Adopt {
  static constexpr RequestId kId{ShardChannel::kCatalog, 2};
  ShardId sender = store::kNoShard;
  std::string catalog;

  void fields(auto& codec) { codec(sender, catalog); }
};

CatalogService::CatalogService(ShardCalls& calls, Host& host, const ClusterId& cluster)
    : calls_(calls), host_(host), cluster_(cluster) {
  calls_.handle(this, &CatalogService::log_changes);
  calls_.handle(this, &CatalogService::adopt);
  calls_.network().transfer_catalog({.save = [this] { return store::encode(present(true)); },
                                     .load = std::bind_front(&CatalogService::log_transferred, this)});
}

Catalog CatalogService::present(bool with_scripts) const {
  StateMachine& state = calls_.group().state();
  return Catalog::of(*state.store(), {to_hex(cluster_), state.applied().value}, with_scripts);
}

// Logs the catalog that this shard gets when it joins a cluster, is reattached to it or becomes its home.
bool CatalogService::log_transferred(std::string_view encoded, bool reattaches) {
  const Result<Catalog> catalog = Catalog::receive(encoded, *calls_.group().state().store());
  if (!catalog) {
    host_.log(LogLevel::kWarning, "Cannot adopt the users and settings of the home shard: " + catalog.error().message);
    return false;
  }
  const std::string requester(reattaches ? kReattachRequester : kAdminRequester);
  calls_.group().log(commands::CommandId::kCatalog, {requester, store::encode(*catalog)});
  return true;
}

// ---- The node that has received the command

void CatalogService::change(std::span<const UserChange> changes, std::function<void(std::string_view reply)> finish) {
  const auto answered = [this, then = std::move(finish)](const CallReply& reply) {
    const std::optional<CatalogChanged> changed = reply.result<CatalogChanged>();
    if (!changed) {
      return then(home_error_reply(reply.is_done() ? CallReply::malformed() : reply, "keeps users and settings"));
    }
    // The client's next command is to see the change. A node that lags for long answers without it.
    calls_.wait([this, changed] { return has_version(changed->version); }, kCatalogCopyWait_us,
                [then, changed](bool) { then(changed->reply); });
  };
  calls_.run_once({ShardCalls::kHome, Change{{changes.begin(), changes.end()}}, ShardCalls::kPatience_us}, answered);
}

bool CatalogService::has_version(const CatalogVersion& version) const {
  StateMachine& state = calls_.group().state();
  if (version.home == to_hex(cluster_)) return state.applied().value >= version.index;
  return version.home.empty() || CatalogVersion::adopted(*state.store()).includes(version);
}

// ---- Leaders

void CatalogService::adopt(const Adopt& request, const Finish& finish) {
  if (request.sender != calls_.network().home() || request.sender == calls_.shard().self) {
    return finish(CallReply::retry());
  }
  const Result<Catalog> catalog = Catalog::receive(request.catalog, *calls_.group().state().store());
  if (!catalog) return finish(CallReply::failed(catalog.error().message));
  if (has_version(catalog->version)) return finish(CallReply::done());
  calls_.log(
      commands::CommandId::kCatalog, std::array{store::encode(*catalog)},
      [this, version = catalog->version, finish](std::optional<std::string_view> reply) {
        if (has_version(version)) return finish(CallReply::done());
        finish(reply ? CallReply::failed("ERR A user's rules need a higher feature level") : CallReply::unknown());
      });
}

// ---- The home shard's leader

void CatalogService::log_changes(const Change& request, const Finish& finish) {
  const std::vector<UserChange>& changes = request.changes;
  if (changes.empty() || !std::ranges::all_of(changes, is_valid_catalog_change)) {
    return finish(CallReply::failed("ERR The home shard does not accept this change"));
  }
  if (!calls_.leads_home()) return finish(CallReply::retry());
  struct Outcome {
    std::size_t awaited = 0;
    bool unknown = false;
    bool changed = false;
    std::string reply = {};
  };
  const auto outcome = std::make_shared<Outcome>(Outcome{.awaited = changes.size()});
  const auto applied = [this, outcome, finish](std::optional<std::string_view> reply) {
    outcome->unknown = outcome->unknown || !reply;
    outcome->changed = outcome->changed || (reply && !reply->starts_with('-'));
    if (reply && !outcome->reply.starts_with('-')) outcome->reply = *reply;
    if (--outcome->awaited > 0) return;
    if (outcome->unknown) return finish(CallReply::unknown());
    if (outcome->changed) return await_copies(outcome->reply, finish);
    finish(CallReply::done(store::encode(CatalogChanged{outcome->reply, {}})));
  };
  for (const UserChange& change : changes) {
    calls_.log(change.settings ? commands::CommandId::kSetSetting : commands::CommandId::kChangeUsers, change.words,
               applied);
  }
}

// Responds with the client's `reply` once every other shard has the present catalog.
void CatalogService::await_copies(std::string reply, const Finish& finish) {
  if (!calls_.leads_home()) return finish(CallReply::unknown());
  refresh();
  const CatalogChanged changed{std::move(reply), catalog_.version};
  const auto lacking = [this, index = changed.version.index] {
    return std::ranges::count_if(calls_.network().shards(), [&](ShardId shard) {
      return shard != calls_.shard().self && copies_[shard].index < index;
    });
  };
  calls_.wait([lacking] { return lacking() == 0; }, kCatalogCopyWait_us,
              [this, lacking, changed, finish](bool copied) {
                if (copied) return finish(CallReply::done(store::encode(changed)));
                finish(CallReply::failed(fmt::format(
                    "INDOUBT {} of {} shards have not confirmed the change yet. They get it when they are reachable",
                    lacking(), calls_.network().shards().size())));
              });
}

// Brings `catalog_` up to date. Its version changes with its content, and in each new term.
void CatalogService::refresh() {
  const bool new_term = std::exchange(term_, calls_.term()) != calls_.term();
  if (!std::exchange(stale_, false) && !new_term) return;
  Catalog applied = present(false);
  if (applied.version.home != catalog_.version.home) copies_.clear();  // this node has changed its group
  if (!new_term && applied.settings == catalog_.settings && applied.users == catalog_.users) return;
  catalog_ = std::move(applied);
  check_at_us_ = 0;
}

void CatalogService::turn() {
  if (!calls_.shard().several || !calls_.leads_home()) {
    term_ = 0;
    return;
  }
  refresh();
  if (calls_.now_us() < check_at_us_) return;
  check_at_us_ = calls_.now_us() + kCatalogCheckInterval_us;
  // The users of a backup must not replace those that another shard has already taken from its configuration.
  if (calls_.group().state().store()->setting(kRestoredUsers) == "yes") return;
  for (const ShardId shard : calls_.network().shards()) {
    if (shard == calls_.shard().self) continue;
    const Copy& copy = copies_[shard];
    if (copy.index < catalog_.version.index && !copy.sending) send(shard);
  }
}

void CatalogService::send(ShardId to) {
  copies_[to].sending = true;
  const auto responded = [this, to, version = catalog_.version](const CallReply& reply) {
    if (version.home != catalog_.version.home) return;
    calls_.after(reply.is_failed() ? kCatalogRefusedPause_us : 0, [this, to, home = version.home] {
      if (home == catalog_.version.home) copies_[to].sending = false;
      check_at_us_ = 0;
    });
    Copy& copy = copies_[to];
    if (reply.is_done()) copy = {.index = version.index, .sending = true};
    if (!reply.is_failed()) return;
    if (std::exchange(copy.last_error, reply.text) == reply.text) return;
    host_.log(
        LogLevel::kWarning,
        fmt::format("Shard {} refuses the cluster's users and settings: {}. Upgrade its nodes, or undo the change", to,
                    reply.text));
  };
  calls_.repeat({to, Adopt{calls_.shard().self, store::encode(catalog_)}, ShardCalls::kStep_us}, responded);
}

}  // namespace redraft::replica
