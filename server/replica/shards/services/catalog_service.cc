#include "server/replica/shards/services/catalog_service.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <memory>
#include <utility>

#include "server/replica/settings_table.h"
#include "server/replica/state/password_hash.h"

namespace redraft::replica {
namespace {

// The first field of a request. The numbers are part of the peer protocol.
enum class CatalogRequest : std::uint8_t {
  kChange = 1,  // for the home shard: a list of changes; the result is the client's reply and the catalog's version
  kAdopt = 2,   // from the home shard: its number and the encoded catalog
};

// A change is answered with -INDOUBT if a shard has not confirmed it within this time.
constexpr std::uint64_t kCatalogCopyWait_us = 2'000'000;
constexpr std::uint64_t kCatalogSendTimeout_us = 2'000'000;
constexpr std::uint64_t kCatalogRefusedPause_us = 1'000'000;
constexpr std::uint64_t kCatalogCheckInterval_us = 100'000;

std::string encode_catalog_changes(std::span<const UserChange> changes) {
  store::Encoder to;
  to.number(static_cast<std::uint64_t>(CatalogRequest::kChange));
  for (const UserChange& change : changes) {
    to.flag(change.settings).number(change.words.size());
    for (const std::string& word : change.words) to.bytes(word);
  }
  return to.take();
}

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
    if (!is_catalog_setting(words[i], words[i + 1]) || find_directive(words[i])->is(Directive::kImmutable))
      return false;
  }
  return true;
}

bool has_hashed_password(const UserChange& change) {
  return change.settings && std::ranges::any_of(change.words, local::is_hashed_requirepass);
}

std::optional<std::vector<UserChange>> decode_catalog_changes(store::Decoder& from) {
  std::vector<UserChange> changes;
  while (from.more()) {
    UserChange& change = changes.emplace_back(UserChange{.settings = from.flag(), .words = {}});
    for (std::size_t left = from.count(); left > 0; --left) change.words.emplace_back(from.bytes());
  }
  if (!from.done() || changes.empty() || !std::ranges::all_of(changes, is_valid_catalog_change)) return std::nullopt;
  return changes;
}

std::string catalog_error_reply(const CallReply& reply) {
  std::string encoded;
  resp::Writer writer(encoded, resp::Writer::Protocol::kResp2);
  if (reply.is_failed()) {
    writer.error(reply.text);
  } else if (reply.kind == CallReply::Kind::kRetry) {
    writer.error("CLUSTERDOWN The home shard, which keeps users and settings, has no leader");
  } else {
    writer.error("INDOUBT outcome unknown: the leader of the home shard has not answered");
  }
  return encoded;
}

}  // namespace

CatalogService::CatalogService(AdminRequests& requests, Host& host, const ClusterId& cluster)
    : requests_(requests), host_(host), cluster_(cluster) {
  requests_.serve(ShardChannel::kCatalog,
                  [this](std::string_view request, const Finish& finish) { serve(request, finish); });
  requests_.network().transfer_catalog({.save = [this] { return store::encode(present(true)); },
                                        .load = std::bind_front(&CatalogService::log_transferred, this)});
}

Catalog CatalogService::present(bool with_scripts) const {
  StateMachine& state = requests_.group().state();
  return Catalog::of(*state.store(), {to_hex(cluster_), state.applied().value}, with_scripts);
}

// Logs the catalog that this shard gets when it joins a cluster, is reattached to it or becomes its home.
bool CatalogService::log_transferred(std::string_view encoded, bool reattaches) {
  const Result<Catalog> catalog = Catalog::receive(encoded, *requests_.group().state().store());
  if (!catalog) {
    host_.log(LogLevel::kWarning, "Cannot adopt the users and settings of the home shard: " + catalog.error().message);
    return false;
  }
  const std::string requester(reattaches ? kReattachRequester : kAdminRequester);
  requests_.group().log(commands::CommandId::kCatalog, {requester, store::encode(*catalog)});
  return true;
}

// ---- The node that has received the command

void CatalogService::change(std::span<const UserChange> changes, std::function<void(std::string_view reply)> finish) {
  requests_.call({.channel = ShardChannel::kCatalog, .request = encode_catalog_changes(changes)},
                 [this, finish = std::move(finish)](const CallReply& response) {
                   if (!response.is_done()) return finish(catalog_error_reply(response));
                   store::Decoder from(response.text);
                   const std::string reply(from.bytes());
                   const CatalogVersion version = from.read<CatalogVersion>();
                   if (!from.done()) return finish(catalog_error_reply(CallReply::malformed()));
                   // The client's next command is to see the change. A node that lags for long answers without it.
                   const std::uint64_t until_us = requests_.now_us() + kCatalogCopyWait_us;
                   requests_.poll([this, finish, reply, version, until_us] {
                     if (!has_version(version) && requests_.now_us() < until_us) return false;
                     finish(reply);
                     return true;
                   });
                 });
}

bool CatalogService::has_version(const CatalogVersion& version) const {
  StateMachine& state = requests_.group().state();
  if (version.home == to_hex(cluster_)) return state.applied().value >= version.index;
  return version.home.empty() || CatalogVersion::adopted(*state.store()).includes(version);
}

// ---- Leaders

void CatalogService::serve(std::string_view request, const Finish& finish) {
  store::Decoder from(request);
  const CatalogRequest kind = from.enumerator(CatalogRequest::kAdopt);
  if (kind == CatalogRequest::kChange) {
    const std::optional<std::vector<UserChange>> changes = decode_catalog_changes(from);
    if (!changes) return finish(CallReply::failed("ERR The home shard does not accept this change"));
    if (!requests_.leads_home()) return finish(CallReply::retry());
    if (requests_.group().feature_level() < commands::kFourthLevel &&
        std::ranges::any_of(*changes, has_hashed_password)) {
      return finish(CallReply::failed("ERR A hashed requirepass needs feature level 4 in the home shard"));
    }
    return log_changes(*changes, finish);
  }
  const ShardId sender = from.number32();
  const std::string_view catalog = from.bytes();
  if (kind != CatalogRequest::kAdopt || !from.done()) return finish(CallReply::malformed());
  const bool from_home = sender == requests_.network().home() && sender != requests_.shard().self;
  from_home ? adopt(catalog, finish) : finish(CallReply::retry());
}

void CatalogService::adopt(std::string_view encoded, const Finish& finish) {
  const Result<Catalog> catalog = Catalog::receive(encoded, *requests_.group().state().store());
  if (!catalog) return finish(CallReply::failed(catalog.error().message));
  if (has_version(catalog->version)) return finish(CallReply::done());
  requests_.log(
      commands::CommandId::kCatalog, std::array{store::encode(*catalog)},
      [this, version = catalog->version, finish](std::optional<std::string_view> reply) {
        if (has_version(version)) return finish(CallReply::done());
        finish(reply ? CallReply::failed("ERR A user's rules need a higher feature level") : CallReply::unknown());
      });
}

// ---- The home shard's leader

void CatalogService::log_changes(const std::vector<UserChange>& changes, const Finish& finish) {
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
    store::Encoder to;
    to(outcome->reply, CatalogVersion());
    finish(CallReply::done(to.take()));
  };
  for (const UserChange& change : changes) {
    requests_.log(change.settings ? commands::CommandId::kSetSetting : commands::CommandId::kChangeUsers, change.words,
                  applied);
  }
}

// Responds with the client's `reply` once every other shard has the present catalog.
void CatalogService::await_copies(std::string reply, const Finish& finish) {
  if (!requests_.leads_home()) return finish(CallReply::unknown());
  refresh();
  const std::uint64_t until_us = requests_.now_us() + kCatalogCopyWait_us;
  requests_.poll([this, reply = std::move(reply), finish, version = catalog_.version, until_us] {
    const std::vector<ShardId> shards = requests_.network().shards();
    const auto lacking = std::ranges::count_if(
        shards, [&](ShardId shard) { return shard != requests_.shard().self && copies_[shard].index < version.index; });
    if (lacking == 0) {
      store::Encoder to;
      to(reply, version);
      finish(CallReply::done(to.take()));
    } else if (requests_.now_us() >= until_us) {
      finish(CallReply::failed(
          fmt::format("INDOUBT {} of {} shards have not confirmed the change yet. They get it when they are reachable",
                      lacking, shards.size())));
    }
    return lacking == 0 || requests_.now_us() >= until_us;
  });
}

// Brings `catalog_` up to date. Its version changes with its content, and in each new term.
void CatalogService::refresh() {
  const bool new_term = std::exchange(term_, requests_.term()) != requests_.term();
  if (!std::exchange(stale_, false) && !new_term) return;
  Catalog applied = present(false);
  if (applied.version.home != catalog_.version.home) copies_.clear();  // this node has changed its group
  if (!new_term && applied.settings == catalog_.settings && applied.users == catalog_.users) return;
  catalog_ = std::move(applied);
  check_at_us_ = 0;
}

void CatalogService::turn() {
  if (!requests_.shard().several || !requests_.leads_home()) {
    term_ = 0;
    return;
  }
  refresh();
  if (requests_.now_us() < check_at_us_) return;
  check_at_us_ = requests_.now_us() + kCatalogCheckInterval_us;
  for (const ShardId shard : requests_.network().shards()) {
    if (shard == requests_.shard().self) continue;
    const Copy& copy = copies_[shard];
    if (copy.index < catalog_.version.index && !copy.sending && requests_.now_us() >= copy.send_at_us) send(shard);
  }
}

void CatalogService::send(ShardId to) {
  copies_[to].sending = true;
  store::Encoder request;
  request.number(static_cast<std::uint64_t>(CatalogRequest::kAdopt)).number(requests_.shard().self);
  const auto responded = [this, to, version = catalog_.version](const CallReply& reply) {
    if (version.home != catalog_.version.home) return;
    Copy& copy = copies_[to];
    copy.sending = false;
    check_at_us_ = 0;
    if (reply.is_done()) copy = {.index = version.index};
    if (!reply.is_failed()) return;
    copy.send_at_us = requests_.now_us() + kCatalogRefusedPause_us;
    if (std::exchange(copy.last_error, reply.text) == reply.text) return;
    host_.log(
        LogLevel::kWarning,
        fmt::format("Shard {} refuses the cluster's users and settings: {}. Upgrade its nodes, or undo the change", to,
                    reply.text));
  };
  requests_.call({.to = to,
                  .channel = ShardChannel::kCatalog,
                  .request = request.bytes(store::encode(catalog_)).take(),
                  .timeout_us = kCatalogSendTimeout_us,
                  .repeat_us = kCatalogSendTimeout_us},
                 responded);
}

}  // namespace redraft::replica
