#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "server/proxy/upstream.h"
#include "server/proxy/watch/group_history.h"
#include "server/proxy/watch/node_query.h"

namespace redraft::proxy {

// Keeps the leader, the routes and the identities in `Upstream` up to date. A proxy port asks its own node. A
// standalone proxy takes the home shard for its own, asks all its members, and believes the highest term. Once it has
// served, it follows only that group and its successors (docs/internals/decisions/0036-standalone-proxy.md).
class LeaderWatch {
 public:
  struct News {
    bool has_new_leader = false;                // of any shard; only a standalone proxy reports it
    std::vector<ShardId> replaced_shards = {};  // another group has taken their place, as after a restore
  };

  // `seeds` are the addresses at which a standalone proxy first looks for the cluster.
  LeaderWatch(Upstream& upstream, std::vector<std::string> seeds) : upstream_(upstream), seeds_(std::move(seeds)) {}

  // Call it every Proxy::kTick_ms, with a standalone proxy's queries to the nodes of the other shards.
  void tick(const NodeQueries& other_shards);
  // Makes a proxy port ask its node now, so that a new subscriber gets the events of a shard that has just joined.
  void client_arrived();
  // Call it in each event loop iteration, outside the sockets' callbacks.
  [[nodiscard]] News step();
  [[nodiscard]] std::size_t answering_nodes() const;
  [[nodiscard]] NodeQueries& queries() { return queries_; }
  // Returns true if this is a standalone proxy, no client has waited at the last tick, and the leader answers.
  [[nodiscard]] bool is_idle() const { return is_idle_; }
  // Returns true if the home shard is silent, and `Upstream::trouble` names a group that the proxy does not follow.
  [[nodiscard]] bool refuses_group() const { return refuses_group_; }

 private:
  [[nodiscard]] std::set<std::string> wanted_nodes() const;
  void ask_members();
  void hear_of_successors(const NodeQueries& queries);
  void hear_from_other_shard(const View& view);
  void choose_group();
  void follow_group(const std::string& group);
  [[nodiscard]] std::string_view why_not_followed(const View& view) const;
  [[nodiscard]] News follow_own_node();
  [[nodiscard]] News follow_members();
  [[nodiscard]] const View* best_view() const;
  [[nodiscard]] bool group_answers() const;
  [[nodiscard]] std::string explain_refusal() const;
  [[nodiscard]] Link::Failure explain_silence() const;
  [[nodiscard]] std::uint64_t sum_of_terms() const;

  Upstream& upstream_;
  const std::vector<std::string> seeds_;
  NodeQueries queries_;
  std::uint64_t next_extra_question_ms_ = 0;

  // The state of a standalone proxy.
  std::string group_;  // of the home shard; empty until one has answered
  GroupHistory history_;
  GroupHistory::Identities identities_;  // as the home shard has last listed them
  std::set<std::string> members_;
  std::uint64_t term_ = 0;      // the highest in which a leader of that group was named
  std::uint64_t heard_ms_ = 0;  // the last tick at which a member had a view
  std::uint64_t asked_ms_ = 0;
  std::uint64_t ticked_ms_ = 0;
  std::size_t turn_ = 0;  // decides which member an idle proxy asks
  bool is_idle_ = false;
  bool has_news_ = false;
  bool refuses_group_ = false;
};

}  // namespace redraft::proxy
