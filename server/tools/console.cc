#include "server/tools/console.h"

#include <fmt/core.h>
#include <unistd.h>

#include <algorithm>
#include <iostream>
#include <utility>

namespace redraft::tools {
namespace {

void write_to(std::FILE* file, std::string_view text) {
  std::fwrite(text.data(), 1, text.size(), file);
}

}  // namespace

std::string format_table(const Table& rows) {
  std::vector<std::size_t> widths(rows.front().size());
  for (const auto& row : rows) {
    for (std::size_t i = 0; i < row.size(); ++i) widths[i] = std::max(widths[i], row[i].size());
  }
  std::string text;
  for (const auto& row : rows) {
    if (!text.empty()) text += '\n';
    for (std::size_t i = 0; i < row.size(); ++i)
      text += fmt::format("{:{}}", row[i].empty() ? "-" : row[i], widths[i] + 2);
    text.erase(text.find_last_not_of(' ') + 1);
  }
  return text;
}

Console::Console(bool as_json, bool assume_yes) : as_json_(as_json), assume_yes_(assume_yes) {
  json_.begin_object();
}

void Console::print(std::string_view line) {
  if (as_json_) return;
  erase_bar();
  write_to(output_, fmt::format("{}\n", line));
}

void Console::flush_json() {
  const std::string text = json_.take();
  if (as_json_) write_to(output_, text + "\n");
}

void Console::note(std::string_view line) {
  erase_bar();
  std::fflush(output_);
  write_to(stderr, fmt::format("{}\n", line));
}

Progress Console::progress_bar(std::string label) {
  if (isatty(STDERR_FILENO) == 0) return [](std::uint64_t, std::uint64_t) {};
  return [this, label = std::move(label)](std::uint64_t done, std::uint64_t total) { draw_bar(label, done, total); };
}

void Console::draw_bar(std::string_view label, std::uint64_t done, std::uint64_t total) {
  constexpr std::uint64_t kWidth = 40;
  const auto now = std::chrono::steady_clock::now();
  if (bar_is_shown_ && now < next_bar_) return;
  next_bar_ = now + std::chrono::milliseconds(100);
  bar_is_shown_ = true;
  const std::uint64_t percent = total == 0 ? 0 : std::min(done, total) * 100 / total;
  // The cursor returns to the start of the line, so that other output overwrites the bar.
  write_to(stderr,
           fmt::format("\x1b[K{} [{:{}}] {:3}%\r", label, std::string(percent * kWidth / 100, '#'), kWidth, percent));
}

void Console::erase_bar() {
  if (std::exchange(bar_is_shown_, false)) write_to(stderr, "\x1b[K");
}

Status Console::check_can_confirm() const {
  if (assume_yes_ || isatty(STDIN_FILENO) != 0) return Done{};
  return refusal("Nothing was changed. Standard input is not a terminal, so confirm with --yes");
}

Status Console::confirm(std::string_view consequence) {
  if (assume_yes_) return Done{};
  note(consequence);
  if (Status possible = check_can_confirm(); !possible) return possible;
  write_to(stderr, "Continue? [y/N] ");
  std::string answer;
  std::getline(std::cin, answer);
  if (answer == "y" || answer == "Y" || answer == "yes") return Done{};
  return refusal("Cancelled");
}

Error Console::usage_error(std::string message) {
  exit_status_ = kUsageStatus;
  return refusal(std::move(message));
}

int Console::finish(const Status& status) {
  erase_bar();
  if (!status && exit_status_ == 0) exit_status_ = 1;
  json_.name("ok").boolean(exit_status_ == 0);
  if (!status) json_.name("error").text(status.error().message);
  json_.end_object();
  flush_json();
  if (!status && !as_json_) note(status.error().message);
  if (std::fflush(output_) == 0 && std::ferror(output_) == 0) return exit_status_;
  std::perror("Cannot write the result");
  return std::max(exit_status_, 1);
}

Status wait_with_notes(std::chrono::seconds timeout, Console& console,
                       const std::function<Status(client::Wait&)>& attempt) {
  using std::chrono::steady_clock;
  constexpr std::chrono::seconds kFirstNoteDelay{2};
  constexpr std::chrono::seconds kNoteInterval{5};
  auto next_note = steady_clock::now() + kFirstNoteDelay;
  std::string noted;
  client::Wait wait(timeout);
  const Status done = wait.until([&] {
    Status outcome = attempt(wait);
    if (client::failed_with(outcome, ErrorCode::kLoading)) wait.progressed();
    if (!outcome && outcome.error().message != noted && steady_clock::now() >= next_note) {
      noted = outcome.error().message;
      console.note("Waiting. " + noted);
      next_note = steady_clock::now() + kNoteInterval;
    }
    return outcome;
  });
  if (done || !client::may_retry(done.error())) return done;
  return refusal(fmt::format("Timed out after {} s. {}", timeout.count(), done.error().message));
}

}  // namespace redraft::tools
