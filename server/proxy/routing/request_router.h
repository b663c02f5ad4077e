#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <string_view>

#include "server/proxy/forwarder.h"
#include "server/proxy/routing/every_leader_request.h"
#include "server/proxy/routing/ordered_replies.h"
#include "server/proxy/routing/pipeline_batch.h"
#include "server/proxy/routing/request_groups.h"
#include "server/proxy/routing/script_texts.h"
#include "server/proxy/routing/shard_connections.h"
#include "server/proxy/routing/shard_directory.h"

namespace redraft::proxy {

// Passes the requests of one client to the shards that serve them, so that they take effect in order and the client
// sees one Redis (docs/internals/decisions/0027-proxy-and-shards.md). Each shard's ProxiedConnection handles that
// shard's failovers. Like it, this class has no sockets or clock.
class RequestRouter final : public Forwarder, private ShardConnections::Listener {
 public:
  // Takes over the client of `own`, for which RoutedConnection::can_take_over must be true.
  RequestRouter(ProxiedConnection& own, ShardConnections::Sockets& sockets, ShardDirectory& routes,
                std::uint64_t now_ms);

  void from_client(std::string_view bytes, std::uint64_t now_ms) override;
  void hang_up(std::uint64_t now_ms) override { client_.hang_up(now_ms); }
  void advance(std::uint64_t now_ms) override;
  [[nodiscard]] bool pass_messages() override;

  [[nodiscard]] bool is_between_requests() const override {
    return groups_.empty() && grouper_.rest().empty() && !connections_.prepared_shard();
  }
  [[nodiscard]] bool awaits_reply() const override { return !groups_.empty(); }
  // A connection continues unless it is blocked, because the router has already decided which requests run.
  [[nodiscard]] bool must_stop(const ProxiedConnection& connection, bool) const override {
    return connection.has_blocked() || connection.client().stopped();
  }

  [[nodiscard]] bool full(std::size_t bytes_max, bool knows_leader) const override;
  void set_forwards_long_request(bool forwards) override;
  void trim_and_count(std::size_t kept, MemoryUse& use) override;

 private:
  using Progress = RequestGroup::Progress;
  using Target = RequestGroup::Target;

  void form_groups();
  void drop_unsent_groups();
  void send_groups();
  [[nodiscard]] bool awaits_client_id() const;
  [[nodiscard]] bool may_batch() const;
  [[nodiscard]] bool try_send(RequestGroup& group);
  [[nodiscard]] bool asks_for_lost_token(const RequestGroup& group) const;
  [[nodiscard]] bool try_send_to_all(RequestGroup& group);
  [[nodiscard]] ShardId shard_for(const RequestGroup& group) const;
  [[nodiscard]] bool may_follow(const RequestGroup& group, ShardId shard) const;
  void send(RequestGroup& group, ShardId shard);
  void send_incomplete();

  void on_reply(RequestGroup& group, ShardId shard, std::string reply) override;
  void on_reply_part(RequestGroup& group, std::string part) override { replies_.write_part(group, std::move(part)); }
  [[nodiscard]] const RequestGroup* passable_group() const;
  void on_push(std::string_view message) override { replies_.hold_push(message); }
  void finish_exclusive();
  void reroute();
  void redirect(RequestGroup& group, bool overtaken);
  void deliver();
  [[nodiscard]] bool awaits_change_of_users();
  void close_if_finished();
  void check_invariants() const;

  [[nodiscard]] std::map<ShardId, std::size_t> ends_of_writes() const;

  ProxiedConnection& own_;
  ShardDirectory& routes_;
  ClientSide client_;
  RequestGrouper grouper_;
  OrderedReplies replies_;
  ShardConnections connections_;
  PipelineBatch batch_;
  EveryLeaderRequest to_all_;
  ScriptTexts scripts_;

  std::deque<RequestGroup> groups_;  // those whose replies the client has not got yet
  std::size_t group_bytes_ = 0;
  std::size_t reply_bytes_ = 0;  // at least those that wait in the groups
  std::size_t next_ = 0;         // no group before this position is waiting to be sent
  std::size_t in_flight_ = 0;
  RequestGroup* exclusive_ = nullptr;  // the exclusive group that is in flight, or was answered in this turn
  std::size_t shards_to_answer_ = 0;   // of a group that has gone to every shard
  bool misrouted_ = false;             // a group was refused, so nothing is sent until all are answered
  std::uint64_t resend_ms_ = 0;
  std::uint64_t routes_version_ = 0;  // by which the oldest group in flight was sent

  // The group that was sent last.
  ShardId last_shard_ = kOwnShard;
  Target last_target_ = Target::kLocalShard;
  bool last_runs_alone_ = false;
  ShardId last_write_shard_ = kOwnShard;
  bool preparation_writes_ = false;  // this group, or an earlier one of its transaction, has a write

  // A large request is forwarded while it arrives.
  std::size_t incomplete_bytes_sent_ = 0;
  ShardId incomplete_shard_ = kOwnShard;
  bool forwards_long_request_ = true;

  std::uint64_t created_ms_;
  std::uint64_t now_ms_;
  std::uint64_t active_ms_;
};

}  // namespace redraft::proxy
