#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "server/replica/host.h"
#include "server/replica/settings/settings.h"

namespace redraft::replica {

// Records that this node's group must not serve, because it stands where another group belongs
// (docs/internals/shard-map.md, "Identity"). The record is kept in the file `fenced` in the data directory, so it holds
// from the first moment of each later start. Raft continues.
class Fence {
 public:
  enum class Cause : std::uint8_t {
    kNone,
    kDisplaced,   // the group was bootstrapped at the address of a node of another cluster
    kSuperseded,  // a later copy of this group has taken its place
    kOverruled,   // this group was to replace another one, which still has a leader
  };
  struct Record {
    Cause cause = Cause::kNone;
    // The cluster and the shard whose place it is. Both are 0 if only the members of one group are concerned.
    std::uint64_t cluster = 0;
    std::uint32_t shard = 0;
  };

  Fence(Host& host, const Settings& settings) : host_(host), settings_(settings) {}

  // Reads the record of the group with this id. The record of any other group is ignored.
  void load(std::string group);
  // Does nothing if the fence is already raised.
  void raise(const Record& record);
  void lift();

  [[nodiscard]] bool raised() const { return record_.cause != Cause::kNone; }
  // While the group may have been replaced without its knowledge, its leader holds commands for data.
  [[nodiscard]] bool in_doubt() const { return in_doubt_; }
  void set_in_doubt(bool in_doubt) { in_doubt_ = in_doubt; }
  // A copy that is about to be reattached refuses commands for data too, because some of its slots may have moved.
  [[nodiscard]] bool refuses_data() const { return raised() || reattaching_ != 0; }
  void set_reattaching(std::uint32_t shard, const std::string& obstacle) {
    reattaching_ = shard;
    obstacle_ = obstacle;
  }
  void end_reattaching() { reattaching_ = 0; }
  [[nodiscard]] const Record& record() const { return record_; }
  // Returns the value of `raft_shard_state`, or an empty string unless the group refuses data.
  [[nodiscard]] std::string_view state() const;
  // Returns what has happened and what the operator should do, or an empty string unless the group refuses data.
  [[nodiscard]] std::string explanation() const;

 private:
  [[nodiscard]] std::string path() const { return settings_.values().dir + "/fenced"; }
  void save(const std::string& text);

  Host& host_;
  const Settings& settings_;
  std::string group_;
  Record record_;
  bool in_doubt_ = true;
  std::uint32_t reattaching_ = 0;  // the shard of which this group is a copy
  std::string obstacle_;           // why it has not been reattached yet
};

}  // namespace redraft::replica
