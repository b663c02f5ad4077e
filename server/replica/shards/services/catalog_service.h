#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <span>
#include <string>
#include <string_view>

#include "server/replica/cluster_id.h"
#include "server/replica/shards/link/shard_calls.h"
#include "server/replica/state/shards/catalog.h"
#include "server/replica/state/user_changes.h"

namespace redraft::replica {

// Keeps users and cluster settings the same on all shards. A change is logged in the home shard, whose leader then
// sends the whole catalog to each other shard until that shard has logged it. Nothing about this is stored: a new
// leader sends the catalog to all shards again.
class CatalogService {
 public:
  // All references must outlive this object. `cluster` is this group's Raft cluster id.
  CatalogService(ShardCalls& calls, Host& host, const ClusterId& cluster);

  // Makes these changes in this order, from any node. `finish` gets the encoded reply for the client, which is that of
  // the first change that failed or else of the last. Success is reported once all shards and this node have them.
  void change(std::span<const UserChange> changes, std::function<void(std::string_view reply)> finish);

  // Reports that an applied entry may have changed this shard's users or settings.
  void note_change() { stale_ = true; }
  void turn();

 private:
  using Finish = ShardCalls::Answer;
  struct Change;
  struct Adopt;

  // What the home shard's leader knows of another shard's copy.
  struct Copy {
    std::uint64_t index = 0;  // the newest version that the shard has confirmed
    bool sending = false;     // includes the pause after an error
    std::string last_error = {};
  };

  [[nodiscard]] Catalog present(bool with_scripts) const;
  [[nodiscard]] bool log_transferred(std::string_view encoded, bool reattaches);
  void log_changes(const Change& request, const Finish& finish);
  void await_copies(std::string reply, const Finish& finish);
  void adopt(const Adopt& request, const Finish& finish);
  [[nodiscard]] bool has_version(const CatalogVersion& version) const;
  void refresh();
  void send(ShardId to);

  ShardCalls& calls_;
  Host& host_;
  const ClusterId& cluster_;

  // The following members are used only while this node is the home shard's leader.
  std::uint64_t term_ = 0;
  bool stale_ = true;  // `catalog_` may differ from the applied state
  Catalog catalog_;
  std::map<ShardId, Copy> copies_;
  std::uint64_t check_at_us_ = 0;  // when to look for shards that lack the catalog
};

}  // namespace redraft::replica
