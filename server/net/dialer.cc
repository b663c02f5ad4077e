#include "server/net/dialer.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <cstring>
#include <limits>
#include <utility>

namespace redraft::net {
namespace {

constexpr std::uint64_t kNever = std::numeric_limits<std::uint64_t>::max();
constexpr std::uint64_t kFirstRetryMax_us = 10'000;

}  // namespace

Dialer::Dialer(uv_loop_t* loop, replica::PeerAddress address, replica::Lane lane, std::uint64_t now_us,
               const Events& events)
    : loop_(loop), address_(std::move(address)), lane_(lane), events_(events), now_us_(now_us), deadline_us_(now_us) {}

bool Dialer::advance(std::uint64_t now_us) {
  now_us_ = now_us;
  if (now_us < deadline_us_) return false;
  switch (state_) {
    case State::kWaiting:
      start();
      break;
    case State::kLookingUp:
      if (addresses_.empty()) {
        trouble_ = "the DNS lookup of its host name is taking too long; check the name server";
        fail(UV_EAI_AGAIN);
      } else {
        connect();
      }
      break;
    case State::kConnecting:
      deadline_us_ = now_us_ + kConnectMax_us;
      if (!attempt_->skip()) fail(UV_ETIMEDOUT);
      break;
    case State::kConnected:
      break;
  }
  return true;
}

void Dialer::start() {
  if (const auto address = numeric_address(address_.host, address_.peer_port)) {
    addresses_ = {*address};
    connect();
    return;
  }
  if (!lookup_) {
    lookup_.emplace(loop_, address_.host, address_.peer_port,
                    [this](Addresses found, const std::string& error) { looked_up(std::move(found), error); });
  }
  state_ = State::kLookingUp;
  deadline_us_ = now_us_ + (addresses_.empty() ? kLookupMax_us : kLookupAgainMax_us);
}

// What the name led to before is better than nothing: handshakes tell whether the peer is still there.
void Dialer::looked_up(Addresses found, const std::string& error) {
  lookup_.reset();
  if (!found.empty()) addresses_ = std::move(found);
  if (state_ != State::kLookingUp) return;
  if (addresses_.empty()) {
    trouble_ = fmt::format("cannot resolve its host name: {}", error);
    fail(UV_EAI_NONAME);
    return;
  }
  connect();
  events_.watch();
}

void Dialer::connect() {
  last_.put_in_order(addresses_);
  deadline_us_ = now_us_ + kConnectMax_us;
  state_ = State::kConnecting;
  attempt_.emplace(loop_, [this](int status, UniqueStream socket) { finished(status, std::move(socket)); });
  if (const int result = attempt_->start(addresses_); result != 0) fail(result);
}

void Dialer::finished(int status, UniqueStream socket) {
  if (status != 0) {
    fail(status);
    return;
  }
  last_ = {attempt_->address(), false};
  attempt_.reset();
  state_ = State::kConnected;
  deadline_us_ = kNever;
  connected_us_ = now_us_;
  trouble_.clear();
  events_.connected(*this, std::move(socket));
}

void Dialer::fail(int status) {
  const bool refused = status == UV_ECONNREFUSED;
  if (attempt_) trouble_ = uv_strerror(status);
  attempt_.reset();
  wait(backoff_us_);
  backoff_us_ = std::min(backoff_us_ * 2, kBackoffMax_us);
  events_.failed(*this, refused);
}

void Dialer::disconnected(std::uint64_t now_us) {
  now_us_ = now_us;
  last_.was_good = now_us - connected_us_ >= kStableAfter_us;
  if (last_.was_good) {
    backoff_us_ = kBackoffMin_us;
    wait(kFirstRetryMax_us);
    return;
  }
  wait(backoff_us_);
  backoff_us_ = std::min(backoff_us_ * 2, kBackoffMax_us);
}

void Dialer::wait(std::uint64_t longest_us) {
  std::array<char, sizeof(std::uint64_t)> bytes{};
  events_.random_bytes(bytes);
  std::uint64_t random = 0;
  std::memcpy(&random, bytes.data(), bytes.size());
  state_ = State::kWaiting;
  deadline_us_ = now_us_ + longest_us / 2 + random % (longest_us / 2);
}

}  // namespace redraft::net
