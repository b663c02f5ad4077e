#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/proxy/link/opening.h"
#include "server/proxy/upstream.h"

namespace redraft::proxy {

// One node's reply to CLIENT PROXIED VIEW (docs/internals/proxy-protocol.md#finding-the-leaders).
struct View {
  std::optional<KnownLeader> leader;  // of the node's group
  bool is_from_leader = false;
  std::string shards;
  std::string identities;
  std::uint64_t election_timeout_ms = 0;
  std::string home_group;               // the node's group if that is the home shard, and otherwise empty
  std::vector<std::string> home_nodes;  // addresses
};

// The connection on which a proxy asks one node for its view. It connects again whenever it has to.
class NodeQuery final : private multiplex::ByteStream::Owner {
 public:
  // An empty `address` is that of this process's node.
  NodeQuery(Links& links, std::string address) : links_(links), address_(std::move(address)) {}

  // Asks unless the previous question is unanswered.
  void ask();
  // Call it in each event loop iteration, outside the sockets' callbacks. Returns true if `view` has changed.
  [[nodiscard]] bool step();

  // Returns the last view, unless the connection has failed since. Another node than the own one also fails by silence.
  [[nodiscard]] const std::optional<View>& view() const { return view_; }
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
  std::optional<View> view_;
  Opening::Failure failure_;
};

}  // namespace redraft::proxy
