#pragma once

#include <chrono>
#include <cstdint>
#include <cstdio>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "base/json.h"
#include "base/result.h"
#include "server/client/wait.h"
#include "server/tools/progress.h"

namespace redraft::tools {

// The exit status for a wrong command line (EX_USAGE). No command uses it for anything else.
inline constexpr int kUsageStatus = 64;

[[nodiscard]] inline Error refusal(std::string message) {
  return {ErrorCode::kInvalid, std::move(message)};
}

using Table = std::vector<std::vector<std::string>>;  // the first row has the titles
[[nodiscard]] std::string format_table(const Table& rows);

// The operator's terminal. A command reports its result twice, as text and as JSON, and the console prints one of
// them. Notes, questions, errors and progress go to standard error.
class Console {
 public:
  Console(bool as_json, bool assume_yes);

  // Prints a line of the result, unless JSON is wanted.
  void print(std::string_view line);
  // The result as an object that is open for members. `finish` adds "ok" and "error".
  [[nodiscard]] Json& json() { return json_; }
  // Writes out the JSON so far, so that a long result needs no memory.
  void flush_json();
  // Sends the result to standard error, because the command writes a file to standard output.
  void free_standard_output() { output_ = stderr; }

  void note(std::string_view line);
  // Returns a function that draws a progress bar if standard error is a terminal.
  [[nodiscard]] Progress progress_bar(std::string label);
  // Fails if `confirm` would fail without asking.
  [[nodiscard]] Status check_can_confirm() const;
  // Describes a destructive step, and fails unless the operator agrees to it.
  [[nodiscard]] Status confirm(std::string_view consequence);

  void set_exit_status(int status) { exit_status_ = status; }
  [[nodiscard]] Error usage_error(std::string message);
  // Prints the end of the result, and returns the exit status.
  [[nodiscard]] int finish(const Status& status);

 private:
  void draw_bar(std::string_view label, std::uint64_t done, std::uint64_t total);
  void erase_bar();

  const bool as_json_;
  const bool assume_yes_;
  std::FILE* output_ = stdout;
  Json json_;
  int exit_status_ = 0;
  bool bar_is_shown_ = false;
  std::chrono::steady_clock::time_point next_bar_;
};

// Runs a client::Wait. If it takes long, shows the reason that `attempt` gives. A node that loads makes progress.
[[nodiscard]] Status wait_with_notes(std::chrono::seconds timeout, Console& console,
                                     const std::function<Status(client::Wait&)>& attempt);

}  // namespace redraft::tools
