#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/round_trips.h"
#include "server/proxy/link/opening.h"
#include "server/proxy/upstream.h"

namespace redraft::proxy {

using protocol::View;

// The connection on which a proxy asks one node for its view. It connects again whenever it has to.
class NodeQuery final : private multiplex::ByteStream::Owner {
 public:
  // An empty `address` is that of this process's node.
  NodeQuery(Upstream& upstream, std::string address)
      : links_(upstream.links),
        report_(upstream.report),
        complaints_(upstream.complaints),
        address_(std::move(address)) {}

  // Asks unless the previous question is unanswered. The node is told to expect the next within `interval_s`.
  void ask(std::uint64_t interval_s = 1);
  // Asks the node to pass the mark to its leader. The mark is dropped if the node does not keep up.
  void confirm(std::uint64_t mark);
  // Call it in each event loop iteration, outside the sockets' callbacks. Returns true if `view` has changed.
  [[nodiscard]] bool step();

  // Returns the last view, unless the connection has failed since. Another node than the own one also fails by silence.
  [[nodiscard]] const std::optional<View>& view() const { return view_; }
  [[nodiscard]] std::uint64_t view_ms() const { return view_ms_; }
  // Returns the shortest time that a recent question has taken. Requires a view.
  [[nodiscard]] std::uint64_t round_trip_us() const { return round_trips_.shortest_us(); }
  // Returns the time that the last question has taken, or that of the unanswered one so far if it is longer.
  [[nodiscard]] std::uint64_t last_round_trip_us() const;
  // Returns why there is no view. The reason is empty until the first failure.
  [[nodiscard]] const Opening::Failure& failure() const { return failure_; }
  // Returns true if the last question has been unanswered for seconds.
  [[nodiscard]] bool is_overdue() const;

 private:
  void on_data(std::string_view bytes) override { input_.append(bytes); }
  void on_end(multiplex::End) override { has_closed_ = true; }
  void on_written() override {}

  void adopt(std::unique_ptr<multiplex::Socket> socket);
  [[nodiscard]] bool take_replies();
  void disconnect(Opening::Failure failure);

  Links& links_;
  const std::string& report_;
  const Complaints& complaints_;
  const std::string address_;
  std::optional<Opening> opening_;
  std::uint64_t next_opening_ms_ = 0;
  std::unique_ptr<multiplex::Socket> socket_;
  std::uint64_t tls_version_ = 0;  // when the socket was opened
  bool has_closed_ = false;
  std::string output_;
  std::string input_;
  std::size_t awaited_replies_ = 0;  // the last one is the view
  std::uint64_t asked_ms_ = 0;
  std::uint64_t asked_us_ = 0;
  RoundTrips round_trips_;
  std::uint64_t answers_ = 0;  // on this connection
  std::uint64_t reported_ms_ = 0;
  std::uint64_t interval_s_ = 1;
  std::optional<View> view_;
  std::uint64_t view_ms_ = 0;
  Opening::Failure failure_;
};

using NodeQueries = std::map<std::string, NodeQuery>;  // by address

// Returns the addresses in a list of a View.
[[nodiscard]] std::set<std::string> addresses_in(std::string_view list);

}  // namespace redraft::proxy
