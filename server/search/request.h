#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "resp/writer.h"

namespace redraft::store {
class Store;
}

namespace redraft::search {

struct Definition;
class Index;
struct Query;

// A read of an index runs in two phases, each in slices of bounded work. Every shard scans its own index and produces a
// partial result. One node then merges the partial results into the reply. A cluster of one shard does the same with a
// single partial result. A step is about 50 ns of work. Error messages are complete error lines for the client.

enum class Progress : bool { kMore, kDone };

// A limit on the bytes that a scan or a merge builds, in addition to their fixed limits.
struct MemoryMax {
  std::size_t bytes = SIZE_MAX;
  std::string_view message = {};  // a static error line

  [[nodiscard]] Error error() const { return {ErrorCode::kNoSpace, std::string(message)}; }
};

// The first phase. Keys may change between two slices. The result describes the keys as they are during the last slice.
class Scan {
 public:
  virtual ~Scan() = default;
  // Requires the same complete index in each call, updated for all changes of `store`, and a read in progress
  // (Store::begin_read). Keys and hash fields that have expired by the read's clock do not match. Until `encode` or
  // `take_result` is called, a further call after kDone brings the result up to date again.
  [[nodiscard]] virtual Result<Progress> advance(Index& index, const store::Store& store, std::size_t steps) = 0;
  // Encodes a part of the result, and needs neither the index nor the store. `take_result` encodes whatever is left.
  // Both functions require that `advance` has returned kDone.
  [[nodiscard]] virtual Progress encode(std::size_t /*steps*/) { return Progress::kDone; }
  [[nodiscard]] virtual std::string take_result() = 0;
};

// The second phase, which needs neither the index nor the store.
class Merge {
 public:
  virtual ~Merge() = default;
  [[nodiscard]] virtual Result<Progress> advance(std::size_t steps) = 0;
  // Writes the reply, or with a cursor its next page. Requires that `advance` has returned kDone.
  virtual void write(resp::Writer& reply, std::size_t rows_max) = 0;
  // Returns how many rows `write` has not written yet.
  [[nodiscard]] virtual std::size_t rows_left() const { return 0; }
  [[nodiscard]] virtual std::size_t memory() const { return 0; }
};

// A parsed FT.SEARCH, FT.AGGREGATE, FT.TAGVALS or FT.INFO. It owns copies of its arguments and of the definition, and
// must outlive its scans and merges.
class Request {
 public:
  struct CursorOptions {
    std::size_t rows = 0;  // for each page; 0: the client wants no cursor
    std::size_t idle_ms = 0;
  };

  virtual ~Request() = default;
  // Call it before any scan or merge begins.
  virtual void limit_memory(MemoryMax /*max*/) {}
  // Returns the query if the reply depends on its scores, so that the caller can set its statistics before any scan.
  [[nodiscard]] virtual Query* scored_query() { return nullptr; }
  [[nodiscard]] virtual std::unique_ptr<Scan> begin_scan() const = 0;
  // As `begin_scan`, if the merge will get no other partial result. The scan can then skip the rows before the page.
  [[nodiscard]] virtual std::unique_ptr<Scan> begin_sole_scan() const { return begin_scan(); }
  // `results` has the partial result of each shard. A malformed one makes `Merge::advance` fail.
  [[nodiscard]] virtual std::unique_ptr<Merge> begin_merge(std::vector<std::string> results) const = 0;
  [[nodiscard]] virtual CursorOptions cursor() const { return {}; }
  // Returns the value of TIMEOUT, which the caller enforces. 0 means no limit.
  [[nodiscard]] virtual std::uint64_t timeout_ms() const { return 0; }
};

// `arguments` are the whole command. Each function checks the syntax, the limits and the fields.
using Arguments = std::span<const std::string_view>;
[[nodiscard]] Result<std::unique_ptr<Request>> parse_search(const Definition& definition, Arguments arguments);
[[nodiscard]] Result<std::unique_ptr<Request>> parse_aggregate(const Definition& definition, Arguments arguments);
[[nodiscard]] Result<std::unique_ptr<Request>> parse_tag_values(const Definition& definition, Arguments arguments);
[[nodiscard]] Result<std::unique_ptr<Request>> parse_info(const Definition& definition, Arguments arguments);

}  // namespace redraft::search
