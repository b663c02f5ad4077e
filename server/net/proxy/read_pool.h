#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "server/net/proxy/conversation.h"
#include "server/net/proxy/upstream.h"

namespace redraft::proxy {

// The sockets of a port's SharedReads: one for each leader, user and database, made when many clients read at once.
class ReadPool {
 public:
  explicit ReadPool(const Upstream& upstream);
  ~ReadPool();

  // Takes the reads of a conversation with that leader, if that pays. `done` as in SharedReads::borrow.
  void offer(Conversation& conversation, const std::string& leader, std::function<void()> done);
  // The end of a turn.
  void flush();
  // Ten times a second: closes those that have heard nothing for a while, whether they are idle, stuck or over.
  void advance();

 private:
  class Connection;

  const Upstream& upstream_;
  std::vector<std::unique_ptr<Connection>> connections_;
};

}  // namespace redraft::proxy
