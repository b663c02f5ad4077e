#include "server/net/doorbell.h"

#include <sys/eventfd.h>

#include <utility>

namespace redraft::net {

Doorbell::Doorbell(uv_loop_t* loop, std::function<void()> rung)
    : fd_(eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC)), rung_(std::move(rung)) {
  ensure(fd_.valid(), "an eventfd can be created");
  poll_ = make_handle<uv_poll_t>(this, [&](uv_poll_t* poll) { return uv_poll_init(loop, poll, fd_.get()); });
  uv_poll_start(poll_.get(), UV_READABLE, [](uv_poll_t* poll, int, int) noexcept {
    auto* self = static_cast<Doorbell*>(poll->data);
    eventfd_t rings = 0;
    if (self != nullptr && eventfd_read(self->fd_.get(), &rings) == 0) self->rung_();
  });
}

Doorbell::~Doorbell() {
  uv_poll_stop(poll_.get());  // remove the file descriptor from the loop before closing it
  poll_.reset();
}

void Doorbell::ring() const {
  ensure(eventfd_write(fd_.get(), 1) == 0, "an eventfd can be written");
}

}  // namespace redraft::net
