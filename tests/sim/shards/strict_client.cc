#include "tests/sim/shards/strict_client.h"

#include <algorithm>
#include <utility>

#include "tests/sim/shards/stage.h"

namespace redraft::sim::shards {

StrictClient::StrictClient(Cluster& cluster, ClientPort& port, std::uint64_t id)
    : cluster_(cluster), port_(port), id_(id), number_(port.client_connects(*this, 1)), random_(cluster.random.next()) {
  ensure(number_ != 0, "a strict client connects to a running node");
}

void StrictClient::add(const Command& command, std::optional<resp::Reply> expected) {
  add_silent(command);
  awaited_.push_back({command, std::move(expected)});
}

void StrictClient::add_silent(const Command& command) {
  cluster_.trace.note(cluster_.now_us(), "strict request", id_, 0, to_text(command));
  output_ += encode(command);
  ++cluster_.outcome.requests;
}

// The bytes often arrive in two parts, so that a failover can fall in the middle of a request or a transaction.
void StrictClient::flush() {
  std::string bytes = std::exchange(output_, {});
  if (bytes.size() > 1 && random_.chance(1, 4)) {
    const std::size_t cut = random_.between(1, bytes.size() - 1);
    send_later(bytes.substr(0, cut));
    bytes.erase(0, cut);
  }
  send_later(std::move(bytes));
}

void StrictClient::send_later(std::string bytes) {
  last_arrival_us_ = std::max(last_arrival_us_, cluster_.now_us()) + random_.skewed(30, 3'000);
  cluster_.schedule.at(last_arrival_us_, [this, sent = std::move(bytes)] { port_.client_sends(number_, sent); });
}

void StrictClient::leave(bool closes) {
  has_left_ = true;
  if (closes) port_.client_closes(number_);
}

std::string StrictClient::describe_oldest() const {
  return "client " + std::to_string(id_) + "'s " + to_text(awaited_.front().command);
}

void StrictClient::on_bytes(std::uint64_t, std::string_view bytes) {
  input_ += bytes;
  while (!has_left_) {
    const resp::ReplyRead read = resp::read_reply(input_);
    ensure(read.outcome != resp::ReplyRead::Outcome::kError, "a proxy port answers in RESP");
    if (read.outcome == resp::ReplyRead::Outcome::kIncomplete) return;
    input_.erase(0, read.consumed);
    const std::string got = describe(read.reply);
    cluster_.trace.note(cluster_.now_us(), "strict reply", id_, 0, got);
    if (awaited_.empty()) return cluster_.fail("client " + std::to_string(id_) + " gets the extra reply " + got);
    const std::optional<resp::Reply>& expected = awaited_.front().reply;
    if (expected ? read.reply != *expected : read.reply.type == resp::Reply::Type::kError) {
      return cluster_.fail(describe_oldest() + " gets " + got + (expected ? " instead of " + describe(*expected) : ""));
    }
    awaited_.pop_front();
    ++cluster_.outcome.answered;
  }
}

void StrictClient::on_closed(std::uint64_t) {
  if (has_left_) return;
  cluster_.fail("the proxy port disconnects " +
                (awaited_.empty() ? "client " + std::to_string(id_) : describe_oldest()));
}

}  // namespace redraft::sim::shards
