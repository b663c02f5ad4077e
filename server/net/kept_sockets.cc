#include "server/net/kept_sockets.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace redraft::net {

namespace {

constexpr std::size_t kMax = 64;

}  // namespace

void KeptSockets::keep(std::string name, std::unique_ptr<PolledSocket> socket) {
  if (kept_.size() == kMax) kept_.pop_front();
  Kept& kept = kept_.emplace_back();
  kept.owner = this;
  kept.name = std::move(name);
  kept.socket = std::move(socket);
  kept.socket->set_owner(kept);
  kept.socket->read(true);
  kept.timer = make_handle<uv_timer_t>(&kept, [this](uv_timer_t* timer) { return uv_timer_init(loop_, timer); });
  kept.drop_after(idle_ms_);
}

std::unique_ptr<PolledSocket> KeptSockets::take(const std::string& name) {
  const auto newest = std::find_if(kept_.rbegin(), kept_.rend(), [&](const Kept& kept) { return kept.name == name; });
  if (newest == kept_.rend()) return {};
  std::unique_ptr<PolledSocket> taken = std::move(newest->socket);
  kept_.erase(std::prev(newest.base()));
  return taken;
}

// A socket must not be destroyed in its own callback.
void KeptSockets::Kept::give_up() {
  name.clear();
  drop_after(0);
}

void KeptSockets::Kept::drop_after(std::uint64_t delay_ms) {
  uv_timer_start(
      timer.get(),
      [](uv_timer_t* expired) {
        const auto* const self = static_cast<Kept*>(expired->data);
        if (self != nullptr) self->owner->kept_.remove_if([self](const Kept& kept) { return &kept == self; });
      },
      delay_ms, 0);
}

}  // namespace redraft::net
