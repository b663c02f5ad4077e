#include "server/net/peer_network.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <algorithm>
#include <limits>
#include <utility>

#include "server/net/say.h"

namespace redraft::net {
namespace {

constexpr std::uint32_t kKeepalive_s = 5;
// A peer whose machine is gone acknowledges nothing; without this a link with unsent bytes would look alive for a
// quarter of an hour (tcp(7), TCP_USER_TIMEOUT). And once a partition heals, a link that lived through it stays silent
// for as long again, since TCP doubles its pauses; a new one speaks at once.
constexpr unsigned kUnacknowledgedMax_ms = 2'000;
constexpr std::uint64_t kTellFull_us = 60'000'000;
// One takes a millisecond or more, and heartbeats come by the same loop.
constexpr std::uint32_t kHandshakesMax = 8;

}  // namespace

PeerNetwork::PeerNetwork(uv_loop_t* loop, const FrameReader::Bounds& bounds,
                         std::function<void(std::span<char>)> random_bytes)
    : loop_(loop),
      bounds_(bounds),
      scratch_bytes_(2 * kScratchBytes),
      scratch_{.plain = std::span(scratch_bytes_).first(kScratchBytes),
               .sealed = std::span(scratch_bytes_).last(kScratchBytes)} {
  link_events_.frame = [this](Link& link, SharedBytes frame) {
    events_.emplace_back(LinkInput{link.id(), std::move(frame)});
  };
  link_events_.writable = [this](Link& link) { dirty_.push_back(link.id()); };
  link_events_.answer = [this](bool speaks_tls, std::unique_ptr<tls::Codec>& tls) { return answer(speaks_tls, tls); };
  link_events_.down = [this](Link& link, const std::string& reason) { down(link, reason); };
  dialer_events_.connected = [this](Dialer& dialer, UniqueStream socket) { connected(dialer, std::move(socket)); };
  dialer_events_.failed = [this](Dialer& dialer, bool refused) {
    events_.emplace_back(DialFailed{dialer.address().node, dialer.lane(), refused});
  };
  dialer_events_.random_bytes = std::move(random_bytes);
  dialer_events_.watch = [this] { needs_run_ = true; };
}

Status PeerNetwork::listen(const ListenAddress& address, std::uint32_t backlog) {
  const std::lock_guard lock(lock_);
  auto listener = Listener::tcp(loop_, address, backlog, [this](UniqueStream socket) { accepted(std::move(socket)); });
  if (!listener.ok()) return listener.error();
  listeners_.push_back(std::move(listener).value());
  needs_run_ = true;
  return Done{};
}

void PeerNetwork::set_peers(std::span<const replica::PeerAddress> peers) {
  const std::lock_guard lock(lock_);
  std::vector<std::unique_ptr<Dialer>> kept;
  for (const replica::PeerAddress& peer : peers) {
    for (const replica::Lane lane : {replica::Lane::kControl, replica::Lane::kBulk}) {
      const auto same = std::ranges::find_if(dialers_, [&](const std::unique_ptr<Dialer>& dialer) {
        return dialer != nullptr && dialer->address() == peer && dialer->lane() == lane;
      });
      kept.push_back(same != dialers_.end() ? std::move(*same)
                                            : std::make_unique<Dialer>(loop_, peer, lane, now_us_, dialer_events_));
    }
  }
  std::vector<replica::LinkId> dropped;
  for (const auto& entry : connections_) {
    const Dialer* dialer = entry.second.dialer;
    const bool gone = dialer != nullptr && std::ranges::none_of(kept, [&](const std::unique_ptr<Dialer>& other) {
                        return other.get() == dialer;
                      });
    if (gone) dropped.push_back(entry.first);
  }
  for (const replica::LinkId id : dropped) {
    Connection& connection = connections_.at(id);
    connection.dialer = nullptr;
    ++inbound_;  // nobody's but ours, until `down` counts it out
    down(*connection.link, "the peer is no longer a member");
  }
  dialers_ = std::move(kept);
}

// Who dialled us first and has said nothing so far: a peer greets at once.
bool PeerNetwork::drop_a_stranger() {
  const auto silent = std::ranges::find_if(
      connections_, [](const auto& one) { return one.second.dialer == nullptr && !one.second.link->heard(); });
  if (silent == connections_.end()) return false;
  down(*silent->second.link, "it sent no handshake, and the peer port has too many connections");
  return true;
}

void PeerNetwork::accepted(UniqueStream socket) {
  if (inbound_ >= kInboundMax) {
    if (told_full_us_ == 0 || now_us_ >= told_full_us_ + kTellFull_us) {
      say::warning("Too many connections on the peer port ({}): closing those that sent no handshake", inbound_);
      told_full_us_ = now_us_;
    }
    if (!drop_a_stranger()) return;
  }
  ++inbound_;
  const Link& link = add(std::move(socket), nullptr, nullptr);
  events_.emplace_back(LinkUp{link.id(), 0, replica::Lane::kControl});
}

std::string PeerNetwork::answer(bool speaks_tls, std::unique_ptr<tls::Codec>& tls) {
  if (!speaks_tls) return only_encrypted() ? "the peer does not use TLS, which tls-cluster requires" : "";
  if (certificates() == nullptr) return "the peer uses TLS, but this node has no certificates";
  if (handshakes_left_ == 0) return "too many TLS handshakes at once; the peer will reconnect";
  --handshakes_left_;
  tls = std::make_unique<tls::Codec>(certificates()->accept(tls::Port::kPeer, tls::ClientAuth::kRequired));
  return {};
}

void PeerNetwork::connected(Dialer& dialer, UniqueStream socket) {
  std::unique_ptr<tls::Codec> tls;
  if (certificates() != nullptr && (only_encrypted() || dialer.tries_tls)) {
    tls = std::make_unique<tls::Codec>(certificates()->connect(dialer.address().host));
  }
  Link& link = add(std::move(socket), &dialer, std::move(tls));
  events_.emplace_back(LinkUp{link.id(), dialer.address().node, dialer.lane()});
  link.flush();  // starts the TLS handshake
}

Link& PeerNetwork::add(UniqueStream socket, Dialer* dialer, std::unique_ptr<tls::Codec> tls) {
  uv_os_fd_t fd = -1;
  if (uv_fileno(&socket->handle, &fd) == 0) {
    tune_tcp(fd, kKeepalive_s);
    static_cast<void>(
        setsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &kUnacknowledgedMax_ms, sizeof(kUnacknowledgedMax_ms)));
  }
  const replica::LinkId id{next_link_++};
  auto link =
      std::make_unique<Link>(id, std::move(socket), scratch_, bounds_, link_events_, dialer != nullptr, std::move(tls));
  needs_run_ = true;
  return *connections_.emplace(id, Connection{std::move(link), dialer}).first->second.link;
}

void PeerNetwork::down(Link& link, const std::string& reason) {
  const auto found = connections_.find(link.id());
  ensure(found != connections_.end(), "a link goes down once");
  Dialer* dialer = found->second.dialer;
  const bool unheard = dialer != nullptr && !link.heard();
  if (dialer != nullptr) {
    say::verbose("Link to node {} ({}:{}) is down: {}", dialer->address().node, dialer->address().host,
                 dialer->address().peer_port, reason);
    dialer->disconnected(now_us_);
    if (unheard) dialer->tries_tls = !link.encrypted();
  } else {
    say::verbose("Inbound peer link {} is down: {}", link.id().value, reason);
    --inbound_;
  }
  link.close();
  dead_.push_back(std::move(found->second.link));
  connections_.erase(found);
  events_.emplace_back(LinkDown{link.id(), link.garbled()});
  if (!unheard || !link.encrypted() || !reason.starts_with("TLS")) return;
  dialer->note_trouble(reason);
  events_.emplace_back(DialFailed{dialer->address().node, dialer->lane(), false});
}

void PeerNetwork::drop_plain_links() {
  const std::lock_guard lock(lock_);
  std::vector<Link*> plain;
  for (const auto& [id, connection] : connections_) {
    if (!connection.link->encrypted()) plain.push_back(connection.link.get());
  }
  for (Link* link : plain) down(*link, "the link is not encrypted, and tls-cluster now requires TLS");
}

void PeerNetwork::drop_untrusted_links(const tls::Context& context) {
  const std::lock_guard lock(lock_);
  std::vector<Link*> untrusted;
  for (const auto& [id, connection] : connections_) {
    if (!connection.link->is_trusted_by(context)) untrusted.push_back(connection.link.get());
  }
  for (Link* link : untrusted) down(*link, "the CA of the peer's certificate was removed");
}

bool PeerNetwork::send(replica::LinkId id, replica::Frame frame) {
  const std::lock_guard lock(lock_);
  const auto found = connections_.find(id);
  if (found == connections_.end()) return false;
  Link& link = *found->second.link;
  if (!link.has_queued()) dirty_.push_back(id);
  link.queue(std::move(frame));
  return true;
}

std::size_t PeerNetwork::unsent_bytes(replica::LinkId id) const {
  const std::lock_guard lock(lock_);
  const auto found = connections_.find(id);
  return found == connections_.end() ? 0 : found->second.link->unsent_bytes();
}

replica::LinkCounters PeerNetwork::counters(replica::LinkId id) const {
  const std::lock_guard lock(lock_);
  const auto found = connections_.find(id);
  return found == connections_.end() ? replica::LinkCounters{} : found->second.link->counters();
}

void PeerNetwork::close_link(replica::LinkId id) {
  const std::lock_guard lock(lock_);
  const auto found = connections_.find(id);
  if (found == connections_.end()) return;
  found->second.link->flush();  // a refusal of the handshake may be the last frame
  std::erase_if(events_, [id](const PeerEvent& event) {
    const auto* input = std::get_if<LinkInput>(&event);
    return input != nullptr && input->link == id;
  });
  const auto still = connections_.find(id);
  if (still != connections_.end()) down(*still->second.link, "closed by this node");
  std::erase_if(events_, [id](const PeerEvent& event) {
    const auto* gone = std::get_if<LinkDown>(&event);
    return gone != nullptr && gone->link == id;
  });
}

std::string PeerNetwork::local_host(replica::LinkId id) const {
  const std::lock_guard lock(lock_);
  const auto found = connections_.find(id);
  return found == connections_.end() ? std::string() : found->second.link->local_host();
}

std::string PeerNetwork::remote_host(replica::LinkId id) const {
  const std::lock_guard lock(lock_);
  const auto found = connections_.find(id);
  return found == connections_.end() ? std::string() : found->second.link->remote_host();
}

HostAddresses PeerNetwork::known_addresses() const {
  const std::lock_guard lock(lock_);
  HostAddresses known;
  for (const std::unique_ptr<Dialer>& dialer : dialers_) {
    if (dialer->last_connected()) known.emplace(dialer->address().host, *dialer->last_connected());
  }
  return known;
}

std::string PeerNetwork::dial_trouble(std::uint64_t node) const {
  const std::lock_guard lock(lock_);
  const auto found = std::ranges::find_if(dialers_, [node](const std::unique_ptr<Dialer>& dialer) {
    return dialer->address().node == node && dialer->lane() == replica::Lane::kControl;
  });
  return found == dialers_.end() ? std::string() : (*found)->trouble();
}

void PeerNetwork::advance(std::uint64_t now_us) {
  const std::lock_guard lock(lock_);
  now_us_ = now_us;
  handshakes_left_ = kHandshakesMax;
  dead_.clear();
  for (const std::unique_ptr<Dialer>& dialer : dialers_) {
    if (dialer->deadline_us() <= now_us && dialer->advance(now_us)) needs_run_ = true;
  }
}

std::uint64_t PeerNetwork::deadline_us() const {
  const std::lock_guard lock(lock_);
  std::uint64_t earliest = std::numeric_limits<std::uint64_t>::max();
  for (const std::unique_ptr<Dialer>& dialer : dialers_) earliest = std::min(earliest, dialer->deadline_us());
  return earliest;
}

void PeerNetwork::run() {
  const std::lock_guard lock(lock_);
  uv_run(loop_, UV_RUN_NOWAIT);
}

PeerEvent PeerNetwork::take_event() {
  const std::lock_guard lock(lock_);
  PeerEvent event = std::move(events_.front());
  events_.pop_front();
  return event;
}

void PeerNetwork::flush() {
  const std::lock_guard lock(lock_);
  // A failing link adds nothing here, and `writable` is only called while the loop runs.
  for (const replica::LinkId id : dirty_) {
    const auto found = connections_.find(id);
    if (found != connections_.end() && found->second.link->flush()) needs_run_ = true;
  }
  dirty_.clear();
}

bool PeerNetwork::try_send_keepalives(std::span<const replica::Keepalive> keepalives) {
  const std::unique_lock lock(lock_, std::try_to_lock);
  if (!lock.owns_lock()) return false;
  for (const replica::Keepalive& keepalive : keepalives) {
    const auto found = connections_.find(keepalive.link);
    if (found == connections_.end() || found->second.link->is_writing()) continue;
    Link& link = *found->second.link;
    link.queue({.header = keepalive.header, .payloads = {}});
    if (link.flush()) needs_run_ = true;
  }
  return true;
}

}  // namespace redraft::net
