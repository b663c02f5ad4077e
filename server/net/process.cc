#include "server/net/process.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <pthread.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <csignal>
#include <cstddef>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <utility>

#include "base/unique_fd.h"
#include "server/net/peer_network.h"
#include "server/net/say.h"

namespace redraft::net {
namespace {

// Listeners, log segments, snapshots, loops and links to peers. Redis reserves 32 (CONFIG_MIN_RESERVED_FDS).
constexpr rlim_t kReservedDescriptors = 64 + PeerNetwork::kInboundMax;
constexpr rlim_t kDescriptorsPerIoThread = 6;  // four of its loop, and two doorbells

Error cannot_daemonize(const char* call) {
  return Error{ErrorCode::kIo, fmt::format("Cannot daemonize: {}: {}", call, std::strerror(errno))};
}

}  // namespace

Status daemonize() {
  const pid_t child = fork();
  if (child < 0) return cannot_daemonize("fork");
  if (child > 0) _exit(0);
  setsid();
  UniqueFd null(open("/dev/null", O_RDWR | O_CLOEXEC));
  if (!null.valid()) return cannot_daemonize("open /dev/null");
  for (const int standard : {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO}) dup2(null.get(), standard);
  if (null.get() <= STDERR_FILENO) null.release();  // it is one of the standard streams itself
  return Done{};
}

namespace {

bool systemd_supervises = false;

// The protocol of sd_notify(3): one datagram. The result is 0 or an errno.
int notify_systemd(const char* socket_name, const std::string& state) {
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  const std::size_t size = std::strlen(socket_name);
  if (size == 0 || size >= sizeof(address.sun_path)) return EINVAL;
  std::memcpy(address.sun_path, socket_name, size);
  if (socket_name[0] == '@') address.sun_path[0] = '\0';  // an abstract name
  const UniqueFd fd(socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0));
  if (!fd.valid()) return errno;
  const auto length = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + size);
  const ssize_t sent =
      sendto(fd.get(), state.data(), state.size(), MSG_NOSIGNAL, reinterpret_cast<const sockaddr*>(&address), length);
  return sent < 0 ? errno : 0;
}

bool begin_under_systemd() {
  const char* socket_name = std::getenv("NOTIFY_SOCKET");
  if (socket_name == nullptr) {
    say::warning("systemd supervision error: NOTIFY_SOCKET not found!");
    return false;
  }
  if (const int failure = notify_systemd(socket_name, "STATUS=Redis is loading...\n"); failure != 0) {
    say::warning("systemd supervision error: sd_notify: {}", std::strerror(failure));
    return false;
  }
  systemd_supervises = true;
  say::notice(
      "Supervised by systemd. Please make sure you set appropriate values for TimeoutStartSec and TimeoutStopSec in "
      "your service unit.");
  return true;
}

bool begin_under_upstart() {
  if (std::getenv("UPSTART_JOB") == nullptr) {
    say::warning("upstart supervision requested, but UPSTART_JOB not found!");
    return false;
  }
  say::notice("supervised by upstart, will stop to signal readiness.");
  std::raise(SIGSTOP);
  unsetenv("UPSTART_JOB");
  return true;
}

}  // namespace

bool is_supervised(std::string_view mode) {
  const bool detects = mode == "auto";
  if (mode == "upstart" || (detects && std::getenv("UPSTART_JOB") != nullptr)) return begin_under_upstart();
  if (mode == "systemd" || (detects && std::getenv("NOTIFY_SOCKET") != nullptr)) return begin_under_systemd();
  return false;
}

void tell_service_manager(const std::string& state) {
  const char* socket_name = systemd_supervises ? std::getenv("NOTIFY_SOCKET") : nullptr;
  if (socket_name == nullptr) return;
  if (const int failure = notify_systemd(socket_name, state); failure != 0) {
    say::warning("systemd supervision error: sd_notify: {}", std::strerror(failure));
  }
}

PidFile::PidFile(std::string path) : path_(std::move(path)) {
  if (path_.empty()) return;
  std::FILE* file = std::fopen(path_.c_str(), "w");
  if (file == nullptr) {
    say::warning("Failed to write PID file: {}", std::strerror(errno));
    path_.clear();
    return;
  }
  std::fprintf(file, "%d\n", static_cast<int>(getpid()));
  std::fclose(file);
}

PidFile::~PidFile() {
  if (!path_.empty()) unlink(path_.c_str());
}

// The kernel gives the lowest descriptor that is free, so a high one tells that few are left, whoever has the others.
bool descriptors_are_scarce(int fd) {
  constexpr rlim_t kSpare = 16;  // for a few operators, and for the files that the node opens meanwhile
  rlimit limit{};
  return getrlimit(RLIMIT_NOFILE, &limit) == 0 && static_cast<rlim_t>(fd) + kSpare >= limit.rlim_cur;
}

std::uint64_t take_all_descriptors() {
  rlimit limit{};
  if (getrlimit(RLIMIT_NOFILE, &limit) != 0) return 0;
  const rlimit all{limit.rlim_max, limit.rlim_max};
  if (setrlimit(RLIMIT_NOFILE, &all) == 0) limit = all;
  return limit.rlim_cur - std::min<rlim_t>(limit.rlim_cur, kReservedDescriptors);
}

Result<std::uint32_t> raise_descriptor_limit(std::uint32_t maxclients, std::uint64_t io_threads) {
  rlimit limit{};
  if (getrlimit(RLIMIT_NOFILE, &limit) != 0) {
    say::warning(
        "Unable to obtain the current NOFILE limit ({}), assuming 1024 and setting the max clients "
        "configuration accordingly.",
        std::strerror(errno));
    return maxclients;
  }
  const rlim_t reserved = kReservedDescriptors + (io_threads - 1) * kDescriptorsPerIoThread;
  const rlim_t wanted = maxclients + reserved;
  const rlim_t before = limit.rlim_cur;
  if (before >= wanted) return maxclients;
  limit.rlim_cur = wanted;
  limit.rlim_max = std::max(limit.rlim_max, wanted);  // a privileged process may raise the hard limit too
  int failure = setrlimit(RLIMIT_NOFILE, &limit) == 0 ? 0 : errno;
  if (failure != 0) {
    getrlimit(RLIMIT_NOFILE, &limit);
    limit.rlim_cur = std::min(wanted, limit.rlim_max);
    if (setrlimit(RLIMIT_NOFILE, &limit) != 0) failure = errno;
  }
  getrlimit(RLIMIT_NOFILE, &limit);
  if (limit.rlim_cur >= wanted) {
    say::notice("Increased maximum number of open files to {} (it was originally set to {}).", wanted, before);
    return maxclients;
  }
  if (limit.rlim_cur <= reserved) {
    return Error{ErrorCode::kInvalid,
                 fmt::format("Your current 'ulimit -n' of {} is not enough for the server to start. Please increase "
                             "your open file limit to at least {}. Exiting.",
                             before, wanted)};
  }
  const auto fits = static_cast<std::uint32_t>(limit.rlim_cur - reserved);
  say::warning("You requested maxclients of {} requiring at least {} max file descriptors.", maxclients, wanted);
  say::warning("Server can't set maximum open files to {} because of OS error: {}.", wanted, std::strerror(failure));
  say::warning(
      "Current maximum open files is {}. maxclients has been reduced to {} to compensate for low ulimit. If "
      "you need higher maxclients increase 'ulimit -n'.",
      limit.rlim_cur, fits);
  return fits;
}

void raise_stack_limit() {
  constexpr rlim_t kWanted = rlim_t{8} << 20;
  constexpr rlim_t kNeeded = rlim_t{2} << 20;
  rlimit limit{};
  if (getrlimit(RLIMIT_STACK, &limit) == 0 && limit.rlim_cur < kWanted) {
    limit.rlim_cur = std::min(kWanted, limit.rlim_max);
    if (setrlimit(RLIMIT_STACK, &limit) != 0 || limit.rlim_cur < kNeeded) {
      say::warning(
          "Cannot raise the stack limit to 2 MiB: a deeply nested script can crash this node. Raise 'ulimit -s'.");
    }
  }
  // glibc chose the size for new threads when the process started: the old limit, or 2 MiB if there was none.
  pthread_attr_t attributes;
  if (pthread_getattr_default_np(&attributes) != 0) return;
  std::size_t size = 0;
  if (pthread_attr_getstacksize(&attributes, &size) == 0 && size < kWanted) {
    pthread_attr_setstacksize(&attributes, kWanted);
    pthread_setattr_default_np(&attributes);
  }
  pthread_attr_destroy(&attributes);
}

void ignore_signals() {
  std::signal(SIGPIPE, SIG_IGN);
  std::signal(SIGHUP, SIG_IGN);
}

std::vector<UniqueHandle<uv_signal_t>> watch_stop_signals(Loop& loop, void* owner, uv_signal_cb notify) {
  const auto init = [&loop](uv_signal_t* handle) { return uv_signal_init(loop.get(), handle); };
  std::vector<UniqueHandle<uv_signal_t>> handles;
  for (const int number : {SIGTERM, SIGINT}) {
    uv_signal_start(handles.emplace_back(make_handle<uv_signal_t>(owner, init)).get(), notify, number);
  }
  return handles;
}

// libuv restores a signal's default action when its last handle closes, so these stay open, on a loop that never runs.
void ignore_stop_signals() {
  static std::pair<int, uv_signal_t> watchers[] = {{SIGTERM, {}}, {SIGINT, {}}};
  const auto ignore = [](uv_signal_t*, int) {};
  uv_loop_t* const loop = uv_default_loop();  // null if the process has no descriptors left
  for (auto& [number, handle] : watchers) {
    if (loop != nullptr && uv_signal_init(loop, &handle) == 0) uv_signal_start(&handle, ignore, number);
  }
}

}  // namespace redraft::net
