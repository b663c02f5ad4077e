#pragma once

#include <memory>
#include <optional>
#include <string>

#include "server/proxy/link/links.h"

namespace redraft::proxy {

// Gets one client a stream to a node, one at a time.
class Dial final : private Link::Waiter {
 public:
  class Owner {
   public:
    virtual ~Owner() = default;
    // Returns true if the client loses nothing by waiting for the other clients.
    [[nodiscard]] virtual bool is_idle() const = 0;
    virtual void on_connected(std::unique_ptr<multiplex::ByteStream> stream) = 0;
    virtual void on_failure(const Link::Failure& failure) = 0;
  };

  Dial(Links& links, store::ShardId shard, Owner& owner) : links_(links), shard_(shard), owner_(owner) {}
  ~Dial() override { finish(); }
  Dial(const Dial&) = delete;
  Dial& operator=(const Dial&) = delete;

  // Connects to host:port, or to this process's node if `address` is empty. Cancels the previous attempt.
  void start(const std::string& address);
  // Opens the stream at once if the client is waiting and the link is ready.
  void hurry();
  // Cancels the attempt. Also call it when the node has answered on the stream, which makes room for the next client.
  void finish();

  [[nodiscard]] bool in_flight() const { return place_.has_value(); }
  [[nodiscard]] bool reaches_node() const { return place_ && link_->reaches_node(); }
  // Returns why the link for which the client waits is failing, or null.
  [[nodiscard]] const Link::Failure* failure() const {
    return place_ && link_->is_failing() ? &link_->failure() : nullptr;
  }
  // Returns the address of the last attempt.
  [[nodiscard]] const std::string& address() const { return address_; }

 private:
  [[nodiscard]] bool is_idle() const override { return owner_.is_idle(); }
  void proceed() override;

  Links& links_;
  const store::ShardId shard_;
  Owner& owner_;
  std::string address_;
  Link* link_ = nullptr;  // set while the client waits there, or counts as an idle handshake
  std::optional<Link::Place> place_;
};

}  // namespace redraft::proxy
