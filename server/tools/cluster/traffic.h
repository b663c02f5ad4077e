#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace redraft::commands {
struct Command;
}

namespace redraft::tools {

// Something that works today and would not work with several shards.
struct ShardingObstacle {
  std::string what;
  std::string advice;
  std::uint64_t count = 0;   // how often it was seen in the traffic
  std::string example = {};  // a key or a pattern
};

// Reads the MONITOR output of one node, and finds the commands that several shards would refuse or answer differently.
// It assumes the worst case, in which any two slots are on different shards.
class TrafficAnalysis {
 public:
  using DatabaseKey = std::pair<std::string, std::string>;

  // Ignores a line that is malformed, or whose client is connected to another node.
  void add_line(std::string_view line);

  std::uint64_t commands = 0;                         // those that use data
  std::uint64_t cross_slot_commands = 0;              // including scripts and transactions
  std::map<std::string, ShardingObstacle> obstacles;  // by `what`
  std::set<DatabaseKey> fetched_keys;                 // a sample of the keys whose values would travel between shards

 private:
  struct Call {
    std::string db;
    const commands::Command* command = nullptr;
    std::vector<std::string_view> words = {};
    std::vector<std::string_view> keys = {};
  };
  struct Script {
    std::string name;
    std::set<std::string, std::less<>> declared;
    std::optional<std::uint32_t> slot;  // of the first key, whose shard runs the script
  };
  struct Transaction {
    std::set<std::uint32_t> slots;
    std::string whole_keyspace_command;
    bool migrates = false;
  };

  void add_client_call(const std::string& client, const Call& call);
  void add_script_call(const Call& call);
  void end_transaction(const Transaction& transaction);
  void check_sort(const Call& call);
  void add_obstacle(std::string what, std::string_view advice, std::string_view example);

  std::optional<Script> script_;                     // whose calls are the next lines from "lua"
  std::map<std::string, Transaction> transactions_;  // by client
};

}  // namespace redraft::tools
