#include "server/proxy/relay/relay.h"

#include <utility>

namespace redraft::proxy {
namespace {

constexpr std::uint64_t kRelayConnectMax_ms = 900;

}  // namespace

Relay::Relay(Host& host, std::unique_ptr<multiplex::Socket> proxy, const std::string& address, std::string first_bytes)
    : host_(host) {
  proxy_.input = std::move(first_bytes);
  proxy_.adopt(std::move(proxy));
  auto attempt = host_.connect(address, [this](auto socket) { leader_.adopt(std::move(socket)); });
  if (attempt.ok()) attempt_ = std::move(attempt).value();
  leader_.has_ended = attempt_ == nullptr;
}

bool Relay::step() {
  if (leader_.socket == nullptr) return !leader_.has_ended && !is_late();
  if (!proxy_.has_spoken) awaited_since_ms_ = host_.now_ms();
  return proxy_.forward_to(leader_) && leader_.forward_to(proxy_);
}

bool Relay::is_leader_unreachable() const {
  const bool has_refused = leader_.socket == nullptr && leader_.has_ended;
  return attempt_ != nullptr && !leader_.has_spoken && (has_refused || is_late());
}

bool Relay::is_late() const {
  return host_.now_ms() >= awaited_since_ms_ + kRelayConnectMax_ms;
}

void Relay::Side::adopt(std::unique_ptr<multiplex::Socket> connected) {
  socket = std::move(connected);
  has_ended = socket == nullptr;
  if (socket != nullptr) socket->set_owner(*this);
}

// A side is read only while the other one accepts its bytes.
bool Relay::Side::forward_to(Side& other) {
  other.socket->write(input);
  socket->read(!has_ended && input.empty());
  return !has_ended || (!other.has_ended && (!input.empty() || other.socket->unsent() > 0));
}

}  // namespace redraft::proxy
