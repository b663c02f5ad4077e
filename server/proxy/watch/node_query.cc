#include "server/proxy/watch/node_query.h"

#include <algorithm>

#include "resp/reply_reader.h"

namespace redraft::proxy {
namespace {

constexpr std::uint64_t kOverdueAfter_ms = 2000;
constexpr std::uint64_t kQueryOpeningEvery_ms = 300;
constexpr std::uint64_t kReportEvery_ms = 500;
// The first questions of a connection follow each other at once, because one may misjudge the node's distance.
constexpr std::uint64_t kFirstQuestions = 4;
constexpr std::size_t kViewBytesMax = std::size_t{4} << 20;

}  // namespace

std::set<std::string> addresses_in(std::string_view list) {
  std::set<std::string> addresses;
  for (const std::string_view address : protocol::split_words(list)) {
    if (!address.empty()) addresses.emplace(address);
  }
  return addresses;
}

void NodeQuery::ask(std::uint64_t interval_s) {
  interval_s_ = interval_s;
  Host& host = links_.host();
  // The node decides when it accepts a connection whether to report plain ports or TLS ports.
  const std::uint64_t tls_version = host.settings().tls_version;
  if (std::exchange(tls_version_, tls_version) != tls_version) disconnect({});
  if (socket_ == nullptr && address_.empty()) adopt(host.connect_to_own_node());
  if (socket_ == nullptr && !address_.empty() && !opening_ && host.now_ms() >= next_opening_ms_) {
    next_opening_ms_ = host.now_ms() + kQueryOpeningEvery_ms;
    opening_.emplace(host, address_, links_.credentials().proof_for_any_node(), protocol::WatchCluster{});
  }
  if (socket_ == nullptr || awaited_replies_ > 0) return;
  for (const auto& [identity, address, reason] : links_.credentials().take_mismatches()) {
    output_ += protocol::encode(protocol::ReportMismatch{identity, address, reason});
    ++awaited_replies_;
  }
  if (!report_.empty() && (!view_ || host.now_ms() >= reported_ms_ + kReportEvery_ms)) {
    reported_ms_ = host.now_ms();
    std::string report = "interval_seconds=" + std::to_string(interval_s) + ',' + report_;
    if (const std::uint64_t delay_us = complaints_.about(address_); delay_us != 0) {
      report += std::string(protocol::AskView::kComplaint) + std::to_string(delay_us);
    }
    output_ += protocol::encode(protocol::AskView{report});
  } else {
    output_ += protocol::encode(protocol::AskView{});
  }
  ++awaited_replies_;
  asked_ms_ = host.now_ms();
  asked_us_ = host.now_us();
  socket_->write(output_);
}

void NodeQuery::confirm(std::uint64_t mark) {
  if (socket_ == nullptr || socket_->unsent() > 0) return;
  output_ += protocol::encode(protocol::ConfirmMark{mark});
  socket_->write(output_);
}

std::uint64_t NodeQuery::last_round_trip_us() const {
  return std::max(round_trips_.newest_us(), awaited_replies_ > 0 ? links_.host().now_us() - asked_us_ : 0);
}

bool NodeQuery::is_overdue() const {
  return awaited_replies_ > 0 && links_.host().now_ms() >= asked_ms_ + kOverdueAfter_ms;
}

bool NodeQuery::step() {
  if (opening_ && opening_->step() == Opening::State::kFailed) disconnect(opening_->failure());
  if (opening_ && opening_->state() == Opening::State::kProven) {
    adopt(opening_->take_socket());
    opening_.reset();
    ask(interval_s_);
  }
  if (socket_ == nullptr) return false;
  socket_->write(output_);
  if (!input_.empty() && take_replies()) {
    if (!address_.empty() && ++answers_ < kFirstQuestions) ask(interval_s_);
    return true;
  }
  const bool is_silent = !address_.empty() && is_overdue();
  if (!has_closed_ && !is_silent && input_.size() <= kViewBytesMax) return false;
  disconnect({is_silent ? "no reply in time" : "the connection was closed"});
  return true;
}

void NodeQuery::adopt(std::unique_ptr<multiplex::Socket> socket) {
  socket_ = std::move(socket);
  if (socket_ == nullptr) return;
  socket_->set_owner(*this);
  socket_->read(true);
}

// A node that is loading its data answers with an error, and so has no view.
bool NodeQuery::take_replies() {
  while (awaited_replies_ > 0) {
    const resp::ReplyRead read = resp::read_reply(input_);
    if (read.outcome != resp::ReplyRead::Outcome::kReply) return false;
    input_.erase(0, read.consumed);
    if (--awaited_replies_ > 0) continue;
    view_ = View::parse(read.reply);
    view_ms_ = links_.host().now_ms();
    const std::uint64_t now_us = links_.host().now_us();
    round_trips_.add(now_us - asked_us_, now_us);
    failure_ = {view_ ? "" : "it is not ready"};
    return true;
  }
  return false;
}

void NodeQuery::disconnect(Opening::Failure failure) {
  failure_ = std::move(failure);
  opening_.reset();
  socket_.reset();
  view_.reset();
  output_.clear();
  input_.clear();
  has_closed_ = false;
  awaited_replies_ = 0;
  round_trips_ = {};
  answers_ = 0;
}

}  // namespace redraft::proxy
