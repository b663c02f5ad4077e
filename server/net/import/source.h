#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "base/result.h"
#include "server/net/import/blocking_client.h"
#include "server/net/import/mapped_file.h"
#include "server/net/import/spool.h"

namespace redraft::net {

// Where in a Redis's stream somebody is: the stream's name, bytes of it, and the database that is selected there. The
// cluster's own is replicated as this text.
struct StreamPosition {
  std::string stream;
  std::uint64_t offset = 0;
  std::uint32_t db = 0;
  [[nodiscard]] std::string text() const;
  [[nodiscard]] static std::optional<StreamPosition> parse(std::string_view text);
};

// A running Redis or Valkey to which this process speaks as a replica (redis/redis:src/replication.c): a dump, or the
// rest of a stream, and then every write.
class Source {
 public:
  struct Options {
    ServerAddress address;
    std::string user;
    std::string password;
    bool by_tls = false;
    std::shared_ptr<const tls::Context> tls;  // with `by_tls`, Follower sets it for each connection
    std::string directory;                    // for what comes faster than it is used
  };

  // Once `interrupt` can be read, nothing waits any more.
  Source(const Options& options, int interrupt) : options_(options), client_(options.tls.get(), interrupt) {}

  [[nodiscard]] Status connect();
  // Returns a section of the source's INFO, or an empty string if masteruser may not run INFO.
  [[nodiscard]] Result<std::string> info(std::string_view section);
  // Asks the source to close the connection after the dump. False if it is older than Redis 6.2 and cannot.
  [[nodiscard]] Result<bool> request_dump_only();
  // Goes on there if the server still can. True: a dump comes first, and `position` is now the one behind it.
  [[nodiscard]] Result<bool> begin(std::optional<StreamPosition>& position);
  // The size is 0 until it is known.
  using Progress = std::function<void(std::uint64_t received, std::uint64_t size)>;
  [[nodiscard]] Result<MappedFile> receive_dump(const Progress& progress);

  // The stream. `look` takes in what has come and never waits; what it had to say is in `trouble`.
  void look();
  [[nodiscard]] int fd() const { return client_.fd(); }
  // Appends what has come to `to`, at most so many bytes.
  [[nodiscard]] Status take(std::string& to, std::size_t size_max);
  // Why nothing more will come; empty while it may.
  [[nodiscard]] const std::string& trouble() const { return trouble_; }
  // Everything up to `offset` is committed. The source is told once a second, or at once with `now`.
  void acknowledge(std::uint64_t offset, bool now);
  [[nodiscard]] std::uint64_t received() const { return received_; }  // of the stream

 private:
  using Clock = std::chrono::steady_clock;

  [[nodiscard]] Status read_more();
  [[nodiscard]] Result<std::string> read_line();
  [[nodiscard]] Result<std::string> ask(const std::vector<std::string_view>& words);
  [[nodiscard]] Result<MappedFile> map_dump(int file, std::uint64_t size);

  Options options_;
  BlockingClient client_;
  std::string input_;  // read and not used yet, before the stream
  std::optional<Spool> spool_;
  std::string trouble_;
  std::uint64_t received_ = 0;
  std::uint64_t acknowledged_ = 0;
  Clock::time_point last_heard_ = Clock::now();
  Clock::time_point last_told_;
};

}  // namespace redraft::net
