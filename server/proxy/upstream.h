#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "server/net/connector.h"
#include "server/net/process_view.h"
#include "server/net/shared_settings.h"
#include "server/proxy/link/link_proof.h"
#include "server/proxy/routing/shard_directory.h"
#include "server/proxy/stream.h"

namespace redraft::proxy {

class ProxyClient;

// The leader according to this process's node.
struct KnownLeader {
  std::uint64_t term = 0;
  bool is_own_node = false;
  std::string address;  // host:port, as redirects name it

  // Returns true if a connection to the address `dialled` reaches this leader. An empty address means the local node.
  [[nodiscard]] bool is_at(const std::string& dialled) const {
    return dialled.empty() ? is_own_node : dialled == address;
  }
};

// The state needed to connect to leaders. It is shared by all clients of a port and outlives them.
struct Upstream {
  uv_loop_t* loop;
  std::span<char> scratch;
  std::string node;                 // this node's own socket for proxied clients (net::Listener::own_threads)
  std::size_t held = 0;             // bytes buffered by all clients
  std::size_t unchecked_bytes = 0;  // by which their buffers have grown since `lacks_memory` was determined
  bool lacks_memory = false;
  std::optional<KnownLeader> leader;  // unset while this node knows no leader
  bool node_is_busy = false;  // this process's node has not answered LeaderWatch for a while, so `leader` may be old
  const net::SharedSettings& settings;
  Credentials credentials;
  // The expected identity, the address and the reason of each mismatch that the node has yet to be told of.
  std::set<std::array<std::string, 3>> mismatches = {};
  ShardDirectory routes = {};
  std::vector<ProxyClient*> scheduled = {};  // clients that had events in this event loop iteration

  // Records the mismatch that a proof has found at `address`, and returns false if it has found none.
  bool note_mismatch(const LinkProof& proof, const std::string& address) {
    if (!proof.mismatch().empty()) mismatches.insert({proof.expected(), address, std::string(proof.mismatch())});
    return !proof.mismatch().empty();
  }

  static constexpr std::size_t kBytesPerCheck = std::size_t{4} << 20;
  void check_memory() {
    unchecked_bytes = 0;
    lacks_memory = !net::read_process_view().has_room_for_buffer(held);
  }
};

// Makes connections to a leader, one at a time.
class Dial {
 public:
  // Called when a connection is established, possibly before `start` returns. It is not called when an attempt fails.
  using Connected = std::function<void(std::unique_ptr<Stream>)>;

  Dial(const Upstream& upstream, Stream::Owner& owner, Connected connected)
      : upstream_(upstream), owner_(owner), connected_(std::move(connected)) {}

  // Connects to host:port, or to this node if `leader` is empty. Cancels the previous attempt.
  void start(const std::string& leader);
  [[nodiscard]] bool in_flight() const { return attempt_.has_value(); }
  // Returns the address of the last attempt.
  [[nodiscard]] const std::string& leader() const { return leader_; }

 private:
  void finish(int status, net::UniqueStream socket);

  const Upstream& upstream_;
  Stream::Owner& owner_;
  Connected connected_;
  std::string leader_;
  std::optional<net::Connector> attempt_;
};

}  // namespace redraft::proxy
