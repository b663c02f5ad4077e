#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "server/client/client.h"
#include "server/replica/peers/member_address.h"

namespace redraft::tools {

// Describes one group's part of a restore. The founder keeps it with the data.
struct RestoreRecord {
  enum class Stage : std::uint8_t {
    kVerified,   // the node has the files and still waits; sending other files replaces them
    kInstalled,  // the node runs on the files
    kFinished,   // the command has succeeded
  };

  std::string id;      // the same for all groups of one run
  std::string source;  // identifies what the operator asked for (LazySource::fingerprint)
  std::uint64_t began_ms = 0;
  std::uint64_t shard = 0;    // 0 without shards
  std::uint64_t groups = 1;   // the number of groups in the run
  std::uint64_t index = 0;    // of the restored state
  std::uint64_t time_ms = 0;  // of the restored state
  std::uint64_t bytes = 0;    // set by NodeGroup::send
  std::uint64_t voters = 0;   // set by NodeGroup::send; 0 in a record of release 0.4.0
  Stage stage = Stage::kVerified;

  // Returns a record with a new id and the current time.
  [[nodiscard]] static RestoreRecord begin(std::string fingerprint);
  [[nodiscard]] std::string text() const;
};

// A node that waits for a cluster (`bootstrap no`), or has got one, as CLUSTER BOOTSTRAP STATUS describes it.
class WaitingNode {
 public:
  // Restored users replace the configured ones, so each connection tries the login of `endpoint`, `restored`, and none.
  WaitingNode(const client::Endpoint& endpoint, const client::Login& restored);
  // Returns the node at another address, with the same logins.
  [[nodiscard]] WaitingNode at(client::ServerAddress address) const;

  // Connects, logs in, and asks the node again.
  [[nodiscard]] Result<client::Client> connect();
  [[nodiscard]] Status refresh();
  // Runs CLUSTER BOOTSTRAP with these arguments.
  [[nodiscard]] Status run(const client::Request& step);
  [[nodiscard]] Error failure(std::string_view action, const Error& error) const;

  // The following functions return what the node said when it was last asked.
  [[nodiscard]] const http::Info& status() const { return status_; }
  [[nodiscard]] bool is_waiting() const { return status_.text("state") == "waiting"; }
  [[nodiscard]] bool is_joining() const { return status_.text("state") == "joining"; }
  [[nodiscard]] bool is_member() const { return status_.text("state") == "member"; }
  [[nodiscard]] std::uint64_t id() const { return static_cast<std::uint64_t>(status_.number("node_id")); }
  // Returns the address at which other nodes reach this one.
  [[nodiscard]] replica::MemberAddress address() const;
  // Returns its initial-cluster, by node id.
  [[nodiscard]] std::map<std::uint64_t, replica::MemberAddress> initial_members() const;
  [[nodiscard]] std::optional<RestoreRecord> restore() const;
  // Has the login that the node has last accepted.
  [[nodiscard]] const client::Endpoint& endpoint() const { return endpoint_; }

 private:
  client::Endpoint endpoint_;
  std::vector<client::Login> logins_;  // the one that was last accepted is first
  http::Info status_;
};

}  // namespace redraft::tools
