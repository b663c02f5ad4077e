#include "server/replica/node/job_commands.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <utility>

#include "server/replica/shards/moves/job_service.h"

namespace redraft::replica {
namespace {

constexpr std::uint64_t kJobListRepeat_us = 1'000'000;
// The longest that a node waits to learn of the jobs that it has started.
constexpr std::uint64_t kJobsKnownWithin_us = 5'000'000;

constexpr auto kJobStateNames = std::to_array<std::string_view>({"running", "success", "failed", "cancelled"});

void write_job_ok(resp::Writer& reply) {
  reply.ok();
}

}  // namespace

ShardCalls::Answer JobCommands::on_success(SessionId session, std::function<void(std::string_view result)> succeeded) {
  return [this, session, then = std::move(succeeded)](const CallReply& reply) {
    reply.is_done() ? then(reply.text) : fail(session, reply);
  };
}

void JobCommands::answer(SessionId session, const Write& write) {
  const Session* const client = clients_.sessions().find(session);
  clients_.answer_later(session, client != nullptr && client->silent ? Write([](resp::Writer&) {}) : write);
}

void JobCommands::fail(SessionId session, const CallReply& reply) {
  answer(session, [&reply](resp::Writer& writer) {
    if (reply.is_failed()) return writer.error(reply.text);
    writer.error(reply.kind == CallReply::Kind::kRetry
                     ? "CLUSTERDOWN The shard that serves this command has no reachable leader"
                     : "INDOUBT outcome unknown: the shard's leader has not answered");
  });
}

// Delays the reply until cluster_slots_moving on this node counts the new jobs, because clients wait for it to be 0.
void JobCommands::answer_when_known(SessionId session, StartedJobs jobs, Write write) {
  const auto are_known = [this, started = std::move(jobs)] {
    return std::ranges::all_of(started.last_jobs, [this](const auto& job) {
      return calls_.network().last_job_of(job.first) >= job.second || calls_.network().has_left(job.first);
    });
  };
  calls_.wait(are_known, kJobsKnownWithin_us, [this, session, result = std::move(write)](bool known) {
    if (known) return answer(session, result);
    fail(session, CallReply::failed("INDOUBT The slots are moving, but this node cannot tell their progress"));
  });
}

bool JobCommands::has_left_cluster() const {
  return control_plane_.map().left();
}

bool JobCommands::is_detached() const {
  return control_plane_.map().copied();
}

local::ShardOverview JobCommands::overview() const {
  const ShardMap& map = control_plane_.map();
  if (!map.attached() || map.left()) return {};
  return {map.self(), map.cluster().home, control_plane_.reports().all(), map.cluster().id};
}

void JobCommands::migrate_slots(Session& session, std::vector<SlotMove> moves) {
  session.hold(Hold::kBlocked);
  const ShardId source = calls_.shard().self;
  const auto started = [this, id = session.id(), source](std::string_view result) {
    answer_when_known(id, {.last_jobs = {{source, store::Decoder(result).number()}}}, write_job_ok);
  };
  const ChangeJobs request{{.kind = JobChange::Kind::kStart, .moves = std::move(moves)}};
  calls_.run_once({source, request, ShardCalls::kPatience_us}, on_success(session.id(), started));
}

void JobCommands::cancel_migrations(Session& session) {
  session.hold(Hold::kBlocked);
  calls_.run_once({calls_.shard().self, ChangeJobs{{.kind = JobChange::Kind::kCancel}}, ShardCalls::kPatience_us},
                  on_success(session.id(), [this, id = session.id()](std::string_view) { answer(id, write_job_ok); }));
}

void JobCommands::rebalance(Session& session, std::map<ShardId, std::uint32_t> weights) {
  session.hold(Hold::kBlocked);
  const auto started = [this, id = session.id()](std::string_view result) {
    const std::optional<StartedJobs> jobs = store::decode<StartedJobs>(result);
    if (!jobs) return fail(id, CallReply::malformed());
    answer_when_known(id, *jobs, [slots = jobs->slots](resp::Writer& reply) { reply.integer(slots); });
  };
  const std::uint64_t timeout_us = Rebalancer::kDurationMax_us + Group::kDoubtAfter_us;
  calls_.run_once({ShardCalls::kHome, ShardWeights{std::move(weights)}, timeout_us}, on_success(session.id(), started));
}

// ---- CLUSTER GETSLOTMIGRATIONS

void JobCommands::list_migrations(Session& session) {
  session.hold(Hold::kBlocked);
  calls_.repeat({calls_.shard().self, ListJobs{}, ShardCalls::kPatience_us, kJobListRepeat_us},
                [this, id = session.id()](const CallReply& reply) {
                  if (!reply.is_done()) return fail(id, reply.is_failed() ? reply : CallReply::retry());
                  const std::optional<JobList> list = reply.result<JobList>();
                  if (!list) return fail(id, CallReply::malformed());
                  answer(id, [&](resp::Writer& writer) {
                    writer.array(list->jobs.size());
                    for (const store::MoveJob& job : list->jobs) write_job(job, writer);
                  });
                });
}

// The fields are Valkey's. A shard is named by its present leader, and has no name once it has left the cluster.
void JobCommands::write_job(const store::MoveJob& job, resp::Writer& reply) const {
  const auto text = [&reply](std::string_view name, std::string_view value) {
    reply.bulk(name);
    reply.bulk(value);
  };
  const auto seconds = [&reply](std::string_view name, std::uint64_t wall_ms) {
    reply.bulk(name);
    reply.integer(static_cast<std::int64_t>(wall_ms / 1000));
  };
  const auto leader_name = [this](ShardId shard) {
    const std::optional<ShardNetwork::Endpoint> leader = calls_.network().leader_of(shard);
    return leader ? leader->node_name : std::string();
  };
  const ShardId source = calls_.shard().self;
  reply.map(10);
  text("name", fmt::format("{:08x}{:032x}", source, job.id));
  text("operation", "EXPORT");
  text("slot_ranges", job.slots.text());
  text("target_node", leader_name(job.target));
  text("source_node", leader_name(source));
  seconds("create_time", job.created_ms);
  seconds("last_update_time", job.updated_ms);
  seconds("last_ack_time", job.updated_ms);
  text("state", kJobStateNames[static_cast<std::size_t>(job.state)]);
  text("message", job.message);
}

// ---- CLUSTER SETSLOT

void JobCommands::place_slot(Session& session, std::uint32_t slot, ShardId target) {
  session.hold(Hold::kBlocked);
  const store::ShardState& shard = calls_.shard();
  const store::SlotTable::Slot& known = shard.slots.at(slot);
  const ShardId owner = known.served ? shard.self : known.owner == store::kNoShard ? target : known.owner;
  ask_owner(session.id(), owner, {.slot = slot, .target = target, .epoch = known.epoch});
}

// Follows the slot from owner to owner until the target serves it. Each step leads to a later epoch, or has waited for
// a move in progress.
void JobCommands::ask_owner(SessionId session, ShardId owner, SlotPlacement placement) {
  if (clients_.sessions().find(session) == nullptr) return;
  const auto located = [this, session, owner, placement](std::string_view result) {
    const std::optional<SlotLocation> next = store::decode<SlotLocation>(result);
    if (!next) return fail(session, CallReply::malformed());
    if (next->placed) return answer(session, write_job_ok);
    // Pause where there was no progress, so that shards with contradicting maps cause no busy loop.
    const bool progress = next->epoch > placement.epoch || (next->owner == owner && next->job != 0);
    calls_.after(progress ? 0 : ShardCalls::kRetryPause_us, [this, session, placement, next] {
      ask_owner(session, next->owner, {placement.slot, placement.target, next->epoch, next->job});
    });
  };
  calls_.repeat({.to = owner, .request = placement, .resend_us = 2 * JobService::kPlacementWait_us},
                on_success(session, located));
}

}  // namespace redraft::replica
