#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "server/admin/console.h"
#include "server/admin/endpoint.h"
#include "server/replica/peers/member_address.h"

// The groups that wait for a cluster (`bootstrap no`), and the steps that bring restored data to one:
//
//   1. NodeGroup::find_all, and check_is_waiting
//   2. restore offline into a ScratchDirectory (restore_source.h), with founder_id() as the node's id
//   3. send, install, wait_until_full
//   4. wait_until_healthy (restore_cluster.h), and finish
//
// A command that is run again after an interruption finds in `restore()` how far the earlier run has come.

namespace redraft::admin {

// Describes one group's part of a restore. The node keeps it with the data.
struct RestoreRecord {
  enum class Stage : std::uint8_t {
    kVerified,   // the node has the files and still waits; sending other files replaces them
    kInstalled,  // the node runs on the files
    kFinished,   // the command has succeeded
  };

  std::string id;      // the same for all groups of one run
  std::string source;  // identifies what the operator asked for (RestoreSource::fingerprint)
  std::uint64_t began_ms = 0;
  std::uint64_t shard = 0;    // 0 without shards
  std::uint64_t groups = 1;   // the number of groups in the run
  std::uint64_t index = 0;    // of the restored state
  std::uint64_t time_ms = 0;  // of the restored state
  std::uint64_t bytes = 0;    // set by NodeGroup::send
  Stage stage = Stage::kVerified;

  // Returns a record with a new id and the current time.
  [[nodiscard]] static RestoreRecord begin(std::string fingerprint);
  [[nodiscard]] std::string text() const;
};

// The nodes that have the same initial-cluster, or a single node without one. The tool talks to the founder, which is
// the member with the lowest id, and the other members join it by themselves.
class NodeGroup {
 public:
  // Returns the groups of the nodes in --nodes, or else of the node that the common options name, in the order of their
  // first mention. Waits up to --timeout for nodes that are starting.
  [[nodiscard]] static Result<std::vector<NodeGroup>> find_all(const Arguments& arguments, Console& console);

  // The following functions return what the founder said when it was last asked.
  [[nodiscard]] bool is_waiting() const { return !has_cluster_ && status_.text("state") == "waiting"; }
  [[nodiscard]] std::optional<RestoreRecord> restore() const;
  [[nodiscard]] std::uint64_t founder_id() const { return static_cast<std::uint64_t>(status_.number("node_id")); }
  // Returns the initial members, the founder first.
  [[nodiscard]] const std::vector<replica::MemberAddress>& members() const { return members_; }
  // Returns the members' addresses, separated by commas.
  [[nodiscard]] std::string name() const;
  // Returns the founder, with the login that it has last accepted.
  [[nodiscard]] const Endpoint& endpoint() const { return endpoint_; }

  // Asks the founder again. Restored users replace the configured ones, so each connection tries the login of the
  // common options, that of --restored-user and --restored-pass, and none.
  [[nodiscard]] Status refresh();
  // Fails unless all members run, have no data and wait. Gives missing members until --timeout to appear.
  [[nodiscard]] Status check_is_waiting(Console& console);
  // Makes a waiting group an empty cluster.
  [[nodiscard]] Status bootstrap(Console& console);

  // Copies a restored data directory to the founder, which verifies it and keeps waiting.
  [[nodiscard]] Status send(const std::string& directory, RestoreRecord record, Console& console);
  // Makes the founder restart on the files of `send`, or else on those that `restore` describes. This cannot be undone.
  [[nodiscard]] Status install(Console& console);
  // Waits until the group has a leader, and as many healthy voters as initial members.
  [[nodiscard]] Status wait_until_full(Console& console);
  [[nodiscard]] Status finish();

  // Returns --timeout, plus time for loading and copying the restored data.
  [[nodiscard]] std::chrono::seconds patience() const;

 private:
  NodeGroup(Endpoint endpoint, std::vector<client::Login> logins);

  [[nodiscard]] Result<Client> connect();
  [[nodiscard]] Status move_to_founder(const std::vector<Endpoint>& named);
  [[nodiscard]] Status check_space_of_members(std::uint64_t bytes) const;
  [[nodiscard]] Status ask(const Request& request);
  [[nodiscard]] Error failure(std::string_view action, const Error& error) const;

  Endpoint endpoint_;
  std::vector<client::Login> logins_;  // the one that was last accepted is first
  http::Info status_;                  // the reply to CLUSTER BOOTSTRAP STATUS
  std::vector<replica::MemberAddress> members_;
  std::string sent_;          // the record that `send` has sent
  bool has_cluster_ = false;  // some member has or is joining one
};

// Calls `awaited` until it returns an empty string or an error that a retry cannot cure. Any other string says what is
// still missing, and is shown if the wait takes long.
[[nodiscard]] Status poll_until_done(std::chrono::seconds timeout, Console& console,
                                     const std::function<Result<std::string>()>& awaited);

}  // namespace redraft::admin
