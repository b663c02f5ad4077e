#include "server/proxy/link/dial.h"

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
  owner_.on_connected(link.open_stream());
}

}  // namespace redraft::proxy
