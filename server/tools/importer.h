#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>

#include "server/redis_link/blocking_client.h"
#include "server/redis_link/items.h"
#include "server/tools/tool_options.h"

namespace redraft::tools {

// Loads what a Redis has saved (items.h) through the log of a running cluster: every key as RESTORE with REPLACE, every
// function library as FUNCTION LOAD REPLACE, many under way at once. Follows MOVED, and sends again whatever was not
// answered when a leader goes: each of these commands may run twice. Writes its progress to standard output, once a
// second.
class Importer {
 public:
  struct Options {
    std::string path;
    redis_link::ServerAddress server;
    ToolOptions login;
  };
  explicit Importer(Options options)
      : options_(std::move(options)), address_(options_.server), client_(options_.login.tls.get()) {}

  // The exit status: 0 when everything of the file is there.
  [[nodiscard]] int run();

 private:
  struct Request {
    std::uint64_t db = 0;
    std::string bytes;
    std::string name;  // for messages
  };

  [[nodiscard]] Status load(redis_link::Items& items);
  // Before the first key: whether the server has as many databases as are needed, and room.
  [[nodiscard]] Status check_server(const redis_link::Items& items);
  [[nodiscard]] Status check_room(std::uint64_t bytes);
  [[nodiscard]] std::optional<std::uint64_t> setting(std::string_view name);
  [[nodiscard]] Result<std::uint64_t> count_evictions();
  [[nodiscard]] Status check_evictions();
  void leave_out(const std::string& name, const std::string& reason);
  void add(const redis_link::RdbItem& item);
  // Until no more than so many bytes are unanswered.
  [[nodiscard]] Status settle(std::size_t bytes_max);
  // For these three, kInvalid is a refusal by the server and ends the import. Other errors are retried.
  [[nodiscard]] Status connect();
  [[nodiscard]] Status select(std::uint64_t db);
  [[nodiscard]] Status send_new();
  void take_reply(const resp::Reply& reply);
  [[nodiscard]] Error give_up() const;
  // Goes on with `address_` after a moment.
  void restart(const std::string& why);
  // A node that sends its clients to no leader says in ROLE who that is.
  void find_leader();
  void show_progress(std::uint64_t done, std::uint64_t size, bool last);

  Options options_;
  redis_link::ServerAddress address_;
  redis_link::BlockingClient client_;
  std::deque<Request> requests_;  // unanswered, in order
  std::size_t sent_ = 0;          // of those, on this connection
  std::size_t bytes_ = 0;
  std::uint64_t request_max_ = ~std::uint64_t{0};  // that the server takes
  std::optional<std::uint64_t> db_;                // selected on this connection
  std::chrono::steady_clock::time_point last_answer_;
  std::chrono::steady_clock::time_point last_shown_;
  std::string trouble_;  // why the last try failed; told once
  std::uint64_t sent_bytes_ = 0;
  std::uint64_t shown_bytes_ = 0;                        // of those, when progress was shown last
  std::map<std::string, std::uint64_t> evicted_before_;  // by the run_id of each node that was reached
  std::uint64_t added_ = 0;                              // requests in all
  std::uint64_t keys_ = 0;
  std::uint64_t libraries_ = 0;
  std::uint64_t failed_ = 0;
  std::uint64_t left_out_ = 0;
};

// Runs the tool when the arguments ask for it: --import FILE HOST:PORT [--user NAME] [--pass PASSWORD], and redis-cli's
// options for TLS. The password may also be in the environment, as redis-cli's REDISCLI_AUTH.
[[nodiscard]] std::optional<int> run_import_tool(std::span<const std::string> arguments);

}  // namespace redraft::tools
