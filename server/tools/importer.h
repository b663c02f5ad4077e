#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/client/blocking_client.h"
#include "server/redis_link/items.h"
#include "server/tools/progress.h"
#include "server/tools/shard_loader.h"
#include "server/tools/tool_options.h"

namespace redraft::tools {

// Imports data that Redis has saved (items.h) into a running cluster, as a client. Sends each key as RESTORE with
// REPLACE and each function library as FUNCTION LOAD REPLACE, in a pipeline. Follows MOVED, and resends unanswered
// commands after a leader change, which is safe because they are idempotent. Prints its progress to standard output
// once a second. In a cluster with several shards, a ShardLoader sends the commands.
class Importer {
 public:
  struct Options {
    std::vector<std::string> paths;
    client::ServerAddress server;
    client::Login login;
    Progress progress = {};             // if set, it replaces the lines on standard output
    std::chrono::seconds patience{60};  // how long to retry without progress
    bool partial = false;               // the files need not be those of a whole Redis Cluster
  };
  struct Counts {
    std::uint64_t keys = 0;
    std::uint64_t libraries = 0;
    std::uint64_t refused = 0;
    std::uint64_t skipped = 0;
    std::uint64_t index_commands = 0;
  };
  explicit Importer(Options options)
      : options_(std::move(options)), address_(options_.server), client_(options_.login.tls.get()) {}

  // Runs the import. The whole file was imported if there is no error, and nothing was refused or skipped.
  [[nodiscard]] Status import();
  [[nodiscard]] Counts counts() const { return {keys_, libraries_, failed_, left_out_, index_commands_}; }
  // Runs the import, prints any error, and returns the exit status, which is 0 if the whole file was imported.
  [[nodiscard]] int run();

 private:
  using Request = ImportRequest;

  [[nodiscard]] Status load(redis_link::Items& items);
  // Checks that the server has enough databases, memory and disk space, before the first key is sent.
  [[nodiscard]] Status check_server(const redis_link::Items& items);
  [[nodiscard]] Status find_shards();
  [[nodiscard]] Status check_room(std::uint64_t bytes);
  [[nodiscard]] std::optional<std::uint64_t> setting(std::string_view name);
  [[nodiscard]] Result<std::uint64_t> count_evictions();
  [[nodiscard]] Status check_evictions();
  void leave_out(const std::string& name, const std::string& reason);
  void add(const redis_link::RdbItem& item);
  // Sends the queued requests, and reads replies until at most `bytes_max` bytes of requests are unanswered.
  [[nodiscard]] Status settle(std::size_t bytes_max);
  // `connect`, `select` and `send_new` return kInvalid if the server refuses, which ends the import. Other errors are
  // retried.
  [[nodiscard]] Status connect();
  [[nodiscard]] Status select(std::uint64_t db);
  [[nodiscard]] Status send_new();
  void take_reply(const resp::Reply& reply);
  void count_reply(const Request& request, const resp::Reply& reply);
  [[nodiscard]] Error give_up() const;
  // Reports the error, closes the connection and pauses briefly. The caller then reconnects to `address_`.
  void restart(const std::string& why);
  // Finds the leader's address with ROLE, for a follower that replies READONLY instead of redirecting.
  void find_leader();
  void show_progress(std::uint64_t done, std::uint64_t size, bool last);

  Options options_;
  client::ServerAddress address_;
  client::BlockingClient client_;
  std::optional<ShardLoader> shards_;
  std::deque<Request> requests_;  // the unanswered requests, oldest first
  std::size_t sent_ = 0;          // how many of `requests_` have been sent on the current connection
  std::size_t bytes_ = 0;
  std::uint64_t request_max_ = ~std::uint64_t{0};  // the size of the largest request that the server accepts
  std::optional<std::uint64_t> db_;                // the database that is selected on the current connection
  std::chrono::steady_clock::time_point last_answer_;
  std::chrono::steady_clock::time_point last_shown_;
  std::string trouble_;  // why the last attempt failed; a repeated error is not printed again
  std::uint64_t sent_bytes_ = 0;
  std::uint64_t shown_bytes_ = 0;                // the value of `sent_bytes_` when the progress was last printed
  std::optional<std::uint64_t> evicted_before_;  // evicted_keys when the import began
  std::uint64_t added_ = 0;                      // the total number of requests that were queued
  std::uint64_t keys_ = 0;
  std::uint64_t libraries_ = 0;
  std::uint64_t index_commands_ = 0;
  std::uint64_t failed_ = 0;
  std::uint64_t left_out_ = 0;
};

// Runs the import tool if the arguments ask for it: --import FILE... HOST:PORT [--partial] [--user NAME] [--pass
// PASSWORD], with redis-cli's options for TLS. The password may also come from the environment variable REDISCLI_AUTH.
[[nodiscard]] std::optional<int> run_import_tool(std::span<const std::string> arguments);

}  // namespace redraft::tools
