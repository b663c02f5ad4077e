#pragma once

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/random.h"
#include "resp/reply_reader.h"
#include "resp/request.h"
#include "server/proxy/client/proxied_connection.h"
#include "tests/proxy/fake_node.h"

namespace redraft::proxy {

// A ProxiedConnection between a test, which plays the client, and a FakeCluster.
class ConnectionFixture : public ::testing::Test {
 protected:
  explicit ConnectionFixture(bool has_session = true) : has_session_(has_session) { restart(); }

  void restart() {
    node_.reset();
    cluster_ = {};
    asked_.clear();
    std::destroy_at(&proxied_);
    std::construct_at(&proxied_, ClientOrigin{.local = true});
    proxied_.set_retries_writes(has_session_);
  }
  void ask(std::vector<std::string_view> words) {
    asked_.emplace_back(words[0]);
    proxied_.from_client(resp::encode_request(words));
  }
  void connect(const std::string& node) {
    node_ = std::make_unique<FakeNode>(cluster_, node);
    proxied_.connected();
  }
  // Transfers some bytes in one direction or the other.
  void step(Random& random) {
    if (proxied_.client().closing()) return;
    if (proxied_.attachment().wants_another() || node_ == nullptr) {
      connect(proxied_.attachment().leader().empty() ? "b:1" : proxied_.attachment().leader());
    } else if (!proxied_.to_leader().empty() && random.below(2) == 0) {
      node_->take(some_of(proxied_.to_leader(), random));
    } else if (!node_->replies.empty()) {
      proxied_.from_leader(some_of(node_->replies, random));
    }
  }
  void settle() {
    Random random(1);
    for (int i = 0; i < 1000; ++i) step(random);
  }
  // Lets the node run the requests that were sent. Its replies are not delivered yet.
  void run_requests() { node_->take(std::exchange(proxied_.to_leader(), {})); }
  void kill_leader() {
    cluster_.change_leader();
    node_.reset();
    proxied_.lost();
  }
  // Connects to the leader, and returns what the proxy sends after the handshake.
  std::string reconnect() {
    EXPECT_TRUE(proxied_.attachment().wants_another());
    connect(cluster_.leader);
    run_requests();
    proxied_.from_leader(std::exchange(node_->replies, {}));
    return proxied_.to_leader();
  }
  std::string& output() { return proxied_.client().output(); }
  std::vector<resp::Reply> replies() {
    std::vector<resp::Reply> all;
    std::string_view left = output();
    for (auto read = resp::read_reply(left); read.outcome == resp::ReplyRead::Outcome::kReply;
         read = resp::read_reply(left)) {
      all.push_back(read.reply);
      left.remove_prefix(read.consumed);
    }
    EXPECT_EQ(left, "");
    return all;
  }

  const bool has_session_;
  FakeCluster cluster_;
  ProxiedConnection proxied_{{.local = true}};
  std::unique_ptr<FakeNode> node_;
  std::vector<std::string> asked_;

 private:
  static std::string some_of(std::string& bytes, Random& random) {
    const std::string piece = bytes.substr(0, 1 + random.below(bytes.size()));
    bytes.erase(0, piece.size());
    return piece;
  }
};

}  // namespace redraft::proxy
