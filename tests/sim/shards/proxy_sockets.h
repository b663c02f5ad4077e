#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "tests/sim/node.h"

namespace redraft::sim::shards {

// The connections from one machine's proxy port to nodes. A cut between two machines holds their bytes back. Owners are
// called from the schedule, never from inside a call of this class.
class ProxySockets final : private ClientEnd {
 public:
  class Owner {
   public:
    virtual ~Owner() = default;
    virtual void on_connected() = 0;
    virtual void on_data(std::string_view bytes) = 0;
    // The connection was refused, or the node has closed it. The owner must still call `close`.
    virtual void on_end() = 0;
  };

  ProxySockets(Node& own, Schedule& schedule, const Network& network, std::uint64_t seed)
      : own_(own), schedule_(schedule), network_(network), random_(seed) {}

  // Returns the socket's id, which is not 0. A connection to this machine's own node uses the internal socket.
  [[nodiscard]] std::uint64_t open(Node& node, Owner& owner);
  void write(std::uint64_t id, std::string_view bytes);
  // The bytes that were written still arrive. The owner is not called any more.
  void close(std::uint64_t id);

  // If this is set, cuts affect only the peer ports.
  bool ignores_cuts = false;

 private:
  struct Socket {
    Node* node = nullptr;
    Owner* owner = nullptr;    // null after `close`
    std::uint64_t number = 0;  // at the node; 0 until it has accepted the connection
    std::string outgoing = {};
    std::string incoming = {};
    bool ended = false;
    bool scheduled = false;
  };

  void on_bytes(std::uint64_t token, std::string_view bytes) override;
  void on_closed(std::uint64_t token) override;
  void transfer_later(std::uint64_t id, std::uint64_t delay_us);
  void transfer(std::uint64_t id);

  Node& own_;
  Schedule& schedule_;
  const Network& network_;
  Random random_;
  std::map<std::uint64_t, Socket> sockets_;
  std::uint64_t last_id_ = 0;
};

}  // namespace redraft::sim::shards
