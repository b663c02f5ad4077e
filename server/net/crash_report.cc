#include "server/net/crash_report.h"

#include <execinfo.h>
#include <fcntl.h>
#include <signal.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <charconv>
#include <cstdint>
#include <cstdlib>
#include <exception>
#include <initializer_list>
#include <optional>
#include <string_view>

#include "base/check.h"
#include "base/out_of_memory.h"
#include "server/net/keepalive_thread.h"
#include "server/net/signal_stack.h"
#include "server/replica/group/poison/poison_reads.h"
#include "server/replica/state/logged_command.h"
#include "server/replica/version.h"

// The signal handler allocates nothing and takes no lock, since the heap or the logger may have caused the crash. The
// crash report therefore bypasses the logger and is plain text in every log-format.

namespace redraft::net {
namespace {

struct FatalSignal {
  int number;
  std::string_view name;
  struct sigaction previous;
};
std::array<FatalSignal, 5> fatal_signals{{{SIGSEGV, "SIGSEGV", {}},
                                          {SIGBUS, "SIGBUS", {}},
                                          {SIGFPE, "SIGFPE", {}},
                                          {SIGILL, "SIGILL", {}},
                                          {SIGABRT, "SIGABRT", {}}}};

std::string report_path;
const ApplyRecordFile* reported_record = nullptr;
std::terminate_handler previous_terminate = nullptr;
std::atomic_flag reporting = ATOMIC_FLAG_INIT;

// One part of a line: text, or a number in decimal.
class Word {
 public:
  Word(std::string_view text) : text_(text) {}
  Word(const char* text) : text_(text) {}
  Word(std::uint64_t number) : size_(std::to_chars(digits_.begin(), digits_.end(), number).ptr - digits_.data()) {}
  [[nodiscard]] std::string_view text() const { return size_ != 0 ? std::string_view(digits_.data(), size_) : text_; }

 private:
  std::string_view text_;
  std::array<char, 20> digits_{};
  std::size_t size_ = 0;
};

void write_line(int fd, std::initializer_list<Word> words) {
  std::array<char, 1024> line{};
  std::size_t size = 0;
  for (const Word& word : words) size += word.text().copy(line.data() + size, line.size() - 1 - size);
  line[size++] = '\n';
  // The process is about to end, so a failure cannot be reported anywhere.
  [[maybe_unused]] const ssize_t written = write(fd, line.data(), size);
}

void write_running_work(int fd) {
  if (const auto command = reported_record->record().running()) {
    write_line(fd, {"Applying the command '", replica::logged_name(command->id), "' at log index ",
                    command->place.index, ", position ", command->place.position});
  } else {
    write_line(fd, {"No command from the Raft log was being applied"});
  }
  if (reported_record->record().indexing().running()) write_line(fd, {"Updating a search index"});
  const commands::CommandId read = reported_record->record().reads().running.read.command;
  if (read != commands::CommandId::kNone) write_line(fd, {"Running the read '", replica::logged_name(read), "'"});
}

void write_report(std::string_view signal_name) {
  const int file =
      report_path.empty() ? STDOUT_FILENO : open(report_path.c_str(), O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0644);
  const int fd = file < 0 ? STDERR_FILENO : file;
  write_line(fd, {"=== REDRAFT BUG REPORT START ==="});
  write_line(fd, {"redraft ", replica::kRedraftVersion, ", commit ", replica::kRedraftCommit, ", pid ",
                  static_cast<std::uint64_t>(getpid()), ", crashed by ", signal_name});
  if (!last_failure().empty()) write_line(fd, {"Reason: ", last_failure()});
  if (reported_record != nullptr) write_running_work(fd);
  write_line(fd, {"Stack trace:"});
  std::array<void*, 64> frames{};
  backtrace_symbols_fd(frames.data(), backtrace(frames.data(), static_cast<int>(frames.size())), fd);
  write_line(fd, {"=== REDRAFT BUG REPORT END ==="});
}

// Tells the next process and the peers to refuse the read that is running on this thread, if there is one.
void blame_running_read() {
  static std::optional<replica::RunningRead::Frame> frame;
  if (reported_record->record().indexing().running()) return;
  frame = replica::RunningRead::blame();
  if (frame) KeepaliveThread::send_last_frame({frame->data(), frame->size()});
}

void on_fatal_signal(int number, siginfo_t* info, void* /*context*/) {
  const bool is_fault = info->si_code > 0;  // raised by an instruction, not sent by a process
  const bool is_node = reported_record != nullptr;
  if (number == SIGBUS && is_fault && is_node && reported_record->detach_after_fault(info->si_addr)) return;
  const FatalSignal& fatal = *std::ranges::find(fatal_signals, number, &FatalSignal::number);
  constexpr unsigned kReportTimeout_s = 10;
  alarm(kReportTimeout_s);  // SIGALRM ends a process whose report hangs
  if (!reporting.test_and_set()) {
    // A signal from another process, such as a watchdog, says no more about the running read than SIGKILL does.
    if (is_node && (is_fault || info->si_pid == getpid())) {
      if (!OnOutOfMemory::is_aborting()) reported_record->record().note_fault();
      blame_running_read();
    }
    write_report(fatal.name);
  }
  // Restore the previous signal action, which ends the process with the usual status and core dump. After a fault, the
  // faulting instruction raises the signal again when this handler returns.
  sigaction(number, &fatal.previous, nullptr);
  if (!is_fault) raise(number);
}

[[noreturn]] void on_terminate() {
  try {
    if (const std::exception_ptr exception = std::current_exception()) std::rethrow_exception(exception);
  } catch (const std::exception& exception) {
    note_failure({"uncaught exception: ", exception.what()});
  } catch (...) {
    note_failure({"uncaught exception"});
  }
  previous_terminate();
  std::abort();
}

}  // namespace

CrashReporter::CrashReporter(const std::string& log_file, const ApplyRecordFile* apply_record) {
  ensure(reported_record == nullptr, "a process has one crash reporter");
  report_path = log_file;
  reported_record = apply_record;
  // The first call of backtrace loads a library, which a signal handler must not do.
  void* frame = nullptr;
  backtrace(&frame, 1);
  use_signal_stack();
  struct sigaction action{};
  action.sa_sigaction = on_fatal_signal;
  action.sa_flags = SA_SIGINFO | SA_ONSTACK;
  for (FatalSignal& fatal : fatal_signals) sigaction(fatal.number, &action, &fatal.previous);
  previous_terminate = std::set_terminate(on_terminate);
}

CrashReporter::~CrashReporter() {
  std::set_terminate(previous_terminate);
  for (const FatalSignal& fatal : fatal_signals) sigaction(fatal.number, &fatal.previous, nullptr);
  reported_record = nullptr;
}

void crash_on_purpose(replica::CrashKind kind) {
  if (kind == replica::CrashKind::kKill) raise(SIGKILL);
  if (kind == replica::CrashKind::kSegfault) raise(SIGSEGV);
  fail("DEBUG POISON ABORT was applied");
}

}  // namespace redraft::net
