#include "server/multiplex/accepted_links.h"

#include <algorithm>
#include <utility>

#include "base/planted.h"

namespace redraft::multiplex {

// This node may not have noticed that the earlier link is broken. Its streams must be gone before their clients return.
void AcceptedLinks::add(Proxy proxy, std::unique_ptr<Socket> socket, std::string input, Multiplexer::Accept accept) {
  for (Link& link : links_) {
    const bool is_replaced = link.proxy.link_name == proxy.link_name;
    if (is_replaced && !planted::is(planted::Bug::kRequestAfterSessionEnd)) link.streams->end(End::kLinkBroken);
  }
  auto streams = std::make_unique<Multiplexer>(std::move(socket), std::move(input), std::move(accept));
  if (!proxy.is_own) streams->socket().start_heartbeats();
  links_.push_back({std::move(proxy), std::move(streams)});
}

void AcceptedLinks::deliver() {
  for (Link& link : links_) link.streams->deliver();
}

// All sockets read into one buffer, so the frames that are still in it go first.
void AcceptedLinks::read_now() {
  deliver();
  for (Link& link : links_) link.streams->socket().read_now();
}

void AcceptedLinks::flush() {
  for (Link& link : links_) link.streams->flush();
}

bool AcceptedLinks::has_work() const {
  return std::ranges::any_of(links_, [](const Link& link) { return link.streams->has_work(); });
}

bool AcceptedLinks::all_written() const {
  return std::ranges::all_of(links_, [](const Link& link) { return link.streams->all_written(); });
}

std::vector<std::string> AcceptedLinks::end_unproven() {
  std::vector<std::string> addresses;
  for (Link& link : links_) {
    if (link.streams->ended() || !link.proxy.is_proven || link.proxy.is_proven()) continue;
    link.streams->end(End::kLinkBroken);
    addresses.push_back(link.proxy.address);
  }
  return addresses;
}

std::vector<AcceptedLinks::Loss> AcceptedLinks::sweep(std::uint64_t now_ms, std::uint64_t timeout_ms) {
  std::vector<Loss> losses;
  for (Link& link : links_) {
    if (!link.proxy.is_own && !planted::is(planted::Bug::kSilentProxyKeepsSessions)) {
      link.streams->check_silence(now_ms, timeout_ms);
    }
    const std::optional<End> end = link.streams->ended();
    if (end && link.had_streams) losses.push_back({link.proxy.address, *end});
    link.had_streams = link.streams->stream_count() > 0;
  }
  std::erase_if(links_, [](const Link& link) { return link.streams->ended().has_value(); });
  return losses;
}

}  // namespace redraft::multiplex
