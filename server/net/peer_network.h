#pragma once

#include <uv.h>

#include <array>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <span>
#include <utility>
#include <variant>
#include <vector>

#include "base/result.h"
#include "server/net/dialer.h"
#include "server/net/link.h"
#include "server/net/listener.h"
#include "server/net/spin_lock.h"
#include "server/net/tls/codec.h"
#include "server/replica/host.h"

namespace redraft::net {

struct LinkUp {
  replica::LinkId link;
  std::uint64_t dialled_node = 0;  // 0: the peer dialled us
  replica::Lane lane = replica::Lane::kControl;
};
struct LinkInput {
  replica::LinkId link;
  SharedBytes frame;
};
struct LinkDown {
  replica::LinkId link;
  bool garbled = false;  // what came is no frame
};
struct DialFailed {
  std::uint64_t node = 0;
  replica::Lane lane = replica::Lane::kControl;
  bool refused = false;  // no process listens there
};
using PeerEvent = std::variant<LinkUp, LinkInput, LinkDown, DialFailed>;

// How links are encrypted (tls-cluster). Asked for each link, so that it may change.
struct PeerEncryption {
  std::function<const tls::Context*()> context;  // null: this node has no certificates
  std::function<bool()> required;
};

// All connections to peers: one listener per address, the links that came through it, and for every peer two dialled
// ones, control and bulk. It lives on the peer loop and calls nobody: what happened while that loop ran waits as events
// until its owner takes them, so a replica that pumps in the middle of handling one frame never re-enters libuv.
//
// One thread owns it; another may call `try_send_keepalives`. A lock covers the links and the loop, which the owner
// must then run only through `run`.
class PeerNetwork {
 public:
  static constexpr std::size_t kScratchBytes = std::size_t{256} * 1024;
  // Strangers who connect and say nothing must not use up the descriptors.
  static constexpr std::size_t kInboundMax = 256;

  // Frames that are longer end their link.
  PeerNetwork(uv_loop_t* loop, const FrameReader::Bounds& bounds, std::function<void(std::span<char>)> random_bytes);
  PeerNetwork(uv_loop_t* loop, std::size_t frame_max, std::function<void(std::span<char>)> random_bytes)
      : PeerNetwork(loop, FrameReader::Bounds{.frame_max = frame_max}, std::move(random_bytes)) {}
  PeerNetwork(const PeerNetwork&) = delete;
  PeerNetwork& operator=(const PeerNetwork&) = delete;

  // Before the first link; without it all are plain. Where TLS is not required, peers that speak it are answered by it,
  // and those that hang up on a plain greeting are tried by it: so a cluster changes over node by node.
  void encrypt(PeerEncryption encryption) { encryption_ = std::move(encryption); }
  // TLS is required from now on.
  void drop_plain_links();
  // Ends the links whose peer has a certificate from a CA that was removed.
  void drop_untrusted_links(const tls::Context& context);

  [[nodiscard]] Status listen(const ListenAddress& address, std::uint32_t backlog);
  [[nodiscard]] bool listening() const { return !listeners_.empty(); }

  // Dials what is new, drops what is no longer named; links that a peer dialled are left to the replica.
  void set_peers(std::span<const replica::PeerAddress> peers);
  [[nodiscard]] bool send(replica::LinkId link, replica::Frame frame);
  [[nodiscard]] std::size_t unsent_bytes(replica::LinkId link) const;
  [[nodiscard]] replica::LinkCounters counters(replica::LinkId link) const;
  // Drops the link with everything that arrived on it and was not taken; no LinkDown follows.
  void close_link(replica::LinkId link);
  // The address of this end, and of the other, without the port; empty if the link is gone.
  [[nodiscard]] std::string local_host(replica::LinkId link) const;
  [[nodiscard]] std::string remote_host(replica::LinkId link) const;
  // Why the last attempt to reach that peer failed, as words for the operator.
  [[nodiscard]] std::string dial_trouble(std::uint64_t node) const;

  [[nodiscard]] HostAddresses known_addresses() const;

  // Time for backoff; called before the loop runs and when `deadline_us` has come.
  void advance(std::uint64_t now_us);
  [[nodiscard]] std::uint64_t deadline_us() const;
  // Runs the loop once, without waiting.
  void run();

  // Events in the order they happened; of one link: up, frames, down.
  [[nodiscard]] bool has_events() const {
    const std::lock_guard lock(lock_);
    return !events_.empty();
  }
  [[nodiscard]] PeerEvent take_event();

  // Writes every queued frame, one system call per link.
  void flush();
  // Something waits to be watched by the kernel: the loop must run once before anybody sleeps on it.
  [[nodiscard]] bool take_needs_run() {
    const std::lock_guard lock(lock_);
    return std::exchange(needs_run_, false);
  }

  // From any thread: writes each frame now, after what is queued on its link. Skips a link that is closed or in the
  // middle of a write. Returns false, and sends nothing, while the owner is inside this object.
  [[nodiscard]] bool try_send_keepalives(std::span<const replica::Keepalive> keepalives);

 private:
  struct Connection {
    std::unique_ptr<Link> link;
    Dialer* dialer = nullptr;  // nullptr: inbound
  };

  void accepted(UniqueStream socket);
  [[nodiscard]] bool drop_a_stranger();
  void connected(Dialer& dialer, UniqueStream socket);
  Link& add(UniqueStream socket, Dialer* dialer, std::unique_ptr<tls::Codec> tls);
  void down(Link& link, const std::string& reason);
  [[nodiscard]] const tls::Context* certificates() const { return encryption_ ? encryption_->context() : nullptr; }
  [[nodiscard]] bool only_encrypted() const { return encryption_ && encryption_->required(); }
  [[nodiscard]] std::string answer(bool speaks_tls, std::unique_ptr<tls::Codec>& tls);

  mutable SpinLock lock_;
  uv_loop_t* loop_;
  FrameReader::Bounds bounds_;
  std::uint64_t now_us_ = 0;
  bool needs_run_ = false;
  Link::Events link_events_;
  Dialer::Events dialer_events_;
  std::vector<char> scratch_bytes_;
  Link::Scratch scratch_;
  std::optional<PeerEncryption> encryption_;
  std::uint32_t handshakes_left_ = 0;  // with strangers, before `advance` comes again
  std::vector<std::unique_ptr<Listener>> listeners_;
  std::vector<std::unique_ptr<Dialer>> dialers_;
  std::map<replica::LinkId, Connection> connections_;
  std::size_t inbound_ = 0;
  std::uint64_t told_full_us_ = 0;  // when the log last had it that there are too many
  std::uint64_t next_link_ = 1;
  std::vector<replica::LinkId> dirty_;       // links with queued frames
  std::vector<std::unique_ptr<Link>> dead_;  // may be in the middle of their last callback
  std::deque<PeerEvent> events_;
};

}  // namespace redraft::net
