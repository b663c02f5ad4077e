#include "server/replica/shards/map/home_shard.h"

#include <fmt/core.h>

#include <algorithm>
#include <memory>

#include "base/little_endian.h"
#include "server/replica/cluster_errors.h"
#include "server/replica/group/group.h"
#include "server/replica/state/shards/map_changes.h"
#include "server/replica/state/shards/shard_steps.h"

namespace redraft::replica {
namespace {

using ShardPhase = store::ShardState::Phase;

constexpr std::uint64_t kWelcomeWait_us = 1'500'000;  // less than the new shard waits for an answer

CallReply not_committed_yet() {
  return CallReply::retry("the change is not committed yet");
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

HomeShard::HomeShard(Host& host, ShardMap& map, ShardRouter& router, ShardCalls& calls, Group& group)
    : host_(host), map_(map), router_(router), calls_(calls), group_(group) {
  calls_.handle(this, &HomeShard::add_slots);
  calls_.handle(this, &HomeShard::assign);
  calls_.handle(this, &HomeShard::inspect);
}

void HomeShard::add_slots(const control::AddSlots& request, const Answer& answer) {
  store::SlotSet slots = request.slots;
  const store::ShardState& state = map_.state();
  if (!state.active()) return answer(CallReply::failed(slot_is_busy(slots.ranges().front().first)));
  if (state.phase == ShardPhase::kJoining) return answer(CallReply::retry("this group is joining a cluster"));
  if (state.phase == ShardPhase::kLeaving) return answer(CallReply::failed("ERR This shard has left the cluster"));
  slots.remove(state.slots.served());  // an earlier attempt may have added them
  if (slots.empty()) return answer(CallReply::done());
  const auto serve = [this, slots, answer](std::uint32_t epoch, std::uint64_t home_epoch) {
    calls_.commit(map_change::Serve{slots, epoch, home_epoch}, [this, slots, answer](bool applied) {
      answer(applied && map_.state().slots.serves_all(slots) ? CallReply::done() : not_committed_yet());
    });
  };
  if (state.phase == ShardPhase::kAlone) return serve(1, 0);
  calls_.send(ShardCalls::kHome, control::Assign{map_.self(), slots}, [serve, answer](const CallReply& reply) {
    if (!reply.is_done()) return answer(reply);
    const std::optional<control::Grant> grant = reply.result<control::Grant>();
    grant ? serve(grant->epoch, grant->home_epoch) : answer(CallReply::malformed());
  });
}

void HomeShard::assign(const control::Assign& request, const Answer& answer) {
  const ShardId shard = request.shard;
  const store::SlotSet& slots = request.slots;
  if (!map_.is_home()) return answer(CallReply::retry("the home shard is changing"));
  if (map_.has_left(shard)) return answer(CallReply::failed("ERR This shard has left the cluster"));
  claim(slots, shard, answer, [this, shard, slots](std::uint32_t epoch, const Answer& granted) {
    calls_.commit(map_change::Assign{shard, slots, epoch}, [this, shard, slots, epoch, granted](bool applied) {
      const auto is_assigned = [&](const SlotRun& run) { return run.owner == shard && run.epoch == epoch; };
      if (!applied || !map_.is_home() || !std::ranges::all_of(slot_runs(map_.state(), slots), is_assigned)) {
        return granted(not_committed_yet());
      }
      granted(CallReply::done(store::encode(control::Grant{epoch, map_.cluster().home_epoch})));
    });
  });
}

void HomeShard::admit(const ShardDescription& group, const Answer& answer) {
  if (const ShardDescription* const admitted = map_.find_group(group.group)) return welcome(admitted->shard, answer);
  claim(group.served_slots(), store::kNoShard, answer, [this, group](std::uint32_t epoch, const Answer& granted) {
    // The first byte of a group's id is never 0, so neither is the cluster's id.
    const auto cluster = load_little<std::uint64_t>(map_.group_id().data());
    calls_.commit(map_change::Admit{group, epoch, cluster, map_.group_id()}, [this, group, granted](bool applied) {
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
    if (!is_current || !map_.leads()) return answer(CallReply::retry("a command for all shards is in progress"));
    const std::uint64_t hash_seed = group_.state().store()->hash_seed();
    answer(CallReply::done(store::encode(control::Welcome{admitted, hash_seed, map_.whole(), router_.save_catalog()})));
  };
  calls_.commit(map_change::Learn{{map_.cluster()}}, [this, answer, send_catalog](bool applied) {
    if (!applied) return answer(not_committed_yet());
    calls_.wait([this, index = group_.state().applied().value] { return !has_wider_lock(map_.state().locks, index); },
                kWelcomeWait_us, send_catalog);
  });
}

// Home knows which slots were never assigned. A slot that was assigned may have moved without its knowledge before its
// last known owner left, and a new home may have missed grants, so in those cases it asks every shard.
void HomeShard::claim(const store::SlotSet& slots, ShardId shard, const Answer& answer, Grant grant) {
  if (map_.state().phase == ShardPhase::kLeaving) return answer(CallReply::retry("the home shard is changing"));
  if (deciding_) return answer(CallReply::retry("the home shard is busy"));
  for (const std::uint32_t slot : slots.slots()) {
    const store::SlotTable& table = map_.state().slots;
    if (table.serves(slot) || (table.at(slot).owner != store::kNoShard && table.at(slot).owner != shard)) {
      return answer(CallReply::failed(slot_is_busy(slot)));
    }
  }
  deciding_ = true;
  const Answer release = [this, answer](const CallReply& reply) {
    deciding_ = false;
    answer(reply);
  };
  const auto survey =
      std::make_shared<Survey>(Survey{slots, shard, release, std::move(grant), slot_runs(map_.state(), slots)});
  const auto is_new = [this](const SlotRun& run) { return run.epoch == 0 && map_.cluster().home_epoch <= 1; };
  if (map_.others().empty() || std::ranges::all_of(survey->runs, is_new)) return conclude(*survey);
  const ShardRequest request = control::Inspect{map_.cluster(), slots};
  survey->unanswered = map_.others().size();
  for (const auto& other : map_.others()) {
    calls_.send(other.first, request, [this, survey, asked = other.first](const CallReply& reply) {
      if (const auto known = reply.result<control::Inspection>()) {
        survey->runs.insert(survey->runs.end(), known->runs.begin(), known->runs.end());
      } else {
        survey->failure = fmt::format("shard {} has not confirmed that the slots are free", asked);
      }
      if (--survey->unanswered == 0) conclude(*survey);
    });
  }
}

void HomeShard::conclude(const Survey& survey) const {
  if (!survey.failure.empty()) return survey.answer(CallReply::retry(survey.failure));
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
    if (newest[slot].owned) return survey.answer(CallReply::failed(slot_is_busy(slot)));
    epoch = std::max(epoch, newest[slot].epoch);
  }
  survey.grant(epoch + 1, survey.answer);
}

// Reports what this shard knows of some slots. It first logs home's record, after which it accepts no slots from a
// shard that has left or from a former home. The entry also proves that this node still leads.
void HomeShard::inspect(const control::Inspect& request, const Answer& answer) {
  if (request.cluster.id != map_.cluster().id) return answer(CallReply::malformed());
  calls_.commit(map_change::Learn{{request.cluster}}, [this, slots = request.slots, answer](bool applied) {
    if (!applied) return answer(not_committed_yet());
    answer(CallReply::done(store::encode(control::Inspection{slot_runs(map_.state(), slots)})));
  });
}

}  // namespace redraft::replica
