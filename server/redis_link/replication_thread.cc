#include "server/redis_link/replication_thread.h"

#include <fmt/core.h>
#include <poll.h>
#include <pthread.h>
#include <sys/eventfd.h>

#include <cstdint>
#include <string>
#include <tuple>
#include <utility>

#include "resp/number.h"
#include "server/net/say.h"

namespace redraft::redis_link {
namespace {

constexpr int kReconnectDelay_ms = 1000;

}  // namespace

ReplicationThread::ReplicationThread(const net::SharedSettings& settings)
    : settings_(settings), interrupt_(eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) {}

ReplicationThread::~ReplicationThread() {
  {
    const std::lock_guard lock(mutex_);
    stopping_ = true;
    eventfd_write(interrupt_.get(), 1);
  }
  if (thread_.joinable()) thread_.join();
}

void ReplicationThread::start(const net::SourceLink::Source& source) {
  Replication::Options options;
  options.internal_socket = source.internal_socket;
  options.databases = source.databases;
  options.source.address = {source.host, source.port};
  options.source.user = source.user;
  options.source.password = source.password;
  options.source.directory = source.directory;
  options.source.by_tls = source.by_tls;
  set_source(std::move(options));
}

void ReplicationThread::set_source(std::optional<Replication::Options> options) {
  if (!options && !thread_.joinable()) return;
  {
    const std::lock_guard lock(mutex_);
    if (view_.syncing) say::warning("REPLICAOF: a full resync was interrupted; discarding the keys loaded so far");
    options_ = std::move(options);
    view_ = {};
    if (options_) view_.host = options_->source.address.host;
    eventfd_write(interrupt_.get(), 1);
  }
  if (thread_.joinable()) return;
  thread_ = std::thread([this] { run(); });
  pthread_setname_np(thread_.native_handle(), "replicaof");
}

void ReplicationThread::run() {
  for (;;) {
    std::optional<Replication::Options> options = current_options();
    if (options && options->source.by_tls) {
      options->source.tls = settings_.get().tls;
      if (options->source.tls == nullptr) options.reset();  // CONFIG SET has turned TLS off, and new options follow
    }
    if (options) {
      replicate(*options);
    } else {
      std::ignore = interrupted(-1);
    }
    const std::lock_guard lock(mutex_);
    if (stopping_) return;
  }
}

std::optional<Replication::Options> ReplicationThread::current_options() {
  const std::lock_guard lock(mutex_);
  eventfd_t changes = 0;
  if (!stopping_) eventfd_read(interrupt_.get(), &changes);
  return options_;
}

bool ReplicationThread::interrupted(int timeout_ms) const {
  pollfd polled{interrupt_.get(), POLLIN, 0};
  return poll(&polled, 1, timeout_ms) > 0;
}

void ReplicationThread::replicate(const Replication::Options& options) {
  Replication replication(options, interrupt_.get(),
                          [&](const replica::local::SourceView& view) { report(options, view); });
  const std::string reason = replication.run().message;
  if (interrupted(0)) return;
  replica::local::SourceView down = view();
  if (down.up) last_error_.clear();
  const std::string error = fmt::format("REPLICAOF: the link to {}:{} is down, reconnecting: {}",
                                        options.source.address.host, options.source.address.port, reason);
  if (std::exchange(last_error_, error) != error) say::warning("{}", error);
  down.up = down.syncing = false;
  down.error = reason;
  report(options, down);
  std::ignore = interrupted(kReconnectDelay_ms);
}

// A connection may keep running briefly after the options have changed. Its reports are ignored.
void ReplicationThread::report(const Replication::Options& options, replica::local::SourceView view) {
  view.host = options.source.address.host;
  view.port = static_cast<std::uint16_t>(resp::parse_uint64(options.source.address.port).value_or(0));
  const std::lock_guard lock(mutex_);
  if (interrupted(0)) return;
  view.down_monotonic_s = view.up ? 0 : (view_.down_monotonic_s != 0 ? view_.down_monotonic_s : monotonic_s());
  view_ = std::move(view);
}

replica::local::SourceView ReplicationThread::view() const {
  const std::lock_guard lock(mutex_);
  return view_;
}

}  // namespace redraft::redis_link
