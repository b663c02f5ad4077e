#pragma once

#include <cstddef>
#include <deque>
#include <functional>
#include <string>
#include <string_view>

#include "resp/reply_scanner.h"
#include "server/proxy/proxied_connection.h"

namespace redraft::proxy {

// One connection to the leader that multiplexes the short reads of many clients, so that all reads of an event loop
// iteration cost one write and one read system call (docs/internals/decisions/0018-proxy-connections.md). Like a
// ProxiedConnection, it only consumes and produces bytes. After any error the shared connection ends, and the
// unanswered reads are sent over their clients' own connections.
class SharedReads final : public ReadCarrier {
 public:
  // Serves the proxied connections that have the same `login_step` as `first`. `proof` is required unless the leader is
  // this process's node.
  explicit SharedReads(const ProxiedConnection& first, std::optional<LinkProof> proof = std::nullopt);
  ~SharedReads() override { end(); }
  SharedReads(const SharedReads&) = delete;
  SharedReads& operator=(const SharedReads&) = delete;

  // Returns true if the connection has logged in and does not have too many reads in flight.
  [[nodiscard]] bool has_room() const { return !over_ && logins_pending_ == 0 && batches_.size() < kBatchesMax; }
  // Sends the reads of a proxied connection that `may_share_reads`. `done` is called when they are answered or given
  // back.
  void add(ProxiedConnection& proxied, std::function<void()> done);
  void forget(const ProxiedConnection& proxied) override;

  void from_leader(std::string_view bytes);
  // Returns the bytes to send. The reads that were added since the last call follow a request that names their clients.
  [[nodiscard]] std::string& to_leader();
  [[nodiscard]] bool busy() const { return !batches_.empty(); }

  // Ends the connection and returns the unanswered reads to their proxied connections.
  void end();
  [[nodiscard]] bool over() const { return over_; }

 private:
  struct Batch {
    ProxiedConnection* proxied;  // nullptr after `forget`
    std::size_t replies;         // replies still expected
    std::function<void()> done;
  };

  static constexpr std::size_t kBatchesMax = 256;

  void take(std::string_view reply);
  void continue_proof(std::string_view reply);

  std::size_t logins_pending_;      // replies to the login that must arrive before any read is sent
  std::optional<LinkProof> proof_;  // until the leader has passed it
  bool local_;
  std::string login_;  // the requests after the handshake, which wait for the proof
  std::deque<Batch> batches_;
  resp::ReplyScanner scanner_;
  std::string partial_;
  std::string to_leader_;
  std::string new_reads_;    // added since the last call of `to_leader`
  std::string new_readers_;  // the client id of each of these reads; empty if the leader takes no ids
  bool over_ = false;
};

}  // namespace redraft::proxy
