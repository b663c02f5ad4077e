#pragma once

#include <uv.h>

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "server/net/handle.h"
#include "server/proxy/stream.h"
#include "server/proxy/upstream.h"

namespace redraft::proxy {

// Connects to this process's node at the name that net::Listener::own_threads returned. Returns null if that fails.
[[nodiscard]] net::UniqueStream connect_to_node(uv_loop_t* loop, const std::string& name);

// Repeatedly asks this process's node which node is the leader.
class OwnNode final : public Stream::Owner {
 public:
  // Called with each answer; without a value if the node knows no leader.
  using Found = std::function<void(std::optional<KnownLeader> leader)>;

  OwnNode(uv_loop_t* loop, std::string name, std::span<char> scratch, Found found)
      : loop_(loop), name_(std::move(name)), scratch_(scratch), found_(std::move(found)) {}

  // Sends the query, unless the previous one is still unanswered.
  void ask();
  // Makes the next `ask` use a new connection.
  void reconnect() { lost_ = true; }

 private:
  void on_data(Stream& stream, std::string_view bytes) override;
  void ended(Stream&) override { lost_ = true; }
  void failed(Stream&) override { lost_ = true; }
  void written(Stream&) override {}

  uv_loop_t* loop_;
  std::string name_;
  std::span<char> scratch_;
  Found found_;
  std::unique_ptr<Stream> stream_;
  bool lost_ = false;
  bool asked_ = false;
  std::string reply_;
};

}  // namespace redraft::proxy
