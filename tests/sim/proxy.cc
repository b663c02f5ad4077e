#include "tests/sim/proxy.h"

#include <algorithm>
#include <utility>

#include "server/proxy_protocol/notes.h"
#include "server/proxy_protocol/refusals.h"
#include "server/replica/state/shards/shard_steps.h"
#include "tests/sim/client.h"
#include "tests/sim/model.h"

namespace redraft::sim {
namespace {

// Returns the word after CLIENT PROXIED, or an empty string for another command.
std::string_view proxied_form(const Command& command) {
  return command.size() >= 3 && command[0] == "CLIENT" && command[1] == "PROXIED" ? std::string_view(command[2]) : "";
}

}  // namespace

Proxy::Proxy(ClientEnd& client, std::uint64_t client_id, std::uint64_t seed, Schedule& schedule, Ledger& ledger,
             std::vector<Node*> nodes)
    : client_(client),
      client_id_(client_id),
      random_(seed),
      schedule_(schedule),
      ledger_(ledger),
      nodes_(std::move(nodes)) {}

void Proxy::client_connects(std::uint64_t token) {
  client_token_ = token;
  proxied_.emplace(proxy::ClientOrigin{.local = true});
  proxied_->set_retries_writes(retries_writes_);
  watches_.clear();
  target_ = random_.below(nodes_.size());
  connect_later();
  watch_later();
}

void Proxy::client_sends(std::uint64_t token, std::string_view bytes) {
  if (token != client_token_) return;
  proxied_->set_time(schedule_.now_us() / 1000);
  proxied_->from_client(bytes);
  settle();
}

// The session is often left open, as it is when a proxy dies.
void Proxy::client_closes() {
  if (number_ != 0 && proxied_->to_leader().empty() && random_.chance(1, 2)) {
    proxied_->end_session();
    send(std::exchange(proxied_->to_leader(), {}));
  }
  client_token_ = 0;
  disconnect();
}

void Proxy::connect_later() {
  schedule_.after(random_.skewed(100, 30'000), [this, token = token_] {
    if (token != token_) return;
    number_ = nodes_[target_]->proxy_connects(*this, token_, /*as_stream=*/true);
    if (number_ == 0) {
      target_ = random_.below(nodes_.size());
      return connect_later();
    }
    heard_ = true;
    proxied_->set_time(schedule_.now_us() / 1000);
    proxied_->connected();
    settle();
  });
}

void Proxy::disconnect() {
  if (number_ != 0) {
    schedule_.at(std::max(last_arrival_us_, schedule_.now_us()),
                 [node = nodes_[target_], number = number_] { node->client_closes(number); });
  }
  ++token_;
  number_ = answered_ = 0;
  requests_.clear();
  replies_.clear();
  awaited_.clear();
  restored_watches_.reset();
}

void Proxy::watch_later() {
  schedule_.after(random_.skewed(5'000, 2'000'000), [this, token = client_token_] {
    if (token != client_token_) return;
    watch_later();
    if (number_ != 0 && !std::exchange(heard_, false)) proxied_->lost();
    if (random_.chance(1, 4)) proxied_->refuse_waiting("The cluster has no leader");
    settle();
  });
}

void Proxy::on_bytes(std::uint64_t token, std::string_view bytes) {
  if (token != token_) return;
  heard_ = true;
  note_replies(bytes);
  proxied_->set_time(schedule_.now_us() / 1000);
  proxied_->from_leader(bytes);
  if (!proxied_->state().answered().is_watching()) watches_.clear();
  settle();
}

void Proxy::on_closed(std::uint64_t token) {
  if (token != token_) return;
  proxied_->closed();
  settle();
}

void Proxy::settle() {
  const bool over = proxied_->client().closing();
  schedule_.after(50, [this, over, token = client_token_, bytes = std::exchange(proxied_->client().output(), {})] {
    if (!bytes.empty()) client_.on_bytes(token, bytes);
    if (over) client_.on_closed(token);
  });
  if (over) return client_closes();
  if (number_ == 0) return;
  if (!proxied_->attachment().wants_another()) return send(std::exchange(proxied_->to_leader(), {}));
  disconnect();
  target_ = node_at(proxied_->attachment().leader(), nodes_.size()).value_or(random_.below(nodes_.size()));
  connect_later();
}

void Proxy::send(std::string bytes) {
  if (bytes.empty()) return;
  requests_ += bytes;
  auto parser = resp::RequestParser::without_limits();
  while (parser.parse(requests_) == resp::RequestParser::Outcome::kRequest) {
    const Command command(parser.arguments().begin(), parser.arguments().end());
    requests_.erase(0, parser.consumed());
    const std::string_view form = proxied_form(command);
    if (form == "SEEN" || form == "END") continue;  // they have no reply
    if (form == "RETRY") restored_watches_.emplace();
    if (form == "WATCHES") restored_watches_ = watches_;
    const bool has_number = form != "SESSION" && form != "OUTCOME" && form != "RETRY" && form != "WATCHES";
    awaited_.push_back(has_number ? Command() : command);
    if (!has_number) continue;
    ledger_.sent(target_ + 1, number_, {.command = command, .client = client_id_, .begin_us = schedule_.now_us()})
        .restored_watches = std::exchange(restored_watches_, {});
  }
  Node& node = *nodes_[target_];
  const std::uint64_t delay_us = random_.between(node.client_delay_low_us, node.client_delay_high_us);
  last_arrival_us_ = std::max(last_arrival_us_, schedule_.now_us() + delay_us);
  schedule_.at(last_arrival_us_,
               [&node, number = number_, bytes = std::move(bytes)] { node.client_sends(number, bytes); });
}

void Proxy::note_replies(std::string_view bytes) {
  replies_ += bytes;
  for (;;) {
    if (replies_.starts_with(protocol::kNodeSpeaks)) replies_.erase(0, protocol::kNodeSpeaks.size());
    const resp::ReplyRead read = resp::read_reply(replies_);
    ensure(read.outcome != resp::ReplyRead::Outcome::kError, "a node answers in RESP");
    if (read.outcome == resp::ReplyRead::Outcome::kIncomplete || read.reply.text == text_of(protocol::Refusal::kClosed))
      return;
    replies_.erase(0, read.consumed);
    if (read.reply.type == resp::Reply::Type::kPush && read.reply.elements.at(0).text == protocol::kNoteTag) continue;
    ensure(!awaited_.empty(), "a reply has a request");
    if (read.reply.text == text_of(protocol::Refusal::kDeferred)) {
      note_deferral();
      continue;
    }
    const Command unnumbered = std::move(awaited_.front());
    awaited_.pop_front();
    if (unnumbered.empty()) {
      ledger_.answered(target_ + 1, number_, ++answered_, schedule_.now_us(), read.reply);
      const Record* const record = ledger_.find(target_ + 1, number_, answered_);
      if (record->operation.command[0] == "WATCH" && record->operation.fate == Fate::kDone) watches_.push_back(record);
    } else if (proxied_form(unnumbered) == "SESSION") {
      session_ = {target_ + 1, number_};
    } else if (read.reply.type == resp::Reply::Type::kArray) {
      note_outcome(std::stoull(unnumbered.back()), read.reply);
    }
  }
}

// No unanswered request has run or will run, which the replay checks.
void Proxy::note_deferral() {
  for (const Command& unnumbered : std::exchange(awaited_, {})) {
    ensure(unnumbered.empty(), "only requests of the client are withdrawn");
    Operation& operation = ledger_.find(target_ + 1, number_, ++answered_)->operation;
    operation.fate = Fate::kRefused;
    operation.reply = reply::error(std::string(text_of(protocol::Refusal::kDeferred)));
  }
}

// Records the outcome as the replies of the earlier connection. The replay then checks that each stored reply is the
// right one, and that no other request has run.
void Proxy::note_outcome(std::uint64_t confirmed, const resp::Reply& outcome) {
  for (std::size_t i = 0; Record* const record = ledger_.find(session_.node, session_.number, confirmed + 1 + i); ++i) {
    Operation& operation = record->operation;
    const std::string_view stored = i < outcome.elements.size() ? std::string_view(outcome.elements[i].text) : "";
    if (stored.empty()) {
      if (operation.fate == Fate::kDone) continue;
      operation.fate = Fate::kRefused;
      operation.reply = reply::error("by the next leader that it has not run");
      continue;
    }
    const resp::Reply reply = resp::read_reply(stored).reply;
    if (operation.fate == Fate::kDone && operation.reply == reply) continue;
    ledger_.answered(session_.node, session_.number, confirmed + 1 + i, schedule_.now_us(), reply);
    // No reply of one group waits for another shard, so the replay must report this error as a wrong reply.
    if (reply.text == replica::kUndeliveredError) operation.fate = Fate::kDone;
  }
}

}  // namespace redraft::sim
