#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string_view>
#include <vector>

#include "server/replica/clients/client_layer.h"
#include "server/replica/local/shard_commands.h"
#include "server/replica/shards/link/shard_calls.h"
#include "server/replica/shards/map/control_plane.h"
#include "server/replica/shards/moves/job_messages.h"

namespace redraft::replica {

// Passes the commands that move slots to the responsible leader, and answers their clients. It runs on the node that
// the client is connected to.
class JobCommands final : public local::ShardCommands {
 public:
  JobCommands(ShardCalls& calls, ClientLayer& clients, const ControlPlane& control_plane)
      : calls_(calls), clients_(clients), control_plane_(control_plane) {}

  // local::ShardCommands
  [[nodiscard]] std::size_t shard_count() const override { return calls_.network().shards().size(); }
  [[nodiscard]] bool has_left_cluster() const override;
  [[nodiscard]] bool is_detached() const override;
  [[nodiscard]] local::ShardOverview overview() const override;
  [[nodiscard]] ShardId shard_of_node(std::string_view name) const override {
    return calls_.network().shard_of_node(name);
  }
  void migrate_slots(Session& session, std::vector<SlotMove> moves) override;
  void list_migrations(Session& session) override;
  void cancel_migrations(Session& session) override;
  void rebalance(Session& session, std::map<ShardId, std::uint32_t> weights) override;
  void place_slot(Session& session, std::uint32_t slot, ShardId target) override;

 private:
  using Write = std::function<void(resp::Writer&)>;

  // Returns the callback that passes a result to `succeeded`, and any other reply to the client.
  [[nodiscard]] ShardCalls::Answer on_success(SessionId session,
                                              std::function<void(std::string_view result)> succeeded);
  void answer(SessionId session, const Write& write);
  void fail(SessionId session, const CallReply& reply);
  void answer_when_known(SessionId session, StartedJobs jobs, Write write);
  void write_job(const store::MoveJob& job, resp::Writer& reply) const;
  void ask_owner(SessionId session, ShardId owner, SlotPlacement placement);

  ShardCalls& calls_;
  ClientLayer& clients_;
  const ControlPlane& control_plane_;
};

}  // namespace redraft::replica
