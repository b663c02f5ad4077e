#include "tests/sim/shards/proxy_sockets.h"

#include <utility>

namespace redraft::sim::shards {
namespace {

constexpr std::uint64_t kSocketDelayMax_us = 400;
constexpr std::uint64_t kRetransmitAfter_us = 50'000;

}  // namespace

std::uint64_t ProxySockets::open(Node& node, Owner& owner) {
  sockets_[++last_id_] = {.node = &node, .owner = &owner};
  transfer_later(last_id_, random_.below(kSocketDelayMax_us));
  return last_id_;
}

void ProxySockets::write(std::uint64_t id, std::string_view bytes) {
  if (bytes.empty()) return;
  sockets_.at(id).outgoing += bytes;
  transfer_later(id, random_.below(kSocketDelayMax_us));
}

void ProxySockets::close(std::uint64_t id) {
  sockets_.at(id).owner = nullptr;
  transfer_later(id, random_.below(kSocketDelayMax_us));
}

void ProxySockets::on_bytes(std::uint64_t token, std::string_view bytes) {
  if (!sockets_.contains(token)) return;
  sockets_.at(token).incoming += bytes;
  transfer_later(token, 0);
}

void ProxySockets::on_closed(std::uint64_t token) {
  if (!sockets_.contains(token)) return;
  sockets_.at(token).ended = true;
  transfer_later(token, 0);
}

void ProxySockets::transfer_later(std::uint64_t id, std::uint64_t delay_us) {
  if (!std::exchange(sockets_.at(id).scheduled, true)) schedule_.after(delay_us, [this, id] { transfer(id); });
}

void ProxySockets::transfer(std::uint64_t id) {
  Socket& socket = sockets_.at(id);
  Node& node = *socket.node;
  socket.scheduled = false;
  const bool is_cut = !ignores_cuts && (network_.is_cut(own_.id(), node.id()) || network_.is_cut(node.id(), own_.id()));
  if (socket.owner == nullptr && (socket.number == 0 || !is_cut)) {
    if (!socket.outgoing.empty()) node.client_sends(socket.number, std::move(socket.outgoing));
    // The node reads the bytes before it sees the end.
    if (socket.number != 0) node.client_closes(socket.number);
    sockets_.erase(id);
    return;
  }
  if (is_cut) return transfer_later(id, kRetransmitAfter_us);
  if (socket.number == 0) {
    socket.number = &node == &own_ ? node.proxy_connects(*this, id) : node.client_connects(*this, id);
    if (socket.number == 0) return socket.owner->on_end();
    socket.owner->on_connected();
  }
  if (!socket.outgoing.empty()) node.client_sends(socket.number, std::exchange(socket.outgoing, {}));
  if (!socket.incoming.empty()) socket.owner->on_data(std::exchange(socket.incoming, {}));
  if (socket.ended && socket.owner != nullptr) socket.owner->on_end();
}

}  // namespace redraft::sim::shards
