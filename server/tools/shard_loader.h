#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "server/client/blocking_client.h"
#include "server/tools/tool_options.h"

namespace redraft::tools {

// An idempotent command of an import.
struct ImportRequest {
  std::uint64_t db = 0;
  std::string bytes;
  std::string name;  // of the key or the index
  bool is_library = false;
  bool is_index = false;
};

// Returns true for an error after which the command did not run, or has an unknown outcome. An import resends such
// commands.
[[nodiscard]] bool not_executed(std::string_view error);

// Sends the commands of an import to a cluster with several shards: each key to the leader that serves its slot, and
// each function library to all leaders. After a redirect or a failure, it asks for the shards again and resends what
// has no final reply. Its functions fail after `patience` without progress.
class ShardLoader {
 public:
  using Answered = std::function<void(const ImportRequest& request, const resp::Reply& reply)>;
  using Replies = std::map<std::string, resp::Reply>;  // by the lowest node id of each shard

  // `nodes` are the main ports of one or more nodes.
  ShardLoader(const client::Login& login, std::vector<client::ServerAddress> nodes, std::chrono::seconds patience)
      : login_(login), patience_(patience), nodes_(std::move(nodes)) {}

  // Empties `requests`, and calls `answered` once for each of them.
  [[nodiscard]] Status load(std::deque<ImportRequest>& requests, const Answered& answered);
  [[nodiscard]] Result<Replies> ask_leaders(const std::vector<std::string_view>& words);
  // Returns the number of keys that the shards have evicted since the first call.
  [[nodiscard]] Result<std::uint64_t> count_evictions();

 private:
  struct Shard {
    std::string name;
    client::ServerAddress leader;
    client::BlockingClient client;
    std::uint64_t db = 0;  // that is selected on the connection
  };
  using Positions = std::vector<std::size_t>;  // of requests

  // Calls `step` until it succeeds. An error of kind kInvalid is final.
  [[nodiscard]] Status retry(const std::function<Status()>& step);
  [[nodiscard]] Status find_shards();
  [[nodiscard]] Status add_shard(const resp::Reply& description, const std::string& asked_host);
  [[nodiscard]] Status connect(Shard& shard, std::uint64_t db);
  [[nodiscard]] std::vector<Positions> route(const std::deque<ImportRequest>& requests) const;
  [[nodiscard]] Status send_round(std::deque<ImportRequest>& requests, const Answered& answered);

  client::Login login_;
  std::chrono::seconds patience_;
  std::vector<client::ServerAddress> nodes_;  // all that were ever listed; they are asked in turn
  std::size_t next_node_ = 0;
  std::vector<Shard> shards_;        // empty if they must be asked for
  std::vector<std::size_t> owners_;  // by slot: a position in `shards_`
  std::chrono::steady_clock::time_point last_progress_;
  std::string last_error_;
  std::optional<std::map<std::string, std::uint64_t>> evicted_before_;
};

}  // namespace redraft::tools
