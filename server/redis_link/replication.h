#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "resp/parser.h"
#include "server/client/blocking_client.h"
#include "server/redis_link/batch.h"
#include "server/redis_link/bloom_defaults.h"
#include "server/redis_link/rdb_file.h"
#include "server/redis_link/source.h"
#include "server/replica/source_view.h"

namespace redraft::redis_link {

// Returns the seconds of CLOCK_BOOTTIME, the monotonic clock that the replica also uses.
[[nodiscard]] std::uint64_t monotonic_s();

// One connection to the source Redis (REPLICAOF), whose data it writes to the Raft log. The position in the source's
// stream is logged together with the commands, so the next leader continues from there, and no command is lost or
// applied twice.
class Replication {
 public:
  struct Options {
    Source::Options source;
    std::string internal_socket;  // the socket name from Server::listen_to_own_threads
    std::uint32_t databases = 0;
  };
  using Report = std::function<void(const replica::local::SourceView& view)>;

  // Blocking calls fail as soon as the file descriptor `interrupt` becomes readable.
  Replication(const Options& options, int interrupt, Report report);

  // Replicates until the connection ends, and returns the reason.
  [[nodiscard]] Error run();

 private:
  using Clock = std::chrono::steady_clock;

  [[nodiscard]] Result<std::vector<resp::Reply>> call_node(std::string_view pipeline, std::size_t count);
  [[nodiscard]] Result<std::string> query_position();
  [[nodiscard]] std::string source_name() const;
  [[nodiscard]] Result<bool> synchronize();
  [[nodiscard]] Result<bool> detach_if_idle();
  [[nodiscard]] Status load();
  [[nodiscard]] Status load_items(RdbFile& file);
  [[nodiscard]] Status finish_load(std::span<const std::string> definitions);
  [[nodiscard]] Status stream();
  [[nodiscard]] Status process_input();
  [[nodiscard]] Status process_command(std::span<const std::string_view> words, std::string_view request);
  [[nodiscard]] Status log_batch(const std::string& to);
  void poll_source();
  void report();
  // Waits for `fd` or the timeout. Returns false if it was interrupted.
  [[nodiscard]] bool pause(int fd, std::chrono::milliseconds time) const;

  Options options_;
  int interrupt_;
  Report report_;
  Source source_;
  client::BlockingClient node_;
  std::string own_id_;                      // this cluster's master_replid
  std::string logged_position_;             // the position that the Raft log has, as text
  std::optional<StreamPosition> position_;  // the position up to which the stream was read
  BloomDefaults bloom_defaults_;
  Batch batch_;
  resp::RequestParser parser_ = resp::RequestParser::without_limits();
  std::string input_;
  bool in_transaction_ = false;  // inside a transaction of the source, which must stay in one batch
  bool ack_requested_ = false;   // the source has asked for an acknowledgement
  Clock::time_point last_logged_;
  replica::local::SourceView view_;
};

}  // namespace redraft::redis_link
