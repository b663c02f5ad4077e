#include "server/net/name_lookup.h"

#include <netdb.h>
#include <netinet/in.h>

#include <algorithm>
#include <cstring>
#include <mutex>
#include <system_error>
#include <thread>
#include <utility>

namespace redraft::net {
namespace {

// A name with more addresses is a misconfiguration, and trying them all would take too long.
constexpr std::size_t kAddressesMax = 16;

std::string look_up(const std::string& host, std::uint16_t port, Addresses& found) {
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* list = nullptr;
  const int failed = getaddrinfo(host.c_str(), std::to_string(port).c_str(), &hints, &list);
  if (failed != 0) return failed == EAI_SYSTEM ? std::strerror(errno) : gai_strerror(failed);
  for (const addrinfo* one = list; one != nullptr && found.size() < kAddressesMax; one = one->ai_next) {
    if (one->ai_addrlen <= sizeof(sockaddr_storage)) std::memcpy(&found.emplace_back(), one->ai_addr, one->ai_addrlen);
  }
  freeaddrinfo(list);
  return found.empty() ? "the name has no address" : std::string();
}

}  // namespace

std::optional<sockaddr_storage> numeric_address(const std::string& host, std::uint16_t port) {
  sockaddr_storage address{};
  if (uv_ip4_addr(host.c_str(), port, reinterpret_cast<sockaddr_in*>(&address)) == 0 ||
      uv_ip6_addr(host.c_str(), port, reinterpret_cast<sockaddr_in6*>(&address)) == 0) {
    return address;
  }
  return std::nullopt;
}

struct NameLookup::Shared {
  std::mutex mutex;
  uv_async_t* signal = nullptr;  // null once the NameLookup is destroyed
  Addresses found;
  std::string error;
};

NameLookup::NameLookup(uv_loop_t* loop, const std::string& host, std::uint16_t port, Done done)
    : done_(std::move(done)), shared_(std::make_shared<Shared>()) {
  signal_ = make_handle<uv_async_t>(this, [&](uv_async_t* signal) {
    return uv_async_init(loop, signal, [](uv_async_t* sent) {
      if (auto* self = static_cast<NameLookup*>(sent->data)) self->finish();
    });
  });
  shared_->signal = signal_.get();
  const auto run = [shared = shared_, host, port] {
    Addresses found;
    std::string error = look_up(host, port, found);
    const std::lock_guard lock(shared->mutex);
    shared->found = std::move(found);
    shared->error = std::move(error);
    if (shared->signal != nullptr) uv_async_send(shared->signal);
  };
  try {
    std::thread(run).detach();  // never joined: getaddrinfo cannot be interrupted
  } catch (const std::system_error& error) {
    shared_->error = error.what();
    uv_async_send(signal_.get());
  }
}

NameLookup::~NameLookup() {
  const std::lock_guard lock(shared_->mutex);
  shared_->signal = nullptr;
}

void NameLookup::finish() {
  const std::shared_ptr<Shared> shared = shared_;
  Addresses found;
  std::string error;
  {
    const std::lock_guard lock(shared->mutex);
    found = std::move(shared->found);
    error = std::move(shared->error);
  }
  const Done done = std::move(done_);
  done(std::move(found), error);  // may destroy `this`
}

void LastAddress::put_in_order(Addresses& addresses) const {
  const auto is_last = [this](const sockaddr_storage& one) {
    return address && std::memcmp(&one, &*address, sizeof(one)) == 0;
  };
  const auto last = std::ranges::find_if(addresses, is_last);
  if (last != addresses.end()) std::rotate(addresses.begin(), was_good ? last : last + 1, addresses.end());
}

}  // namespace redraft::net
