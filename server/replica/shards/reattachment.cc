#include "server/replica/shards/reattachment.h"

#include <fmt/core.h>

#include <memory>
#include <utility>

#include "base/little_endian.h"
#include "server/replica/state/map_changes.h"

namespace redraft::replica {
namespace {

constexpr std::uint64_t kLossCheck_us = 4'000'000;  // a shard without a leader for this long counts as lost
// Another shard may know a later term of a lost group than the shard that was asked.
constexpr std::uint64_t kTermsSkipped = 1000;

constexpr std::string_view kOriginalRunsError = "ERR The original of this shard is still running";

// Returns a request for kInquire that names no asker. The answer begins with the id of the group.
std::string anonymous_inquiry() {
  return store::Encoder().bytes({}).take();
}

}  // namespace

Reattachment::Reattachment(Host& host, ShardMap& map, ShardRouter& router, ControlCalls& calls)
    : host_(host), map_(map), router_(router), calls_(calls) {
  calls_.handle(ControlRequest::kConfirmLoss, std::bind_front(&Reattachment::confirm_loss, this));
}

// ---- The copy

void Reattachment::begin(const MemberAddress& witness, const Answer& answer) {
  MapUpdate known{map_.cluster()};
  for (const auto& [shard, description] : map_.others()) known.shards.push_back(description);
  store::Encoder request;
  map_.state().slots.served().encode(request.number(map_.self()));
  known.encode(request);
  const auto confirmed = [this, answer](const ControlReply& reply) {
    store::Decoder from(reply.text);
    reply.is_done() ? take_place(from, answer) : answer(reply);
  };
  calls_.call(router_.routes().group_at(witness), ControlRequest::kConfirmLoss, request.take(), confirmed,
              kLossCheck_us + ControlCalls::kStep_us);
}

void Reattachment::take_place(store::Decoder& confirmation, const Answer& answer) {
  const std::uint64_t lost_term = confirmation.number();
  const MapUpdate update = MapUpdate::decode(confirmation);
  const std::string_view catalog = confirmation.bytes();
  if (!map_.leads() || !map_.copied()) return answer(ControlReply::retry("the cluster is changing"));
  if (!confirmation.done() || !router_.load_catalog(catalog, true)) return answer(ControlReply::malformed());
  host_.log(LogLevel::kWarning, fmt::format("This group takes the place of the lost shard {}", map_.self()));
  calls_.commit(map_change::learn(update), [](bool) {});
  calls_.commit(map_change::reattach(map_.group_id(), lost_term + kTermsSkipped),
                [this, answer, witness_is_copy = update.shards.empty()](bool applied) {
                  answer(applied && witness_is_copy ? ControlReply::done(std::string(map_.group_id()))
                                                    : ControlReply::retry("the map is still spreading"));
                });
}

void Reattachment::found_cluster_if_alone() {
  if (map_.state().several || map_.left() || std::exchange(founding_, true)) return;
  // The first byte of a group's id is never 0, so neither is the cluster's id.
  const auto cluster = load_little<std::uint64_t>(map_.group_id().data());
  calls_.commit(map_change::restore(cluster, map_.group_id(), {{map_.self(), map_.state().slots.served()}}),
                [this](bool) { founding_ = false; });
}

// ---- The witness

// A witness that is a copy itself may have an old map, so it gives its word only if no original is left at all.
void Reattachment::confirm_loss(store::Decoder& request, const Answer& answer) {
  const ShardId shard = request.number32(kShardIdMax);
  const store::SlotSet slots = store::SlotSet::decode(request);
  MapUpdate known = MapUpdate::decode(request);
  if (!request.done() || known.cluster.id != map_.cluster().id) return answer(ControlReply::malformed());
  if (map_.attached()) {
    const auto judge = [this, shard, slots, answer](const ControlReply& reply) {
      const bool is_lost = reply.kind == ControlReply::Kind::kRetry;
      answer(is_lost ? confirmation(shard, slots) : ControlReply::failed(std::string(kOriginalRunsError)));
    };
    return calls_.repeat(shard, ControlRequest::kInquire, anonymous_inquiry(), kLossCheck_us, judge);
  }
  if (shard == map_.self()) return answer(ControlReply::failed("ERR Both groups are copies of the same shard"));
  for (const auto& [other, description] : map_.others()) known.shards.push_back(description);
  find_running(known.shards, [this, shard, slots, answer](ShardId running) {
    if (running == store::kNoShard) return answer(confirmation(shard, slots));
    if (running == shard) return answer(ControlReply::failed(std::string(kOriginalRunsError)));
    answer(ControlReply::failed(fmt::format("ERR Shard {} is still running: meet one of its nodes instead", running)));
  });
}

// Checks that the copy has the same slots as the lost shard. The result is that shard's last known term, this shard's
// map and its catalog. The map of a copy has no shards.
ControlReply Reattachment::confirmation(ShardId shard, const store::SlotSet& slots) {
  if (!map_.leads()) return ControlReply::retry("the leader has changed");
  const ShardDescription* const lost = map_.find(shard);
  if (lost == nullptr) return ControlReply::failed("ERR This shard was removed from the cluster");
  if (map_.slots_by_owner()[shard] != slots) {
    return ControlReply::failed("ERR Slots have moved to or from this shard since its data was saved");
  }
  store::Encoder to;
  to.number(lost->version.term);
  (map_.attached() ? map_.whole() : MapUpdate{map_.cluster()}).encode(to);
  return ControlReply::done(to.bytes(router_.save_catalog()).take());
}

void Reattachment::find_running(const std::vector<ShardDescription>& shards, std::function<void(ShardId)> then) {
  struct Search {
    std::function<void(ShardId)> then;
    std::size_t unanswered = 1;
    ShardId running = store::kNoShard;

    void count_answer() {
      if (--unanswered == 0) then(running);
    }
  };
  const auto search = std::make_shared<Search>(Search{std::move(then)});
  for (const ShardDescription& description : shards) {
    for (const ShardDescription::Member& member : description.members) {
      const std::optional<MemberAddress> address = parse_member_address(member.address);
      if (!address) continue;
      ++search->unanswered;
      calls_.repeat(router_.routes().group_at(*address), ControlRequest::kInquire, anonymous_inquiry(), kLossCheck_us,
                    [search, shard = description.shard, group = description.group](const ControlReply& reply) {
                      if (reply.is_done() && store::Decoder(reply.text).bytes() == group) search->running = shard;
                      search->count_answer();
                    });
    }
  }
  search->count_answer();
}

}  // namespace redraft::replica
