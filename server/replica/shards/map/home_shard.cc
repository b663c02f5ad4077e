#include "server/replica/shards/map/home_shard.h"

#include <fmt/core.h>

#include <algorithm>
#include <memory>

#include "base/little_endian.h"
#include "server/replica/cluster_errors.h"
#include "server/replica/group/group.h"
#include "server/replica/state/map_changes.h"
#include "server/replica/state/shard_steps.h"

namespace redraft::replica {
namespace {

using ShardPhase = store::ShardState::Phase;

constexpr std::uint64_t kWelcomeWait_us = 1'500'000;  // less than the new shard waits for an answer

ControlReply not_committed_yet() {
  return ControlReply::retry("the change is not committed yet");
}

}  // namespace

// What the shards have reported about the slots of one claim.
struct HomeShard::Survey {
  store::SlotSet slots;
  ShardId claimant = store::kNoShard;
  Answer answer;
  Grant grant;
  std::vector<SlotRun> runs = {};
  std::size_t unanswered = 0;
  std::string failure = {};
};

HomeShard::HomeShard(Host& host, ShardMap& map, ShardRouter& router, ControlCalls& calls, Group& group)
    : host_(host), map_(map), router_(router), calls_(calls), group_(group) {
  calls_.handle(ControlRequest::kAddSlots, std::bind_front(&HomeShard::add_slots, this));
  calls_.handle(ControlRequest::kAssign, std::bind_front(&HomeShard::assign, this));
  calls_.handle(ControlRequest::kInspect, std::bind_front(&HomeShard::inspect, this));
}

// Runs on the leader of the shard that is to serve the slots.
void HomeShard::add_slots(store::Decoder& request, const Answer& answer) {
  store::SlotSet slots = store::SlotSet::decode(request);
  if (!request.done() || slots.empty()) return answer(ControlReply::malformed());
  const store::ShardState& state = map_.state();
  if (!state.active()) return answer(ControlReply::failed(slot_is_busy(slots.ranges().front().first)));
  if (state.phase == ShardPhase::kJoining) return answer(ControlReply::retry("this group is joining a cluster"));
  if (state.phase == ShardPhase::kLeaving) return answer(ControlReply::failed("ERR This shard has left the cluster"));
  slots.remove(state.slots.served());  // an earlier attempt may have added them
  if (slots.empty()) return answer(ControlReply::done());
  const auto serve = [this, slots, answer](std::uint32_t epoch, std::uint64_t home_epoch) {
    calls_.commit(map_change::serve(slots, epoch, home_epoch), [this, slots, answer](bool applied) {
      answer(applied && map_.state().slots.serves_all(slots) ? ControlReply::done() : not_committed_yet());
    });
  };
  if (state.phase == ShardPhase::kAlone) return serve(1, 0);
  store::Encoder claim;
  slots.encode(claim.number(map_.self()));
  calls_.call(map_.cluster().home, ControlRequest::kAssign, claim.take(), [serve, answer](const ControlReply& reply) {
    if (!reply.is_done()) return answer(reply);
    store::Decoder grant(reply.text);
    const std::uint32_t epoch = grant.number32();
    const std::uint64_t home_epoch = grant.number();
    grant.done() ? serve(epoch, home_epoch) : answer(ControlReply::malformed());
  });
}

void HomeShard::assign(store::Decoder& request, const Answer& answer) {
  const ShardId shard = request.number32(kShardIdMax);
  const store::SlotSet slots = store::SlotSet::decode(request);
  if (!request.done() || shard == store::kNoShard) return answer(ControlReply::malformed());
  if (!map_.is_home()) return answer(ControlReply::retry("the home shard is changing"));
  if (map_.has_left(shard)) return answer(ControlReply::failed("ERR This shard has left the cluster"));
  claim(slots, shard, answer, [this, shard, slots](std::uint32_t epoch, const Answer& granted) {
    calls_.commit(map_change::assign(shard, slots, epoch), [this, shard, slots, epoch, granted](bool applied) {
      const auto is_assigned = [&](const SlotRun& run) { return run.owner == shard && run.epoch == epoch; };
      if (!applied || !map_.is_home() || !std::ranges::all_of(slot_runs(map_.state(), slots), is_assigned)) {
        return granted(not_committed_yet());
      }
      granted(ControlReply::done(store::Encoder().number(epoch).number(map_.cluster().home_epoch).take()));
    });
  });
}

void HomeShard::admit(const ShardDescription& group, const Answer& answer) {
  if (const ShardDescription* const admitted = map_.find_group(group.group)) return welcome(admitted->shard, answer);
  claim(group.served_slots(), store::kNoShard, answer, [this, group](std::uint32_t epoch, const Answer& granted) {
    // The first byte of a group's id is never 0, so neither is the cluster's id.
    const auto cluster = load_little<std::uint64_t>(map_.group_id().data());
    calls_.commit(map_change::admit(group, epoch, cluster, map_.group_id()), [this, group, granted](bool applied) {
      const ShardDescription* const admitted = map_.find_group(group.group);
      if (!applied || admitted == nullptr) return granted(not_committed_yet());
      host_.log(LogLevel::kNotice, fmt::format("The group of the node at {} joins the cluster as shard {}",
                                               group.find(group.leader)->address, admitted->shard));
      welcome(admitted->shard, granted);
    });
  });
}

// Sends the catalog to a new shard. A change of functions, scripts or indexes that began before the admission does not
// reach that shard, so the catalog must include it. This commits a no-op entry to wait for changes that are already in
// the log, and then waits for multi-shard changes to release their locks.
void HomeShard::welcome(ShardId admitted, const Answer& answer) {
  const auto send_catalog = [this, admitted, answer](bool is_current) {
    if (!is_current || !map_.leads()) return answer(ControlReply::retry("a command for all shards is in progress"));
    store::Encoder to;
    to.number(admitted).number(group_.state().store()->hash_seed());
    map_.whole().encode(to);
    answer(ControlReply::done(to.bytes(router_.save_catalog()).take()));
  };
  calls_.commit(map_change::learn({map_.cluster()}), [this, answer, send_catalog](bool applied) {
    if (!applied) return answer(not_committed_yet());
    calls_.wait([this, index = group_.state().applied().value] { return !has_wider_lock(map_.state().locks, index); },
                kWelcomeWait_us, send_catalog);
  });
}

// Home knows which slots were never assigned. A slot that was assigned may have moved without its knowledge before its
// last known owner left, and a new home may have missed grants, so in those cases it asks every shard.
void HomeShard::claim(const store::SlotSet& slots, ShardId shard, const Answer& answer, Grant grant) {
  if (map_.state().phase == ShardPhase::kLeaving) return answer(ControlReply::retry("the home shard is changing"));
  if (deciding_) return answer(ControlReply::retry("the home shard is busy"));
  for (const std::uint32_t slot : slots.slots()) {
    const store::SlotTable& table = map_.state().slots;
    if (table.serves(slot) || (table.at(slot).owner != store::kNoShard && table.at(slot).owner != shard)) {
      return answer(ControlReply::failed(slot_is_busy(slot)));
    }
  }
  deciding_ = true;
  const Answer release = [this, answer](const ControlReply& reply) {
    deciding_ = false;
    answer(reply);
  };
  const auto survey =
      std::make_shared<Survey>(Survey{slots, shard, release, std::move(grant), slot_runs(map_.state(), slots)});
  const auto is_new = [this](const SlotRun& run) { return run.epoch == 0 && map_.cluster().home_epoch <= 1; };
  if (map_.others().empty() || std::ranges::all_of(survey->runs, is_new)) return conclude(*survey);
  store::Encoder to;
  map_.cluster().encode(to);
  slots.encode(to);
  const std::string request = to.take();
  survey->unanswered = map_.others().size();
  for (const auto& other : map_.others()) {
    calls_.call(other.first, ControlRequest::kInspect, request,
                [this, survey, asked = other.first](const ControlReply& reply) {
                  store::Decoder from(reply.text);
                  const std::vector<SlotRun> runs = decode_runs(from);
                  if (reply.is_done() && from.done()) {
                    survey->runs.insert(survey->runs.end(), runs.begin(), runs.end());
                  } else {
                    survey->failure = fmt::format("shard {} has not confirmed that the slots are free", asked);
                  }
                  if (--survey->unanswered == 0) conclude(*survey);
                });
  }
}

void HomeShard::conclude(const Survey& survey) const {
  if (!survey.failure.empty()) return survey.answer(ControlReply::retry(survey.failure));
  struct Newest {
    std::uint32_t epoch = 0;
    bool owned = false;
  };
  std::vector<Newest> newest(store::kSlotCount);
  for (const SlotRun& run : survey.runs) {
    const bool owned = run.owner != store::kNoShard && run.owner != survey.claimant && !map_.has_left(run.owner);
    for (std::uint32_t slot = run.range.first; slot <= run.range.last; ++slot) {
      if (run.epoch > newest[slot].epoch || (run.epoch == newest[slot].epoch && owned))
        newest[slot] = {run.epoch, owned};
    }
  }
  std::uint32_t epoch = 0;
  for (const std::uint32_t slot : survey.slots.slots()) {
    if (newest[slot].owned) return survey.answer(ControlReply::failed(slot_is_busy(slot)));
    epoch = std::max(epoch, newest[slot].epoch);
  }
  survey.grant(epoch + 1, survey.answer);
}

// Reports what this shard knows of some slots. It first logs home's record, after which it accepts no slots from a
// shard that has left or from a former home. The entry also proves that this node still leads.
void HomeShard::inspect(store::Decoder& request, const Answer& answer) {
  const ClusterRecord cluster = ClusterRecord::decode(request);
  const store::SlotSet slots = store::SlotSet::decode(request);
  if (!request.done() || cluster.id != map_.cluster().id) return answer(ControlReply::malformed());
  calls_.commit(map_change::learn({cluster}), [this, slots, answer](bool applied) {
    if (!applied) return answer(not_committed_yet());
    store::Encoder to;
    encode_runs(slot_runs(map_.state(), slots), to);
    answer(ControlReply::done(to.take()));
  });
}

}  // namespace redraft::replica
