#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "base/result.h"
#include "server/client/blocking_client.h"
#include "server/redis_link/mapped_file.h"
#include "server/redis_link/spool.h"

namespace redraft::redis_link {

// A position in a Redis's replication stream: the replication id, the offset, and the database selected there. The
// cluster's position is replicated in the form that `text` returns.
struct StreamPosition {
  std::string replid;
  std::uint64_t offset = 0;
  std::uint32_t db = 0;
  [[nodiscard]] std::string text() const;
  [[nodiscard]] static std::optional<StreamPosition> parse(std::string_view text);
};

// A connection to a running Redis or Valkey, with this process as its replica (redis/redis:src/replication.c). It
// receives a full or a partial resync, and then every write.
class Source {
 public:
  struct Options {
    client::ServerAddress address;
    std::string user;
    std::string password;
    bool by_tls = false;
    std::shared_ptr<const net::tls::Context> tls;  // with `by_tls`, ReplicationThread sets it for each connection
    std::string directory;                         // directory for the temporary files that buffer input
  };

  // Blocking calls fail as soon as the file descriptor `interrupt` becomes readable.
  Source(const Options& options, int interrupt) : options_(options), client_(options.tls.get(), interrupt) {}

  [[nodiscard]] Status connect();
  // Returns a section of the source's INFO, or an empty string if masteruser may not run INFO.
  [[nodiscard]] Result<std::string> info(std::string_view section);
  // Returns the directives that match a pattern, or none if masteruser may not run CONFIG. Requires that none of them
  // has a line break in its value.
  [[nodiscard]] Result<std::map<std::string, std::string>> settings(std::string_view pattern);
  // Asks the source to close the connection after the RDB file. Returns false if the source refuses, as Redis before
  // 6.2 does.
  [[nodiscard]] Result<bool> request_rdb_only();
  // Requests a partial resync from `position`. Returns true if the source starts a full resync instead; `position` is
  // then the one after the RDB file.
  [[nodiscard]] Result<bool> psync(std::optional<StreamPosition>& position);
  // Reports the progress of the RDB file's transfer. `size` is 0 while the file's size is unknown.
  using Progress = std::function<void(std::uint64_t received, std::uint64_t size)>;
  [[nodiscard]] Result<MappedFile> receive_rdb(const Progress& progress);

  // Receives the available bytes of the stream without blocking. Errors are reported through `error`.
  void buffer_stream();
  [[nodiscard]] int fd() const { return client_.fd(); }
  // Appends up to `size_max` received bytes to `to`.
  [[nodiscard]] Status read_buffered(std::string& to, std::size_t size_max);
  // Returns the reason why the stream has ended, or an empty string while it continues.
  [[nodiscard]] const std::string& error() const { return error_; }
  // Records that the stream is committed up to `offset`. The acknowledgement is sent to the source once a second, or at
  // once if `now` is set.
  void acknowledge(std::uint64_t offset, bool now);
  [[nodiscard]] std::uint64_t received() const { return received_; }  // the stream offset received so far

 private:
  using Clock = std::chrono::steady_clock;

  [[nodiscard]] Status receive_available();
  [[nodiscard]] Status read_more();
  [[nodiscard]] Result<std::string> read_line();
  [[nodiscard]] Result<std::string> call(const std::vector<std::string_view>& words);
  [[nodiscard]] Result<MappedFile> map_rdb(int file, std::uint64_t size);

  Options options_;
  client::BlockingClient client_;
  std::string input_;  // unconsumed input from before the stream starts
  std::optional<Spool> spool_;
  std::string error_;
  std::uint64_t received_ = 0;
  std::uint64_t acknowledged_ = 0;
  Clock::time_point last_received_ = Clock::now();
  Clock::time_point last_ack_sent_;
};

}  // namespace redraft::redis_link
