#include "server/http/http_port.h"

#include <fmt/core.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <thread>
#include <utility>

#include "base/check.h"
#include "base/unique_fd.h"
#include "server/http/health.h"
#include "server/http/history.h"
#include "server/http/http_server.h"
#include "server/http/metrics.h"
#include "server/http/page.h"
#include "server/http/status.h"
#include "server/node_link/node_link.h"

namespace redraft::http {
namespace {

using node_link::Clock;
using node_link::NodeLink;

using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr milliseconds kShortInterval{250};  // short sampling interval, to notice the end of startup or of an election
constexpr seconds kStatusTimeout{10};        // timeout for the node's status replies
constexpr milliseconds kReadTimeout{1000};   // timeout for the readiness read
constexpr int kAcceptedAtOnce = 64;

bool is_missing(int error) {
  return error == EADDRNOTAVAIL || error == EAFNOSUPPORT || error == EPROTONOSUPPORT;
}

// Opens a listening socket. On failure the result is not valid, and errno is set.
UniqueFd listen_at(const sockaddr_storage& address) {
  UniqueFd fd(socket(address.ss_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0));
  if (!fd.valid()) return fd;
  const int on = 1;
  setsockopt(fd.get(), SOL_SOCKET, SO_REUSEADDR, &on, sizeof(on));
  if (address.ss_family == AF_INET6) setsockopt(fd.get(), IPPROTO_IPV6, IPV6_V6ONLY, &on, sizeof(on));
  const socklen_t size = address.ss_family == AF_INET6 ? sizeof(sockaddr_in6) : sizeof(sockaddr_in);
  if (bind(fd.get(), reinterpret_cast<const sockaddr*>(&address), size) != 0 || listen(fd.get(), SOMAXCONN) != 0) {
    fd.reset();
  }
  return fd;
}

}  // namespace

class HttpPort::Thread {
 public:
  Thread(std::vector<UniqueFd> listeners, const std::string& node_socket, bool show_arguments)
      : listeners_(std::move(listeners)),
        show_arguments_(show_arguments),
        stop_(eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)),
        status_link_(node_socket),
        read_link_(node_socket),
        server_([this](const Request& request) { route(request); }) {}
  ~Thread() {
    const std::uint64_t one = 1;
    [[maybe_unused]] const ssize_t written = write(stop_.get(), &one, sizeof(one));
    if (thread_.joinable()) thread_.join();
  }
  Thread(const Thread&) = delete;
  Thread& operator=(const Thread&) = delete;

  // Returns false if the thread cannot be started.
  [[nodiscard]] bool start() {
    if (!stop_.valid() || !server_.ok()) return false;
    try {
      thread_ = std::thread([this] { run(); });
    } catch (const std::system_error&) {
      return false;
    }
    pthread_setname_np(thread_.native_handle(), "http");
    return true;
  }

 private:
  void run();
  void accept_from(int listener);
  void sample();
  void route(const Request& request);
  void answer_metrics(std::uint64_t number);
  void answer_readiness(const Request& request);

  std::vector<UniqueFd> listeners_;
  bool show_arguments_;
  UniqueFd stop_;
  NodeLink status_link_;
  NodeLink read_link_;
  History history_;
  Clock::time_point now_ = Clock::now();
  Clock::time_point next_sample_;
  bool sampling_ = false;
  bool reading_ = false;  // the readiness read that `sample` sent is still in flight
  HttpServer server_;
  std::thread thread_;
};

void HttpPort::Thread::run() {
  for (;;) {
    if (now_ >= next_sample_) sample();
    std::vector<pollfd> polled{{stop_.get(), POLLIN, 0}, {server_.poll_fd(), POLLIN, 0}};
    for (const NodeLink* link : {&status_link_, &read_link_}) polled.push_back({link->fd(), link->events(), 0});
    for (const UniqueFd& listener : listeners_) polled.push_back({listener.get(), POLLIN, 0});
    // The links to the node check their timeouts in each call of `serve`, so an occasional wake-up is enough.
    const milliseconds timeout =
        std::min(server_.poll_timeout(),
                 read_link_.waits() || !history_.knows_leader() ? milliseconds(100) : milliseconds(1000));
    const int ready = poll(polled.data(), polled.size(), static_cast<int>(timeout.count()));
    if (ready < 0) std::this_thread::sleep_for(kShortInterval);  // a signal, or the kernel lacks resources for now
    now_ = Clock::now();
    if (polled[0].revents != 0) return;
    for (std::size_t i = 0; i < listeners_.size(); ++i) {
      if (polled[4 + i].revents != 0) accept_from(listeners_[i].get());
    }
    status_link_.serve(now_);
    read_link_.serve(now_);
    server_.serve(now_);
  }
}

void HttpPort::Thread::accept_from(int listener) {
  for (int i = 0; i < kAcceptedAtOnce; ++i) {
    sockaddr_storage address{};
    socklen_t size = sizeof(address);
    UniqueFd fd(accept4(listener, reinterpret_cast<sockaddr*>(&address), &size, SOCK_NONBLOCK | SOCK_CLOEXEC));
    if (!fd.valid()) return;
    server_.add(std::move(fd), address, size);
  }
}

// Samples the node's status for the page, even if no client views it. The page can then show the last minutes at once,
// and still works when the node no longer answers.
void HttpPort::Thread::sample() {
  const bool serves = history_.knows_leader() && history_.read_error() == "";
  next_sample_ = now_ + (serves ? milliseconds(History::kStep) : kShortInterval);
  if (!std::exchange(reading_, true)) {
    read_link_.ask(readiness_read(), now_ + kReadTimeout, [this](const std::vector<Reply>& replies) {
      reading_ = false;
      history_.add_read(read_error_of(replies.empty() ? nullptr : replies.back().get()));
    });
  }
  if (std::exchange(sampling_, true)) return;
  status_link_.ask(status_commands(), now_ + kStatusTimeout, [this](std::vector<Reply> replies) {
    ensure(sampling_, "a sample is answered once");
    sampling_ = false;
    history_.add(std::move(replies), Clock::now());
  });
}

void HttpPort::Thread::route(const Request& request) {
  if (request.path == "/") {
    server_.answer(request.number, {.type = "text/html; charset=utf-8", .body = {}, .static_body = kPage});
  } else if (request.path == "/status.json") {
    server_.answer(request.number, {.type = "application/json", .body = status_json(history_, now_, show_arguments_)});
  } else if (request.path == "/metrics") {
    answer_metrics(request.number);
  } else if (is_check(request.path, "/livez")) {
    server_.answer(request.number, report("livez", liveness(history_.time_since_reply(now_)), request));
  } else if (is_check(request.path, "/readyz")) {
    answer_readiness(request);
  } else {
    server_.answer(
        request.number,
        {.status = 404, .body = "not found; this port serves /, /metrics, /livez, /readyz and /status.json\n"});
  }
}

void HttpPort::Thread::answer_metrics(std::uint64_t number) {
  status_link_.ask(metrics_commands(), now_ + kStatusTimeout, [this, number](const std::vector<Reply>& replies) {
    const std::string read_error = history_.read_error().value_or(read_error_of(nullptr));
    server_.answer(number, {.type = "text/plain; version=0.0.4; charset=utf-8",
                            .body = metrics(replies, read_error, history_.events(), show_arguments_)});
  });
}

// Answers /readyz from a fresh INFO reply, or from the last sampled one if the node does not provide a fresh one.
void HttpPort::Thread::answer_readiness(const Request& request) {
  std::vector<Words> commands = readiness_read();
  // INFO comes last, because the node may apply entries for the read that make it rebuild an index.
  commands.push_back({"INFO", "DEFAULT", "TLS", "SEARCH"});
  read_link_.ask(commands, now_ + kReadTimeout, [this, request](const std::vector<Reply>& replies) {
    const bool has_info = !replies.empty() && !is_error(replies.back().get());
    const Info info = has_info ? Info(text_of(replies.back().get())) : history_.info();
    const std::string read_error = read_error_of(replies.empty() ? nullptr : replies[replies.size() - 2].get());
    history_.add_read(read_error);
    server_.answer(request.number, report("readyz", readiness(info, read_error), request));
  });
}

Result<std::unique_ptr<HttpPort>> HttpPort::open(const std::vector<BindAddress>& addresses, std::string node_socket,
                                                 bool show_arguments) {
  std::vector<UniqueFd> sockets;
  for (const BindAddress& address : addresses) {
    UniqueFd socket = listen_at(address.address);
    if (socket.valid()) {
      sockets.push_back(std::move(socket));
    } else if (!address.optional || !is_missing(errno)) {
      return Error{ErrorCode::kInUse,
                   fmt::format("Failed opening the HTTP port at {}: {}", address.text, std::strerror(errno))};
    }
  }
  if (sockets.empty())
    return Error{ErrorCode::kInvalid, "Cannot open the HTTP port: this machine has none of the addresses in http-bind"};
  auto thread = std::make_unique<Thread>(std::move(sockets), node_socket, show_arguments);
  if (!thread->start())
    return Error{ErrorCode::kIo, "Cannot start the HTTP server: check the limits on threads and open files"};
  return std::unique_ptr<HttpPort>(new HttpPort(std::move(thread)));
}

HttpPort::HttpPort(std::unique_ptr<Thread> thread) : thread_(std::move(thread)) {}

HttpPort::~HttpPort() = default;

}  // namespace redraft::http
