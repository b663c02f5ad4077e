#pragma once

#include <gtest/gtest.h>

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "resp/parser.h"
#include "resp/request.h"
#include "server/proxy_protocol/ids.h"
#include "server/proxy_protocol/notes.h"
#include "server/proxy_protocol/refusals.h"
#include "server/proxy_protocol/replies.h"
#include "server/proxy_protocol/requests.h"

namespace redraft::proxy {

[[nodiscard]] std::string simple_reply(const auto& reply) {
  return '+' + protocol::to_line(reply) + "\r\n";
}

// Returns an error as a node sends it when it refuses a request itself.
[[nodiscard]] inline std::string refusal(std::string_view error) {
  return std::string(protocol::kNodeSpeaks).append("-").append(error).append("\r\n");
}

[[nodiscard]] inline std::string attached_reply(std::uint64_t term,
                                                std::uint64_t client_id = protocol::kProxiedIdBase) {
  return simple_reply(protocol::Attached{
      .term = term, .client_id = client_id, .authenticated = true, .version = protocol::Attached::kVersion});
}

// Term 0 says that there is no session.
[[nodiscard]] inline std::string session_reply(std::uint64_t term, std::uint64_t connection,
                                               std::uint64_t last_request) {
  return simple_reply(protocol::SessionBegun{.term = term,
                                             .connection = connection,
                                             .last_request = last_request,
                                             .may_defer = term != 0,
                                             .ticket = 0,
                                             .logs_publish = true});
}

// The replicated state of two fake nodes, of which one is the leader at a time.
struct FakeCluster {
  struct Session {
    std::map<std::uint64_t, std::string> replies;  // by the number of the request, until they are confirmed
    std::uint64_t last_write = 0;
  };

  void change_leader() {
    leader = leader == "a:1" ? "b:1" : "a:1";
    ++term;
  }

  std::string leader = "a:1";
  std::uint64_t term = 1;
  std::uint64_t connections = 0;
  std::map<std::string, std::int64_t, std::less<>> counters;
  std::map<std::string, std::string, std::less<>> answers;  // replies by CLIENT ONCE id
  std::map<std::uint64_t, Session> sessions;                // by connection
};

// One stream to a node (docs/internals/proxy-protocol.md). The node keeps counters, and implements enough of Redis for
// a client to notice a command that is lost, duplicated or reordered. It has room for every reply, so it defers none.
class FakeNode {
 public:
  FakeNode(FakeCluster& cluster, std::string name) : cluster_(cluster), name_(std::move(name)) {}

  // Runs all complete requests in the input.
  void take(std::string_view bytes) {
    input_.append(bytes);
    std::string_view left = input_;
    auto parser = resp::RequestParser::without_limits();
    for (; parser.parse(left) == resp::RequestParser::Outcome::kRequest; left.remove_prefix(parser.consumed())) {
      serve(parser.arguments());
    }
    input_ = std::string(left);
  }
  [[nodiscard]] const std::string& name() const { return name_; }

  std::string replies;

 private:
  using Words = protocol::Words;

  void serve(Words words) {
    const bool is_of_proxy = protocol::is_request(words);
    if (is_of_proxy && protocol::is_named<protocol::Seen, protocol::EndSession>(words)) {
      if (const auto seen = protocol::parse<protocol::Seen>(words)) confirm(seen->confirmed);
    } else if (cluster_.leader != name_ || cluster_.term != term_) {
      replies += refusal(protocol::Moved{0, cluster_.leader}.error());
    } else if (is_of_proxy) {
      replies += answer_proxy(words);
    } else {
      answer_client(words);
    }
  }

  void confirm(std::uint64_t number) {
    std::erase_if(session().replies, [number](const auto& reply) { return reply.first <= number; });
  }

  std::string answer_proxy(Words words) {
    using namespace protocol;
    if (const auto handshake = protocol::Handshake::parse(words)) {
      const std::uint64_t id = std::get<AttachClient>(handshake->purpose).client_id;
      ++number_;
      return attached_reply(term_, id != 0 ? id : kProxiedIdBase + connection_);
    }
    if (const auto request = parse<BeginSession>(words)) {
      return session_reply(request->wanted != 0 ? term_ : 0, connection_, number_);
    }
    if (const auto question = parse<AskOutcome>(words)) {
      const FakeCluster::Session& asked = cluster_.sessions[question->connection];
      std::vector<std::string_view> stored;
      for (std::uint64_t n = question->answered + 1; n <= asked.last_write; ++n) stored.push_back(asked.replies.at(n));
      return resp::encode_request(stored);
    }
    if (parse<RestoreWatches>(words)) return ":0\r\n";
    EXPECT_TRUE(parse<CheckMissed>(words) || parse<SetPosition>(words) || parse<ReplayMessages>(words)) << words[2];
    ++number_;
    return "+OK\r\n";
  }

  void answer_client(Words words) {
    ++number_;
    const std::string reply = !id_.empty() && words[0] != "MULTI" && !queue_ ? run_once(words) : run(words);
    session().replies[number_] = reply.starts_with('+') ? "" : reply;  // the proxy predicts +OK and +QUEUED
    replies += reply;
    if (words[0] == "WATCH") replies += protocol::encode_note(protocol::note::Watches{words[1]});
  }

  std::string run_once(Words words) {
    const auto [answer, is_new] = cluster_.answers.try_emplace(std::exchange(id_, {}));
    if (is_new) answer->second = run(words);
    return answer->second;
  }

  std::string run(Words words) {
    if (words[0] == "CLIENT" && words[1] == "ONCE") {
      id_ = words[2];
    } else if (words[0] == "MULTI") {
      queue_.emplace();
    } else if (words[0] == "EXEC") {
      std::string reply = '*' + std::to_string(queue_->size()) + "\r\n";
      for (const std::string& key : *queue_) reply += increment(key);
      queue_.reset();
      return reply;
    } else if (words[0] == "DISCARD") {
      queue_.reset();
    } else if (queue_) {
      queue_->emplace_back(words[1]);
      return "+QUEUED\r\n";
    } else if (words[0] == "INCR") {
      return increment(words[1]);
    } else if (words[0] == "GET") {
      return ':' + std::to_string(cluster_.counters[std::string(words[1])]) + "\r\n";
    } else if (words[0] == "SUBSCRIBE") {
      return resp::encode_request({"subscribe", words[1], "1"});
    }
    return "+OK\r\n";
  }

  std::string increment(std::string_view key) {
    session().last_write = number_;
    return ':' + std::to_string(++cluster_.counters[std::string(key)]) + "\r\n";
  }

  FakeCluster::Session& session() { return cluster_.sessions[connection_]; }

  FakeCluster& cluster_;
  const std::string name_;
  const std::uint64_t term_ = cluster_.term;  // a node keeps refusing a stream of an earlier term
  const std::uint64_t connection_ = ++cluster_.connections;
  std::uint64_t number_ = 0;  // of the last request
  std::string input_;
  std::optional<std::vector<std::string>> queue_;
  std::string id_;
};

}  // namespace redraft::proxy
