#include "server/proxy/link/dial.h"

#include <utility>

namespace redraft::proxy {

void Dial::start(const std::string& address) {
  finish();
  address_ = address;
  link_ = &links_.to(shard_, address_);
  place_ = link_->join(*this);
}

void Dial::hurry() {
  if (place_ && link_->is_ready() && !is_idle()) proceed();
}

void Dial::finish() {
  attempt_.reset();
  if (link_ == nullptr) return;
  place_ ? link_->leave(*place_) : link_->end_idle_handshake();
  place_.reset();
  link_ = nullptr;
}

void Dial::proceed() {
  Link& link = *link_;
  finish();
  if (!link.is_ready()) return owner_.on_failure(link.failure());
  if (is_idle()) {
    link_ = &link;
    link.begin_idle_handshake();
  }
  if (link.state() == Link::State::kOpen) return owner_.on_connected(link.open_stream(), std::nullopt);
  auto attempt = links_.host().connect(address_, [this](auto socket) { connected_directly(std::move(socket)); });
  if (!attempt.ok()) return finish();
  attempt_ = std::move(attempt).value();
}

void Dial::connected_directly(std::unique_ptr<multiplex::Socket> socket) {
  attempt_.reset();
  std::optional<LinkProof> proof = links_.credentials().proof_for(shard_);
  if (socket == nullptr || !proof) return finish();
  owner_.on_connected(std::move(socket), std::move(proof));
}

}  // namespace redraft::proxy
