#include "server/replica/shards/moves/rebalancer.h"

#include <fmt/core.h>

#include <algorithm>

namespace redraft::replica {
namespace {

constexpr std::uint64_t kSurveyTimeout_us = 3'000'000;
// The surveys are repeated for this long while they disagree on who serves a slot.
constexpr std::uint64_t kSurveysAgreeWithin_us = 1'000'000;
constexpr std::uint64_t kRebalanceStartTimeout_us =
    Rebalancer::kDurationMax_us - kSurveyTimeout_us - kSurveysAgreeWithin_us;
constexpr std::uint64_t kRebalanceRepeat_us = 1'000'000;

}  // namespace

void Rebalancer::begin(const ShardWeights& weights, const ShardCalls::Answer& finish) {
  if (!calls_.leads_home()) return finish(CallReply::retry());
  if (run_) return finish(CallReply::failed(kSlotsMovingError));
  run_ = Run{.weights = weights,
             .finish = finish,
             .id = calls_.group().next_seed(),
             .survey_until_us = calls_.now_us() + kSurveysAgreeWithin_us};
  survey();
}

void Rebalancer::ask(const std::map<ShardId, JobChange>& changes, std::uint64_t timeout_us,
                     void (Rebalancer::*next)()) {
  run_->replies.clear();
  run_->awaited = changes.size();
  if (changes.empty()) return (this->*next)();
  for (const auto& [shard, change] : changes) {
    calls_.repeat({shard, ChangeJobs{change}, timeout_us, kRebalanceRepeat_us},
                  [this, from = shard, next](const CallReply& reply) {
                    run_->replies[from] = reply;
                    if (run_->replies.size() == run_->awaited) (this->*next)();
                  });
  }
}

void Rebalancer::survey() {
  std::map<ShardId, JobChange> changes;
  for (const ShardId shard : calls_.network().shards()) changes[shard] = {JobChange::Kind::kSurvey, run_->id};
  ask(changes, kSurveyTimeout_us, &Rebalancer::surveyed);
}

void Rebalancer::surveyed() {
  std::vector<WeightedShard> shards;
  store::SlotSet served;
  store::SlotSet assigned;
  bool overlap = false;
  for (const auto& [shard, reply] : run_->replies) {
    if (reply.is_failed()) return end(reply);
    if (!reply.is_done()) {
      const std::optional<ShardNetwork::Endpoint> leader = calls_.network().leader_of(shard);
      return end(CallReply::failed(fmt::format("CLUSTERDOWN The shard of node {} has no reachable leader",
                                               leader ? leader->node_name : std::string("?"))));
    }
    const std::optional<SlotSurvey> survey = reply.result<SlotSurvey>();
    if (!survey) return end(CallReply::malformed());
    if (survey->moving) return end(CallReply::failed(kSlotsMovingError));
    overlap = overlap || served.intersects(survey->served);
    served.add(survey->served);
    assigned.add(survey->assigned);
    const std::uint32_t weight = run_->weights.weights.try_emplace(shard, 1).first->second;
    shards.push_back({shard, survey->leaving ? 0 : weight, survey->served});
  }
  if (!overlap && served == assigned) return start(shards);
  // The surveys were made at different times, and the last step of a job was between two shards.
  if (calls_.now_us() >= run_->survey_until_us) return end(CallReply::failed(kSlotsMovingError));
  calls_.after(ShardCalls::kRetryPause_us, [this] { survey(); });
}

void Rebalancer::start(const std::vector<WeightedShard>& shards) {
  if (std::ranges::all_of(shards, [](const WeightedShard& shard) { return shard.weight == 0; })) {
    return end(CallReply::failed(kNoWeightError));
  }
  if (!calls_.leads_home()) return end(CallReply::retry());
  std::map<ShardId, JobChange> changes;
  for (const auto& [source, moves] : plan_rebalance(shards)) {
    for (const SlotMove& move : moves) run_->slots += move.slots.count();
    changes[source] = {JobChange::Kind::kStartRebalance, run_->id, moves};
  }
  ask(changes, kRebalanceStartTimeout_us, &Rebalancer::started);
}

void Rebalancer::started() {
  StartedJobs jobs{.slots = run_->slots};
  std::size_t refused = 0;
  for (const auto& [shard, reply] : run_->replies) {
    if (const auto job = reply.result<std::uint64_t>()) jobs.last_jobs[shard] = *job;
    if (reply.is_failed()) ++refused;
  }
  if (jobs.last_jobs.size() == run_->awaited) return end(CallReply::done(store::encode(jobs)));
  if (refused == run_->awaited) return end(CallReply(run_->replies.begin()->second));
  end(CallReply::failed(
      fmt::format("INDOUBT outcome unknown: only {} of {} shards have confirmed their part of the rebalance. Repeat it "
                  "when cluster_slots_moving is 0",
                  jobs.last_jobs.size(), run_->awaited)));
}

void Rebalancer::end(const CallReply& reply) {
  run_->finish(reply);
  run_.reset();
}

}  // namespace redraft::replica
