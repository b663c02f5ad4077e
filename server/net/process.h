#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "server/net/handle.h"

namespace redraft::net {

// Goes to the background as redis-server does: a child in a session of its own, standard streams on /dev/null. Before
// any thread or loop exists.
[[nodiscard]] Status daemonize();

// `mode` is redis.conf's `supervised`: no, auto, systemd or upstart. True when such a service manager started this
// process and knows now that it is starting; it is not to leave for the background then.
[[nodiscard]] bool is_supervised(std::string_view mode);
// A state as sd_notify(3) has it, like "READY=1"; nothing happens unless systemd supervises.
void tell_service_manager(const std::string& state);

// Written at start, removed at the end. A file that cannot be written is a warning and no reason not to serve.
class PidFile {
 public:
  // Empty `path`: none.
  explicit PidFile(std::string path);
  ~PidFile();
  PidFile(const PidFile&) = delete;
  PidFile& operator=(const PidFile&) = delete;

 private:
  std::string path_;
};

// Raises RLIMIT_NOFILE so that `maxclients` connections fit beside our own files and those of `io_threads`, and
// returns how many fit: fewer when the hard limit forbids it. An error when not even one would.
[[nodiscard]] Result<std::uint32_t> raise_descriptor_limit(std::uint32_t maxclients, std::uint64_t io_threads);
// Raises it as far as the system allows; returns how many descriptors clients may have.
[[nodiscard]] std::uint64_t take_all_descriptors();
// Judged by one that was just opened.
[[nodiscard]] bool descriptors_are_scarce(int fd);

// Gives the main thread and all later threads a stack of at least 8 MiB, whatever `ulimit -s` says. The deepest script
// needs more than 1 MiB, and would otherwise crash every node that has less. Warns if the hard limit is too low.
void raise_stack_limit();

// SIGPIPE and SIGHUP end nothing: a write to a closed socket is an error like others, and a lost terminal is none.
void ignore_signals();
[[nodiscard]] std::vector<UniqueHandle<uv_signal_t>> watch_stop_signals(Loop& loop, void* owner, uv_signal_cb notify);
// Keeps a further SIGTERM or SIGINT from killing a process that is exiting. Call it before closing their libuv handles.
void ignore_stop_signals();

}  // namespace redraft::net
