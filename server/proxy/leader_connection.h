#pragma once

#include <cstdint>
#include <exception>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "server/proxy/client/proxied_connection.h"
#include "server/proxy/link/dial.h"
#include "server/proxy/memory/connection_memory.h"
#include "server/proxy/upstream.h"

namespace redraft::proxy {

// One client's ProxiedConnection to one shard, and its stream. The class finds that shard's leader and follows it.
class LeaderConnection final : private multiplex::ByteStream::Owner, private Dial::Owner {
 public:
  // The client that the connection belongs to.
  class Client {
   public:
    virtual ~Client() = default;
    // Asks for a call of `follow_leader` and `exchange` at the end of this event loop iteration.
    virtual void schedule() = 0;
    // Asks only for a write of the client's output.
    virtual void schedule_write() = 0;
    // Returns false if the client has been closed for lack of memory.
    [[nodiscard]] virtual bool count_memory() = 0;
    // Returns true if more of the connection's long, incomplete reply may be received now.
    [[nodiscard]] virtual bool may_collect(const ProxiedConnection& connection) const = 0;
    // Closes the client without writing its remaining output.
    virtual void close_now(const std::exception& error) = 0;
    [[nodiscard]] virtual bool unread() const = 0;
    [[nodiscard]] virtual bool is_between_requests() const = 0;
    // Returns true if the client has closed or half-closed its connection.
    [[nodiscard]] virtual bool has_ended() const = 0;
    // Keeps the client's waiting requests from running at the leader of a later term.
    virtual void note_gave_up() = 0;
  };

  LeaderConnection(ShardId shard, const ClientOrigin& origin, Client& client, Upstream& upstream);

  [[nodiscard]] ProxiedConnection& proxied() { return proxied_; }
  [[nodiscard]] const ProxiedConnection& proxied() const { return proxied_; }
  [[nodiscard]] auto& memory(this auto& self) { return self.memory_; }
  // Connects to the presumed leader.
  void start();
  // Handles timeouts and retries. Called ten times a second.
  void advance(std::uint64_t now_ms);
  // These act on all events since the last call. They must not be called from a socket's callback.
  void follow_leader();
  void exchange();
  // Pauses, resumes or half-closes the stream. Call it after the client has been sent its replies.
  void update_stream();
  // Closes the stream for good. The leader is told that it can drop the session at once.
  void disconnect();
  // Leaves the group that was this shard so far. Closes the client if that group has served it.
  void shard_replaced();

 private:
  void on_data(std::string_view bytes) override;
  void on_end(multiplex::End end) override;
  void on_written() override { client_.schedule(); }
  [[nodiscard]] bool is_idle() const override;
  void on_connected(std::unique_ptr<multiplex::ByteStream> stream) override;
  void on_failure(const Link::Failure& failure) override;

  [[nodiscard]] auto& attachment(this auto& self) { return self.proxied_.attachment(); }
  [[nodiscard]] bool awaits_router() const { return attachment().awaits_router(proxied_.now_ms()); }
  [[nodiscard]] bool is_stalled() const;
  [[nodiscard]] std::optional<KnownLeader> known_leader() const;
  [[nodiscard]] bool is_at_known_leader() const;
  [[nodiscard]] bool asks_own_node() const { return shard_ == kOwnShard && !upstream_.is_standalone(); }
  [[nodiscard]] bool has_newer_leader() const;
  void refuse_waiting();
  [[nodiscard]] bool awaits_long_command() const;
  [[nodiscard]] std::uint64_t outcome_deadline_ms(std::uint64_t lost_ms) const;
  [[nodiscard]] bool has_waited_enough(std::uint64_t lost_ms);
  void handle_lost_link(multiplex::End end);
  [[nodiscard]] std::pair<ErrorCause, std::string> explain_outage() const;
  [[nodiscard]] bool reads() const;
  void watch_election();
  void watch_leader();
  void abandon_silent_leader();
  void connect(const std::string& leader);
  [[nodiscard]] bool is_attempt_due() const;
  void try_again();
  void note_failure(const Link::Failure& failure);

  const ShardId shard_;
  Client& client_;
  Upstream& upstream_;
  ProxiedConnection proxied_;
  ConnectionMemory memory_{proxied_};
  std::unique_ptr<multiplex::ByteStream> leader_;
  std::optional<multiplex::End> end_;  // of that stream, until `follow_leader` has acted on it
  Dial dial_{upstream_.links, shard_, *this};
  std::uint64_t now_ms_ = 0;
  std::uint64_t attempt_ms_ = 0;     // when the last connection attempt began
  std::uint64_t attempt_term_ = 0;   // of the known leader at that time
  std::uint64_t leaderless_ms_ = 0;  // the time since which no node has answered as the leader
  std::uint64_t trusted_ms_ = 0;     // when the connected node last sent data, or was last believed to be the leader
  std::uint64_t link_lost_ms_ = 0;   // when the link last ended under this connection; 0 if it never has
  std::uint64_t stuck_ms_ = 0;       // when the first of the links ended on which the oldest request got no reply
  std::uint32_t redirects_ = 0;      // consecutive redirects
  bool awaits_attempt_ = false;      // the last tick began a connection attempt instead of refusing requests
  Link::Failure failure_;            // the last one, until the client is served again
  std::string failed_address_;
};

}  // namespace redraft::proxy
