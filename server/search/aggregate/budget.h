#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "base/result.h"
#include "server/search/request.h"
#include "server/search/syntax.h"

namespace redraft::search::aggregate {

inline constexpr std::size_t kClausesMax = 128;
inline constexpr std::size_t kColumnsMax = 2048;
inline constexpr std::size_t kPipelineBytesMax = std::size_t{256} << 10;  // of all clauses, without query and PARAMS
inline constexpr std::size_t kExpressionDepthMax = 128;
inline constexpr std::size_t kStringBytesMax = std::size_t{8} << 20;  // of a string that `format` builds

// The limits on a running aggregation. Tests lower them.
struct Limits {
  std::size_t scan_bytes = std::size_t{256} << 20;  // for each shard
  std::size_t merge_bytes = std::size_t{1} << 30;
  std::size_t row_bytes = std::size_t{64} << 20;
  std::size_t load_steps = std::size_t{1} << 24;  // for loading the fields of one row, which yields to Raft
  std::size_t row_steps = std::size_t{1} << 20;   // for the expressions and array expansions of one row
  MemoryMax memory = {};  // for each phase, not counting the partial results that the merge receives
};

// Returns `before`, the client's `text` in backquotes and cut to a readable length, and `after`.
[[nodiscard]] inline Error invalid_at(std::string_view before, std::string_view text, std::string_view after = {}) {
  return invalid_input(std::string(before).append(quoted_excerpt(text)).append(after));
}

inline constexpr std::string_view kTooManySteps = "ERR The aggregation needs too many steps for a single row";

// Counts the steps (request.h) and the memory of one phase of an aggregation, and keeps its first error. Work may go on
// after an error, but its results are discarded.
class Budget {
 public:
  Budget(const Limits& limits, std::size_t memory_max) : limits_(limits), memory_max_(memory_max) {}

  void charge(std::size_t steps, std::size_t bytes = 0) { steps_ += steps + bytes / kBytesPerStep; }
  [[nodiscard]] std::size_t steps() const { return steps_; }

  // The work for one row cannot be split between slices, so it has a limit. `charge_row` returns `ok()`.
  void begin_row() { row_steps_ = 0; }
  bool charge_row(std::size_t steps, std::size_t bytes = 0) {
    charge(steps, bytes);
    row_steps_ += steps + bytes / kBytesPerStep;
    if (row_steps_ > limits_.row_steps) fail(kTooManySteps);
    return ok();
  }
  bool check_row_size(std::size_t bytes) {
    if (bytes > limits_.memory.bytes) fail(limits_.memory.message);
    if (bytes > limits_.row_bytes) fail_above("ERR A row of the aggregation is larger than ", limits_.row_bytes);
    return ok();
  }

  void hold(std::size_t bytes) {
    memory_ += bytes;
    if (memory_ > input_bytes_ && memory_ - input_bytes_ > limits_.memory.bytes) fail(limits_.memory.message);
    if (memory_ > memory_max_) fail_above("ERR The aggregation needs more memory than ", memory_max_);
  }
  void hold_input(std::size_t bytes) {
    input_bytes_ += bytes;
    hold(bytes);
  }
  void release_input(std::size_t bytes) {
    input_bytes_ -= bytes;
    release(bytes);
  }
  void release(std::size_t bytes) { memory_ -= bytes; }
  [[nodiscard]] std::size_t memory() const { return memory_; }

  void fail(std::string_view message) {
    if (ok()) error_ = invalid_input(std::string(message));
  }
  void fail_above(std::string_view message, std::size_t bytes) {
    if (ok()) fail(std::string(message).append(std::to_string(bytes)).append(" bytes"));
  }
  [[nodiscard]] bool ok() const { return !error_.has_value(); }
  [[nodiscard]] const Error& error() const { return *error_; }

 private:
  static constexpr std::size_t kBytesPerStep = 64;

  Limits limits_;
  std::size_t memory_max_;
  std::size_t memory_ = 0;
  std::size_t input_bytes_ = 0;  // the part of `memory_` that partial results take
  std::size_t steps_ = 0;
  std::size_t row_steps_ = 0;
  std::optional<Error> error_;
};

}  // namespace redraft::search::aggregate
