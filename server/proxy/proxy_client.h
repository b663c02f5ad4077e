#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include "base/prefetch.h"
#include "server/proxy/direct_forwarder.h"
#include "server/proxy/leader_connection.h"
#include "server/proxy/routing/request_router.h"
#include "server/proxy/upstream.h"
#include "server/replica/client_limits.h"

namespace redraft::proxy {

// One client of the proxy port: its socket, and its connections to leaders. A Forwarder stands in between.
// When the proxy learns that there are several shards, a RequestRouter takes the place of the DirectForwarder.
class ProxyClient final : private multiplex::ByteStream::Owner,
                          private LeaderConnection::Client,
                          private ShardConnections::Sockets {
 public:
  ProxyClient(std::uint64_t number, std::unique_ptr<multiplex::Socket> socket, ClientOrigin origin, Upstream& upstream);
  ProxyClient(const ProxyClient&) = delete;
  ProxyClient& operator=(const ProxyClient&) = delete;

  [[nodiscard]] std::uint64_t number() const { return number_; }
  // Supplies the input that the client sent before it was passed to the proxy.
  void begin_with(std::string_view input, bool half_closed);
  // Handles timeouts and retries. Called ten times a second.
  void advance(std::uint64_t now_ms);
  // Closes the client if it has kept memory from others for too long. Called once per interval, before `advance`.
  void check_for_stall(std::uint64_t interval_ms);
  void shard_replaced(ShardId shard);
  // Acts on all events since the last call. Called once per event loop iteration, outside the sockets' callbacks.
  void process() noexcept;
  // These prefetch what `process` needs to write messages. The second reads what the first has fetched.
  void prefetch_fields() const {
    prefetch(&client_, 2 * sizeof(client_));  // and the flags
    prefetch(&own_.proxied().client(), sizeof(ClientSide));
    prefetch(&direct_, sizeof(direct_) + sizeof(void*) + sizeof(write_size_));  // and `forwarder_`
  }
  void prefetch_output() const {
    constexpr std::size_t kUsualSize = 256;  // of a socket object, and of a message
    prefetch(client_.get(), kUsualSize);
    prefetch(side().output().data(), kUsualSize);
  }
  // Returns true if the proxy is dismissing this client, and can expect it to be done soon.
  [[nodiscard]] bool is_leaving() const;
  // Returns true if this object may be destroyed.
  [[nodiscard]] bool done() const { return done_ && !scheduled_; }
  // Counts and logs why the client is closed. Requires `done`.
  void report_close() const;

 private:
  void on_data(std::string_view bytes) override;
  void on_end(multiplex::End end) override;
  void on_closed_unread(bool gave_up) override;
  void on_written() override;
  [[nodiscard]] std::size_t read_size_max() const override { return memory_.read_size_max(); }

  void schedule() override;
  void schedule_write() override;
  [[nodiscard]] bool count_memory() override;
  [[nodiscard]] bool may_collect(const ProxiedConnection& connection) const override;
  void close_now(const std::exception& error) override;
  [[nodiscard]] bool unread() const override;
  [[nodiscard]] bool has_ended() const override { return client_ended_; }
  void note_gave_up() override { side().note_gave_up(); }
  [[nodiscard]] bool is_between_requests() const override { return forwarder_->is_between_requests(); }
  [[nodiscard]] ProxiedConnection& connect(ShardId shard) override;
  void disconnect(ShardId shard) override { others_.extract(shard).mapped()->disconnect(); }

  template <class Visit>
  void for_each_leader(Visit visit) {
    visit(own_);
    for (const auto& [shard, leader] : others_) visit(*leader);
  }
  [[nodiscard]] bool is_writing() const { return client_->unsent() > 0; }
  [[nodiscard]] bool is_dismissed() const;
  [[nodiscard]] bool stop_if_due(std::uint64_t now_ms);
  void follow_leaders(std::uint64_t now_ms);
  void route_if_sharded();
  void hang_up();
  void exchange();
  void write_output();
  [[nodiscard]] bool write_messages();
  void apply_limits();
  void close_now(CloseReason reason, std::string_view detail = {});
  [[nodiscard]] bool lacks_leader() const;
  [[nodiscard]] bool takes_requests() const;
  [[nodiscard]] ClientSide& side() const { return forwarder_->side(); }

  const std::uint64_t number_;
  Upstream& upstream_;
  std::unique_ptr<multiplex::Socket> client_;
  bool scheduled_ = false;
  bool has_events_ = false;     // `process` has more to do than to write messages
  bool client_closed_ = false;  // the kernel has all of the client's input, but not all of that may have been read
  bool client_ended_ = false;   // the client will send no more input
  bool client_gone_ = false;    // the client's socket has failed, so replies cannot be written to it
  bool done_ = false;
  bool is_active_ = false;  // the client has sent something since the last tick
  const ClientOrigin origin_;
  LeaderConnection own_;
  std::map<ShardId, std::unique_ptr<LeaderConnection>> others_;
  std::unique_ptr<RequestRouter> router_;
  DirectForwarder direct_{own_};
  Forwarder* forwarder_ = &direct_;
  std::size_t write_size_ = 0;         // the unsent bytes when the present write began
  std::size_t write_buffer_size_ = 0;  // the socket keeps the whole buffer of that write until its last byte is sent
  ClientMemory::Account memory_{upstream_.memory, [this] { schedule(); }};
  std::size_t last_unsent_ = 0;
  replica::StallWatch reading_replies_;
  replica::StallWatch sending_request_;
  std::uint64_t began_ms_ = 0;
  std::string close_detail_;
};

}  // namespace redraft::proxy
