#pragma once

#include <sys/types.h>

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "resp/reply_reader.h"
#include "tests/generator/checked_node.h"

namespace redraft::generator {

// A real redis-server, started as a child process on a Unix socket in a temporary directory. It executes the
// replication stream, and its data are then compared with a node's through ordinary read commands.
class RedisMirror {
 public:
  // `program` is looked up in PATH.
  [[nodiscard]] static Result<std::unique_ptr<RedisMirror>> start(const std::string& program);
  RedisMirror(const RedisMirror&) = delete;
  RedisMirror& operator=(const RedisMirror&) = delete;
  ~RedisMirror();

  // Deletes all data and functions.
  void reset();
  // Queues a part of the replication stream. The part must consist of whole commands.
  void feed(std::string_view stream) { stream_.append(stream); }
  // Runs the queued commands in Redis and compares its data with the node's. Returns the first difference, or an empty
  // string.
  [[nodiscard]] std::string compare(std::uint32_t databases, CheckedNode& node);

 private:
  RedisMirror() = default;
  [[nodiscard]] Status connect_to(const std::string& path, int& socket) const;
  // Sends `requests` and returns one reply for each command in them.
  [[nodiscard]] std::vector<resp::Reply> exchange(int socket, std::string_view requests) const;
  [[nodiscard]] std::string compare_replies(std::uint32_t db, const std::vector<Words>& reads, CheckedNode& node) const;

  std::string directory_;
  pid_t process_ = -1;
  int stream_socket_ = -1;  // a separate connection, so that reads do not change the stream's selected database
  int read_socket_ = -1;
  std::string stream_;
  std::string last_error_;  // the last error reply that Redis gave to a command of the replication stream
};

// Appends a command in RESP.
void append_resp(std::string& to, std::span<const std::string_view> words);

}  // namespace redraft::generator
