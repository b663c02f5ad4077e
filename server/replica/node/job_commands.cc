#include "server/replica/node/job_commands.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <utility>

#include "server/replica/shards/moves/job_service.h"

namespace redraft::replica {
namespace {

constexpr std::uint64_t kJobListRepeat_us = 1'000'000;
constexpr std::uint64_t kPlacementTimeout_us = 10'000'000;
// The longest that a node waits to learn of the jobs that it has started.
constexpr std::uint64_t kJobsKnownWithin_us = 5'000'000;

constexpr auto kJobStateNames = std::to_array<std::string_view>({"running", "success", "failed", "cancelled"});

void write_job_ok(resp::Writer& reply) {
  reply.ok();
}

}  // namespace

void JobCommands::call(SessionId session, const AdminRequests::Call& request,
                       std::function<void(std::string_view result)> succeeded) {
  requests_.call(request, [this, session, succeeded = std::move(succeeded)](const CallReply& reply) {
    reply.is_done() ? succeeded(reply.text) : fail(session, reply);
  });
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
  const std::uint64_t until_us = requests_.now_us() + kJobsKnownWithin_us;
  requests_.poll([this, session, jobs = std::move(jobs), write = std::move(write), until_us] {
    const bool known = std::ranges::all_of(jobs.last_jobs, [this](const auto& job) {
      return requests_.network().last_job_of(job.first) >= job.second || requests_.network().has_left(job.first);
    });
    if (!known && requests_.now_us() < until_us) return false;
    known ? answer(session, write)
          : fail(session, CallReply::failed("INDOUBT The slots are moving, but this node cannot tell their progress"));
    return true;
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
  return {map.self(), map.cluster().home, control_plane_.reports().all()};
}

void JobCommands::migrate_slots(Session& session, std::vector<SlotMove> moves) {
  session.hold(Hold::kBlocked);
  const ShardId source = requests_.shard().self;
  const JobChange change{.kind = JobChange::Kind::kStart, .moves = std::move(moves)};
  call(session.id(), {.to = source, .request = job_request(JobRequest::kChange, store::encode(change))},
       [this, id = session.id(), source](std::string_view result) {
         answer_when_known(id, {.last_jobs = {{source, store::Decoder(result).number()}}}, write_job_ok);
       });
}

void JobCommands::cancel_migrations(Session& session) {
  session.hold(Hold::kBlocked);
  const JobChange change{.kind = JobChange::Kind::kCancel};
  call(session.id(), {.to = requests_.shard().self, .request = job_request(JobRequest::kChange, store::encode(change))},
       [this, id = session.id()](std::string_view) { answer(id, write_job_ok); });
}

void JobCommands::rebalance(Session& session, std::map<ShardId, std::uint32_t> weights) {
  session.hold(Hold::kBlocked);
  call(session.id(),
       {.request = job_request(JobRequest::kRebalance, store::encode(ShardWeights{std::move(weights)})),
        .timeout_us = Rebalancer::kDurationMax_us + Group::kDoubtAfter_us},
       [this, id = session.id()](std::string_view result) {
         const std::optional<StartedJobs> jobs = store::decode<StartedJobs>(result);
         if (!jobs) return fail(id, CallReply::malformed());
         answer_when_known(id, *jobs, [slots = jobs->slots](resp::Writer& reply) { reply.integer(slots); });
       });
}

// ---- CLUSTER GETSLOTMIGRATIONS

void JobCommands::list_migrations(Session& session) {
  session.hold(Hold::kBlocked);
  requests_.call(
      {.to = requests_.shard().self, .request = job_request(JobRequest::kList), .repeat_us = kJobListRepeat_us},
      [this, id = session.id()](const CallReply& reply) {
        if (!reply.is_done()) return fail(id, reply.is_failed() ? reply : CallReply::retry());
        const std::optional<JobList> list = store::decode<JobList>(reply.text);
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
    const std::optional<ShardNetwork::Endpoint> leader = requests_.network().leader_of(shard);
    return leader ? leader->node_name : std::string();
  };
  const ShardId source = requests_.shard().self;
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
  const store::ShardState& shard = requests_.shard();
  const store::SlotTable::Slot& known = shard.slots.at(slot);
  const ShardId owner = known.served ? shard.self : known.owner == store::kNoShard ? target : known.owner;
  ask_owner(session.id(), owner, {.slot = slot, .target = target, .epoch = known.epoch});
}

// Follows the slot from owner to owner until the target serves it. Each step leads to a later epoch, or has waited for
// a move in progress.
void JobCommands::ask_owner(SessionId session, ShardId owner, SlotPlacement placement) {
  if (clients_.sessions().find(session) == nullptr) return;
  call(session,
       {.to = owner,
        .request = job_request(JobRequest::kPlaceSlot, store::encode(placement)),
        .timeout_us = kPlacementTimeout_us,
        .repeat_us = 2 * JobService::kPlacementWait_us},
       [this, session, owner, placement](std::string_view result) {
         const std::optional<SlotLocation> location = store::decode<SlotLocation>(result);
         if (!location) return fail(session, CallReply::malformed());
         if (location->placed) return answer(session, write_job_ok);
         const auto ask = [this, session, placement, next = *location] {
           ask_owner(session, next.owner, {placement.slot, placement.target, next.epoch, next.job});
         };
         // Pause where there was no progress, so that shards with contradicting maps cause no busy loop.
         location->epoch > placement.epoch || (location->owner == owner && location->job != 0) ? ask()
                                                                                               : requests_.retry(ask);
       });
}

}  // namespace redraft::replica
