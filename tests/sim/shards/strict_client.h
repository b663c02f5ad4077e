#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <string_view>

#include "tests/sim/shards/cluster.h"

namespace redraft::sim::shards {

// A client of a proxy port that knows in advance which replies it must get. Any other reply, and the end of its
// connection, fail the run. It never reconnects, and it may send more requests before the earlier ones are answered.
class StrictClient final : public ClientEnd {
 public:
  StrictClient(Cluster& cluster, ClientPort& port, std::uint64_t id);

  // Adds a request to the next `flush`. Without `expected`, the reply may be anything but an error.
  void add(const Command& command, std::optional<resp::Reply> expected);
  // Adds a request whose reply CLIENT REPLY suppresses.
  void add_silent(const Command& command);
  void flush();
  // Lets the connection end from now on, and closes it if `closes` is true.
  void leave(bool closes);

  [[nodiscard]] std::size_t unanswered() const { return awaited_.size(); }
  // Requires an unanswered request.
  [[nodiscard]] std::string describe_oldest() const;

  void on_bytes(std::uint64_t token, std::string_view bytes) override;
  void on_closed(std::uint64_t token) override;

 private:
  struct Awaited {
    Command command;
    std::optional<resp::Reply> reply;
  };

  void send_later(std::string bytes);

  Cluster& cluster_;
  ClientPort& port_;
  const std::uint64_t id_;
  const std::uint64_t number_;  // at the port
  Random random_;
  std::string output_;
  std::string input_;
  std::deque<Awaited> awaited_;
  std::uint64_t last_arrival_us_ = 0;
  bool has_left_ = false;
};

}  // namespace redraft::sim::shards
