#include "server/proxy/watch/node_query.h"

#include "resp/reply_reader.h"
#include "resp/request.h"
#include "server/proxy/link/node_protocol.h"

namespace redraft::proxy {
namespace {

constexpr std::uint64_t kOverdueAfter_ms = 2000;
constexpr std::uint64_t kQueryOpeningEvery_ms = 300;
constexpr std::size_t kViewBytesMax = std::size_t{4} << 20;

std::optional<View> parse_view(const resp::Reply& reply) {
  const std::vector<resp::Reply>& parts = reply.elements;
  if (parts.size() < 6) return std::nullopt;
  View view;
  if (std::string_view leader = parts[0].text; !leader.empty()) {
    const std::uint64_t term = take_number(leader);
    view.is_from_leader = take_number(leader) != 0;
    view.leader = {.term = term, .address = std::string(leader)};
  }
  view.shards = parts[1].text;
  view.identities = parts[2].text;
  view.election_timeout_ms = static_cast<std::uint64_t>(parts[3].integer);
  if (parts[4].integer != 0) view.home_group = Credentials::group_in(view.identities);
  for (std::string_view nodes = parts[5].text; !nodes.empty();) {
    if (const std::string_view address = take_word(nodes); !address.empty()) view.home_nodes.emplace_back(address);
  }
  return view;
}

}  // namespace

void NodeQuery::ask() {
  Host& host = links_.host();
  // The node decides when it accepts a connection whether to report plain ports or TLS ports.
  const std::uint64_t tls_version = host.settings().tls_version;
  if (std::exchange(tls_version_, tls_version) != tls_version) disconnect({});
  if (socket_ == nullptr && address_.empty()) adopt(host.connect_to_own_node());
  if (socket_ == nullptr && !address_.empty() && !opening_ && host.now_ms() >= next_opening_ms_) {
    next_opening_ms_ = host.now_ms() + kQueryOpeningEvery_ms;
    opening_.emplace(host, address_, links_.credentials().proof_for_any_node(), std::vector<std::string>{"WATCH"});
  }
  if (socket_ == nullptr || awaited_replies_ > 0) return;
  for (const auto& [identity, address, reason] : links_.credentials().take_mismatches()) {
    output_ += resp::encode_request({"CLIENT", "PROXIED", "MISMATCH", identity, address, reason});
    ++awaited_replies_;
  }
  output_ += resp::encode_request({"CLIENT", "PROXIED", "VIEW"});
  ++awaited_replies_;
  asked_ms_ = host.now_ms();
}

bool NodeQuery::is_overdue() const {
  return awaited_replies_ > 0 && links_.host().now_ms() >= asked_ms_ + kOverdueAfter_ms;
}

bool NodeQuery::step() {
  if (opening_ && opening_->step() == Opening::State::kFailed) disconnect(opening_->failure());
  if (opening_ && opening_->state() == Opening::State::kProven) {
    adopt(opening_->take_socket());
    opening_.reset();
    ask();
  }
  if (socket_ == nullptr) return false;
  socket_->write(output_);
  if (!input_.empty() && take_replies()) return true;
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
    view_ = parse_view(read.reply);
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
}

}  // namespace redraft::proxy
