#include "tests/sim/shards/proxy_sockets.h"

#include <algorithm>
#include <utility>

#include "server/multiplex/frames.h"

namespace redraft::sim::shards {
namespace {

constexpr std::uint64_t kSocketDelayMax_us = 400;
constexpr std::uint64_t kRetransmitAfter_us = 50'000;
constexpr std::size_t kSocketBuffer = std::size_t{32} << 10;

}  // namespace

class ProxySockets::Handle final : public multiplex::Socket {
 public:
  Handle(ProxySockets& sockets, std::uint64_t id) : sockets_(sockets), id_(id) {}
  ~Handle() override {
    if (Wire* const wire = find()) {
      wire->handle = nullptr;
      sockets_.transfer_later(id_, sockets_.random_.below(kSocketDelayMax_us));
    }
  }

  void read(bool) override {}
  void write(std::string& bytes) override {
    if (unsent() == 0) sockets_.send(id_, std::exchange(bytes, {}));
  }
  [[nodiscard]] std::size_t unsent() const override {
    const Wire* const wire = find();
    return wire == nullptr ? 0 : wire->outgoing.size() - std::min(wire->outgoing.size(), kSocketBuffer);
  }
  void finish() override {}  // only connections to older releases are half-closed
  void start_heartbeats() override { sockets_.send_heartbeat_later(id_); }
  void pause_heartbeats(bool paused) override {
    if (Wire* const wire = find()) wire->heartbeats_are_paused = paused;
  }

  using Socket::owner;

 private:
  [[nodiscard]] Wire* find() const {
    const auto found = sockets_.wires_.find(id_);
    return found == sockets_.wires_.end() ? nullptr : &found->second;
  }

  ProxySockets& sockets_;
  const std::uint64_t id_;
};

class ProxySockets::Connecting final : public proxy::Host::Attempt, private multiplex::ByteStream::Owner {
 public:
  Connecting(std::unique_ptr<multiplex::Socket> socket, proxy::Host::Connected connected)
      : socket_(std::move(socket)), connected_(std::move(connected)) {
    socket_->set_owner(*this);
  }

 private:
  void on_data(std::string_view) override {}
  void on_end(multiplex::End) override { std::exchange(connected_, {})(nullptr); }
  void on_written() override { std::exchange(connected_, {})(std::move(socket_)); }

  std::unique_ptr<multiplex::Socket> socket_;
  proxy::Host::Connected connected_;
};

std::unique_ptr<multiplex::Socket> ProxySockets::open(Node& node) {
  auto handle = std::make_unique<Handle>(*this, ++last_id_);
  wires_[last_id_] = {.node = &node, .handle = handle.get()};
  transfer_later(last_id_, random_.below(kSocketDelayMax_us));
  return handle;
}

std::unique_ptr<proxy::Host::Attempt> ProxySockets::connect(Node& node, proxy::Host::Connected connected) {
  return std::make_unique<Connecting>(open(node), std::move(connected));
}

void ProxySockets::stall(std::uint64_t duration_us) {
  for (auto& [id, wire] : wires_) {
    if (wire.node != own_) wire.stalled_until_us = schedule_.now_us() + duration_us;
  }
}

void ProxySockets::reset(std::uint64_t delay_us) {
  if (!runs_()) return;
  for (auto& [id, wire] : wires_) {
    if (wire.node == own_ || wire.handle == nullptr || wire.number == 0) continue;
    if (random_.chance(1, 2)) wire.outgoing.resize(random_.below(wire.outgoing.size() + 1));
    wire.stalled_until_us = schedule_.now_us() + delay_us;
    wire.was_reset = true;
    transfer_later(id, 0);
    std::exchange(wire.handle, nullptr)->owner().on_end(multiplex::End::kClosed);
  }
  end_turn_();
}

void ProxySockets::cross_zones(std::uint64_t id, Direction direction, std::size_t size,
                               std::function<void(Wire&)> arrive) {
  Wire& wire = wires_.at(id);
  std::uint64_t delay_us = zone_of(*wire.node) == zone_ ? 0 : zone_delay_us_;
  if (const auto found = faults.find(wire.node); found != faults.end()) {
    const PathFault& fault = found->second;
    delay_us += fault.delay_us + (random_.chance(fault.loss_percent, 100) ? Network::kRetransmit_us : 0);
    wire.has_oversize = wire.has_oversize || size > fault.size_max;
  }
  std::uint64_t& arrival_us = wire.last_arrival_us[direction];
  if (delay_us == 0 && (arrival_us == 0 || arrival_us < schedule_.now_us())) return arrive(wire);
  arrival_us = std::max(arrival_us, schedule_.now_us() + delay_us);
  schedule_.at(arrival_us, [this, id, arrive = std::move(arrive)] {
    if (wires_.contains(id) && !wires_.at(id).was_reset) arrive(wires_.at(id));
  });
}

void ProxySockets::send(std::uint64_t id, std::string_view bytes) {
  if (bytes.empty() || !wires_.contains(id) || wires_.at(id).handle == nullptr) return;
  ++wires_.at(id).crossing;
  cross_zones(id, kToNode, bytes.size(), [this, id, sent = std::string(bytes)](Wire& wire) {
    --wire.crossing;
    wire.outgoing += sent;
    transfer_later(id, random_.below(kSocketDelayMax_us));
  });
}

void ProxySockets::send_heartbeat_later(std::uint64_t id) {
  schedule_.after(multiplex::Socket::kHeartbeatInterval_ms * 1000, [this, id] {
    if (runs_() && wires_.contains(id) && !wires_.at(id).heartbeats_are_paused) send(id, multiplex::kHeartbeat);
    if (wires_.contains(id)) send_heartbeat_later(id);
  });
}

void ProxySockets::on_bytes(std::uint64_t token, std::string_view bytes) {
  if (!wires_.contains(token)) return;
  cross_zones(token, kToProxy, bytes.size(), [this, token, received = std::string(bytes)](Wire& wire) {
    wire.incoming += received;
    transfer_later(token, 0);
  });
}

void ProxySockets::on_closed(std::uint64_t token) {
  if (!wires_.contains(token)) return;
  cross_zones(token, kToProxy, 0, [this, token](Wire& wire) {
    wire.ended = true;
    transfer_later(token, 0);
  });
}

void ProxySockets::transfer_later(std::uint64_t id, std::uint64_t delay_us) {
  if (!std::exchange(wires_.at(id).scheduled, true)) schedule_.after(delay_us, [this, id] { transfer(id); });
}

void ProxySockets::transfer(std::uint64_t id) {
  const bool runs = runs_();
  Wire& wire = wires_.at(id);
  Node& node = *wire.node;
  wire.scheduled = false;
  const bool is_cut = own_ != nullptr && !ignores_cuts &&
                      (network_.is_cut(own_->id(), node.id()) || network_.is_cut(node.id(), own_->id()));
  const bool is_held = is_cut || unreachable.contains(&node) || (wire.has_oversize && faults.contains(&node)) ||
                       schedule_.now_us() < wire.stalled_until_us;
  if (wire.handle == nullptr && (wire.number == 0 || !is_held)) {
    if (!wire.outgoing.empty()) {
      node.client_sends(wire.number, std::exchange(wire.outgoing, {}));
      return transfer_later(id, random_.below(kRetransmitAfter_us / 10));
    }
    if (wire.crossing != 0 && !wire.was_reset) return transfer_later(id, std::max(zone_delay_us_, kSocketDelayMax_us));
    if (wire.number != 0) node.client_closes(wire.number);
    wires_.erase(id);
    return;
  }
  if (is_held || !runs) return transfer_later(id, random_.between(kRetransmitAfter_us / 10, kRetransmitAfter_us));
  if (wire.number == 0) {
    wire.number = &node == own_ ? node.proxy_connects(*this, id) : node.client_connects(*this, id);
    wire.ended = wire.number == 0;
  }
  deliver(wire);
  end_turn_();
}

// Any callback may close the socket. The input often arrives in two parts.
void ProxySockets::deliver(Wire& wire) {
  if (!wire.outgoing.empty()) wire.node->client_sends(wire.number, std::exchange(wire.outgoing, {}));
  if (wire.number != 0) wire.handle->owner().on_written();
  const std::string input = std::exchange(wire.incoming, {});
  const std::size_t cut = random_.chance(1, 4) ? random_.below(input.size() + 1) : 0;
  for (const std::string& part : {input.substr(0, cut), input.substr(cut)}) {
    if (!part.empty() && wire.handle != nullptr) wire.handle->owner().on_data(part);
  }
  if (wire.ended && wire.handle != nullptr) wire.handle->owner().on_end(multiplex::End::kFinished);
}

}  // namespace redraft::sim::shards
