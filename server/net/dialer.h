#pragma once

#include <uv.h>

#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <utility>

#include "server/net/connector.h"
#include "server/net/handle.h"
#include "server/net/name_lookup.h"
#include "server/replica/host.h"

namespace redraft::net {

// Keeps trying to have one connection to one peer for one lane: looks its name up, connects, and after a failure or a
// lost link tries again with exponential backoff and jitter, so that nodes that lost a peer together do not return to
// it together. Time comes in with `advance`; nothing happens by itself but the completion of a lookup or an attempt.
//
// A name is looked up for each attempt, since its address may be another one now. A lookup that takes long goes on
// beside the attempts, which use what the name led to last.
class Dialer {
 public:
  struct Events {
    std::function<void(Dialer&, UniqueStream)> connected;
    std::function<void(Dialer&, bool refused)> failed;
    std::function<void(std::span<char>)> random_bytes;
    std::function<void()> watch;  // a socket of the loop waits to be watched: the loop must run once more
  };
  static constexpr std::uint64_t kBackoffMin_us = 20'000;
  static constexpr std::uint64_t kBackoffMax_us = 500'000;
  static constexpr std::uint64_t kConnectMax_us = 1'000'000;  // for each address
  // For a name without a known address; what a name server answers later than that still counts for the next attempt.
  static constexpr std::uint64_t kLookupMax_us = 5'000'000;
  static constexpr std::uint64_t kLookupAgainMax_us = 100'000;  // for one with a known address
  // A link that lived shorter counts as a failed attempt: the peer refuses us in its own words.
  static constexpr std::uint64_t kStableAfter_us = 1'000'000;

  Dialer(uv_loop_t* loop, replica::PeerAddress address, replica::Lane lane, std::uint64_t now_us, const Events& events);
  Dialer(const Dialer&) = delete;
  Dialer& operator=(const Dialer&) = delete;

  [[nodiscard]] const replica::PeerAddress& address() const { return address_; }
  [[nodiscard]] replica::Lane lane() const { return lane_; }
  // The address to which the host's name has last led a connection.
  [[nodiscard]] const std::optional<sockaddr_storage>& last_connected() const { return last_.address; }
  // Why the last attempt failed, as words for the operator; empty while there is none.
  [[nodiscard]] const std::string& trouble() const { return trouble_; }
  // The peer was reached, and this is why it is of no use.
  void note_trouble(std::string trouble) { trouble_ = std::move(trouble); }

  // Of PeerNetwork: where TLS is not required, the next connection is tried by it.
  bool tries_tls = false;

  // When `advance` has something to do; the largest value while connected.
  [[nodiscard]] std::uint64_t deadline_us() const { return deadline_us_; }
  // Starts an attempt, goes on to the next address, or gives the attempt up. True when it did: the loop must run once
  // for it.
  bool advance(std::uint64_t now_us);
  // The link made from `connected` is gone. The first attempt after a stable link comes almost at once: whether a
  // process still listens there decides an early election.
  void disconnected(std::uint64_t now_us);

 private:
  enum class State : std::uint8_t { kWaiting, kLookingUp, kConnecting, kConnected };

  void start();
  void looked_up(Addresses found, const std::string& error);
  void connect();
  void finished(int status, UniqueStream socket);
  void fail(int status);
  void wait(std::uint64_t longest_us);

  uv_loop_t* loop_;
  replica::PeerAddress address_;
  replica::Lane lane_;
  const Events& events_;
  State state_ = State::kWaiting;
  std::uint64_t now_us_;
  std::uint64_t deadline_us_;
  std::uint64_t connected_us_ = 0;
  std::uint64_t backoff_us_ = kBackoffMin_us;
  std::optional<NameLookup> lookup_;  // may outlast the attempt that began it
  Addresses addresses_;               // what the name led to last, the one to be tried first in front
  LastAddress last_;                  // the one that was connected to last; good if it had the peer that is looked for
  std::optional<Connector> attempt_;  // while connecting
  std::string trouble_;
};

}  // namespace redraft::net
