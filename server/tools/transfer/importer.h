#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "server/client/router.h"
#include "server/client/wait.h"
#include "server/redis_link/items.h"
#include "server/tools/progress.h"

namespace redraft::tools {

// Imports data that Redis has saved (items.h) into a running cluster, as a client. Sends each key as RESTORE with
// REPLACE to the leader that serves its slot, and each function library as FUNCTION LOAD REPLACE to all leaders. After
// a redirect or a failure it resends what has no final reply, which is safe because the commands are idempotent. Prints
// its progress to standard output once a second.
class Importer {
 public:
  enum class Action : std::uint8_t {
    kReplace,
    kKeepExisting,
    kSurvey,  // only asks which of the keys exist
  };
  struct Options {
    std::vector<std::string> paths;
    client::Endpoint server;   // its change_timeout says how long to retry without progress
    Progress progress = {};    // if set, it replaces the lines on standard output
    bool partial = false;      // the files need not be those of a whole Redis Cluster
    bool is_own_data = false;  // the files were made from a backup or an archive
    // A key must match one of them. With patterns, function libraries and indexes are left out.
    std::vector<std::string> patterns = {};
    Action action = Action::kReplace;
    bool keeps_functions = false;             // leaves out the function libraries
    std::optional<std::uint64_t> bytes = {};  // of the matching keys, if a survey has measured them
    std::uint64_t existing = 0;               // the keys that a survey has found in the cluster
    // Called for each key of a survey.
    std::function<void(std::uint64_t db, const std::string& key, bool exists)> surveyed = {};
  };
  struct Counts {
    std::uint64_t keys = 0;
    std::uint64_t libraries = 0;
    std::uint64_t refused = 0;
    std::uint64_t skipped = 0;
    std::uint64_t index_commands = 0;
    std::uint64_t existing = 0;  // keys that were kept, or that a survey has found; `keys` has the others
    std::uint64_t bytes = 0;     // of the matching values
  };
  explicit Importer(Options options) : options_(std::move(options)), router_(options_.server) {}

  // Runs the import. The whole file was imported if there is no error, and nothing was refused or skipped.
  [[nodiscard]] Status import();
  [[nodiscard]] const Counts& counts() const { return counts_; }

 private:
  struct Request {
    redis_link::RdbItem::Kind kind;
    std::uint64_t db = 0;
    std::string name;  // of the key or the index
    std::string bytes;
    std::size_t replies_missing = 1;  // in the current round
    std::string refusal = {};         // the error reply in the current round
    bool exists = false;
    std::size_t attempts = 0;
  };
  // One shard's part of a round.
  struct Share {
    std::vector<Request*> requests;
    std::string unsent;
    client::Client* leader = nullptr;  // null if no replies will come
  };

  // Repeats `attempt` with the current leaders until it succeeds, fails for good, or has made no progress for too long.
  [[nodiscard]] Status retry(const std::function<Status()>& attempt);
  // Returns the INFO of each leader, which is empty if the user may not run INFO.
  [[nodiscard]] Result<std::vector<http::Info>> ask_leaders();
  // Checks that the server has enough databases, memory and disk space, before the first key is sent.
  [[nodiscard]] Status check_server(const redis_link::Items& items);
  [[nodiscard]] Status check_evictions();
  [[nodiscard]] Status load(redis_link::Items& items);
  [[nodiscard]] Status read_piece(redis_link::Items& items);
  void add(const redis_link::RdbItem& item);
  void leave_out(const std::string& name, const std::string& reason);
  [[nodiscard]] Status run_round(redis_link::Items& items);
  void route(Request& request, std::vector<Share>& shares) const;
  [[nodiscard]] Status send_shares(std::vector<Share>& shares, std::uint64_t db);
  [[nodiscard]] static Status receive_replies(const Share& share);
  void count_reply(const Request& request);
  void show_progress(std::uint64_t done, std::uint64_t size, bool last);

  Options options_;
  client::Router router_;
  client::Wait wait_{options_.server.change_timeout};
  std::set<std::string> reported_;                 // the errors that were retried; each is printed once
  std::deque<Request> requests_;                   // those without a final reply, in the order of the files
  std::size_t bytes_ = 0;                          // of `requests_`
  std::uint64_t request_max_ = ~std::uint64_t{0};  // the size of the largest request that the server accepts
  std::map<std::string, double> evicted_before_;   // evicted_keys of each group when the import began
  std::chrono::steady_clock::time_point last_shown_;
  std::uint64_t unshown_bytes_ = 0;   // that were imported since the progress was last printed
  std::uint64_t added_ = 0;           // the total number of requests that were queued
  bool is_at_end_ = false;            // of the files
  std::uint64_t found_at_retry_ = 0;  // keys that existed when their request was repeated
  Counts counts_;
};

// Runs the import tool if the arguments ask for it: --import FILE... HOST:PORT [--partial] [--user NAME] [--pass
// PASSWORD], with redis-cli's options for TLS. The password may also come from the environment variable REDISCLI_AUTH.
[[nodiscard]] std::optional<int> run_import_tool(std::span<const std::string> arguments);

}  // namespace redraft::tools
