#pragma once

#include <cstddef>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "resp/reply_reader.h"
#include "resp/request.h"

namespace redraft::net {

// A connection from a thread of this process to the node's internal socket (Server::listen_to_own_threads).
class NodeDoor {
 public:
  // Other work to do while waiting for the node. `look` is called once a second, and whenever `fd` is readable.
  struct Beside {
    std::function<int()> fd = {};
    std::function<void()> look = {};
  };

  // `name` is the name of the abstract unix socket. All waiting ends once `interrupt` is readable.
  NodeDoor(std::string name, int interrupt) : name_(std::move(name)), interrupt_(interrupt) {}
  NodeDoor(const NodeDoor&) = delete;
  NodeDoor& operator=(const NodeDoor&) = delete;
  ~NodeDoor() { close(); }

  // Sends commands and waits for the given number of replies. After an error, it is unknown whether the commands ran.
  [[nodiscard]] Result<std::vector<resp::Reply>> ask(std::string_view request, std::size_t replies,
                                                     const Beside& beside);

 private:
  [[nodiscard]] Status connect();
  void close();
  [[nodiscard]] Status exchange(std::string_view& request, std::size_t count, std::vector<resp::Reply>& replies);
  [[nodiscard]] Error broken();

  std::string name_;
  int interrupt_;
  int socket_ = -1;
  std::string input_;
};

using resp::encode_request;

}  // namespace redraft::net
