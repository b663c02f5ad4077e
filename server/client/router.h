#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/client/client.h"

namespace redraft::client {

// Finds the leaders of a cluster's shards through any node, and keeps a connection to each. A server that does not
// report several shards, such as a Redis, is a cluster of one shard, and counts as its leader until it redirects.
class Router {
 public:
  explicit Router(Endpoint first) : endpoint_(std::move(first)), nodes_{endpoint_.address} {}

  // Finds the leaders, unless they are known. The other functions need this to have succeeded.
  [[nodiscard]] Status find_leaders();
  // Closes the connections after an error that may be retried, and chooses the node to ask next.
  void forget_leaders(const Error& error);

  // Shards are numbered from 0, and the numbers are valid until `forget_leaders`.
  [[nodiscard]] std::size_t shards() const { return leaders_.size(); }
  [[nodiscard]] std::size_t shard_of(std::string_view key) const;
  // Returns the connection to the shard's leader, once the server has confirmed that `db` is selected.
  [[nodiscard]] Result<Client*> connect(std::size_t shard, std::uint64_t db = 0);

 private:
  struct Leader {
    ServerAddress address;
    std::optional<Client> client = {};
    std::uint64_t db = 0;
  };

  [[nodiscard]] Status ask_for_shards(Client& node);
  void remember(const ServerAddress& node);

  Endpoint endpoint_;                      // has the address of the node that was asked last
  std::vector<ServerAddress> nodes_;       // all that were ever listed; they are asked in turn
  std::size_t turn_ = 0;                   // how often one of `nodes_` was asked
  std::optional<ServerAddress> redirect_;  // is asked next, out of turn
  std::string context_;                    // says in errors why the first node does not serve
  std::vector<Leader> leaders_;            // empty if they must be found
  std::vector<std::size_t> owners_;        // the shard of each slot
};

}  // namespace redraft::client
