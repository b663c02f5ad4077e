#include "server/http/http_server.h"

#include <algorithm>
#include <utility>

#include "base/check.h"

namespace redraft::http {
namespace {

constexpr std::size_t kConnectionsMax = 64;  // fits into the file descriptors that server/net/process.cc reserves
constexpr std::size_t kClosingMax = 16;  // extra connections that are shut down but that the library has not closed yet
constexpr std::size_t kMemoryPerConnection = 16384;  // for the request line, the headers and pending output
constexpr std::chrono::seconds kTimePerRequest{60};
constexpr std::chrono::seconds kTimeToServe{2};  // a client that takes longer to read its answer may lose it
constexpr std::chrono::seconds kPollTimeoutMax{1};

}  // namespace

HttpServer::HttpServer(Handler handler) : handler_(std::move(handler)) {
  const auto handle = [](void* self, MHD_Connection* connection, const char* path, const char* method, const char*,
                         const char*, std::size_t* size, void** state) {
    *size = 0;  // request bodies are ignored
    return static_cast<HttpServer*>(self)->request(connection, path, method, state);
  };
  const auto completed = [](void* self, MHD_Connection* connection, void** state, MHD_RequestTerminationCode) {
    static_cast<HttpServer*>(self)->completed(connection, state);
  };
  const auto noticed = [](void* self, MHD_Connection* connection, void**, MHD_ConnectionNotificationCode code) {
    auto* server = static_cast<HttpServer*>(self);
    if (code == MHD_CONNECTION_NOTIFY_STARTED) {
      server->connections_[connection] = {fd_of(connection), server->now_, false};
    } else {
      server->connections_.erase(connection);
    }
  };
  daemon_ = MHD_start_daemon(MHD_USE_EPOLL | MHD_USE_NO_LISTEN_SOCKET | MHD_ALLOW_SUSPEND_RESUME, 0, nullptr, nullptr,
                             static_cast<MHD_AccessHandlerCallback>(handle), this, MHD_OPTION_CONNECTION_MEMORY_LIMIT,
                             kMemoryPerConnection, MHD_OPTION_CONNECTION_LIMIT,
                             static_cast<unsigned>(kConnectionsMax + kClosingMax), MHD_OPTION_NOTIFY_COMPLETED,
                             static_cast<MHD_RequestCompletedCallback>(completed), this, MHD_OPTION_NOTIFY_CONNECTION,
                             static_cast<MHD_NotifyConnectionCallback>(noticed), this, MHD_OPTION_END);
}

HttpServer::~HttpServer() {
  if (daemon_ == nullptr) return;
  for (const auto& [number, exchange] : exchanges_) {
    if (exchange->suspended) MHD_resume_connection(exchange->connection);
  }
  MHD_stop_daemon(daemon_);
}

int HttpServer::fd_of(MHD_Connection* connection) {
  const MHD_ConnectionInfo* info = MHD_get_connection_info(connection, MHD_CONNECTION_INFO_CONNECTION_FD);
  return info == nullptr ? -1 : info->connect_fd;
}

int HttpServer::poll_fd() const {
  const MHD_DaemonInfo* info = MHD_get_daemon_info(daemon_, MHD_DAEMON_INFO_EPOLL_FD);
  return info == nullptr ? -1 : info->epoll_fd;
}

std::chrono::milliseconds HttpServer::poll_timeout() const {
  MHD_UNSIGNED_LONG_LONG milliseconds = 0;
  const std::chrono::milliseconds longest = kPollTimeoutMax;
  if (MHD_get_timeout(daemon_, &milliseconds) != MHD_YES) return longest;
  return std::min(longest, std::chrono::milliseconds(milliseconds));
}

void HttpServer::add(UniqueFd socket, const sockaddr_storage& address, socklen_t size) {
  if (connections_.size() >= kConnectionsMax) close_idlest();
  MHD_add_connection(daemon_, socket.release(), reinterpret_cast<const sockaddr*>(&address), size);
}

// Closes a connection by shutting down its socket, which the library treats as a close by the client.
void HttpServer::close_idlest() {
  MHD_run(daemon_);  // first read new requests, so that their connections do not count as idle
  const auto is_older = [](const auto& one, const auto& other) {
    return std::pair(one.second.served, one.second.since) < std::pair(other.second.served, other.second.since);
  };
  if (connections_.size() < kConnectionsMax) return;
  const auto oldest = std::ranges::min_element(connections_, is_older);
  if (oldest->second.served && now_ < oldest->second.since + kTimeToServe) return;
  shutdown(oldest->second.fd, SHUT_RDWR);
  MHD_run(daemon_);
}

void HttpServer::serve(Clock::time_point now) {
  now_ = now;
  for (const auto& [handle, connection] : connections_) {
    if (now >= connection.since + kTimePerRequest) shutdown(connection.fd, SHUT_RDWR);
  }
  MHD_run(daemon_);
}

MHD_Result HttpServer::request(MHD_Connection* connection, const char* path, std::string_view method, void** state) {
  auto* exchange = static_cast<Exchange*>(*state);
  if (exchange == nullptr) {
    connections_[connection].served = true;
    connections_[connection].since = now_;
    auto made = std::make_unique<Exchange>();
    exchange = made.get();
    exchange->number = next_number_++;
    exchange->connection = connection;
    *state = exchange;
    const bool added = exchanges_.emplace(exchange->number, std::move(made)).second;
    ensure(added, "request numbers are not reused");
    if (method != "GET" && method != "HEAD") {
      exchange->answer = {.status = MHD_HTTP_METHOD_NOT_ALLOWED, .body = "this port only answers GET and HEAD\n"};
    } else {
      Request request{exchange->number, path, {}};
      const auto add = [](void* into, MHD_ValueKind, const char* key, const char* value) {
        static_cast<Request*>(into)->arguments.emplace_back(key, value == nullptr ? "" : value);
        return MHD_YES;
      };
      MHD_get_connection_values(connection, MHD_GET_ARGUMENT_KIND, add, &request);
      handler_(request);
    }
  }
  ensure(exchange->connection == connection, "a request stays on its connection");
  if (exchange->answer) return send(connection, *exchange->answer);
  exchange->suspended = true;
  MHD_suspend_connection(connection);
  return MHD_YES;
}

void HttpServer::answer(std::uint64_t number, Answer answer) {
  const auto found = exchanges_.find(number);
  if (found == exchanges_.end()) return;
  Exchange& exchange = *found->second;
  ensure(!exchange.answer, "a request is answered once");
  exchange.answer = std::move(answer);
  if (!std::exchange(exchange.suspended, false)) return;
  MHD_resume_connection(exchange.connection);  // the library then calls `request` again
}

MHD_Result HttpServer::send(MHD_Connection* connection, const Answer& answer) {
  const bool is_static = !answer.static_body.empty();
  ensure(!is_static || answer.body.empty(), "an answer has one body");
  const std::string_view body = is_static ? answer.static_body : std::string_view(answer.body);
  MHD_Response* response = MHD_create_response_from_buffer(body.size(), const_cast<char*>(body.data()),
                                                           is_static ? MHD_RESPMEM_PERSISTENT : MHD_RESPMEM_MUST_COPY);
  if (response == nullptr) return MHD_NO;
  MHD_add_response_header(response, MHD_HTTP_HEADER_CONTENT_TYPE, answer.type);
  MHD_add_response_header(response, MHD_HTTP_HEADER_CACHE_CONTROL, "no-store");
  MHD_add_response_header(response, "X-Content-Type-Options", "nosniff");
  MHD_add_response_header(response, "Content-Security-Policy",
                          "default-src 'none'; script-src 'unsafe-inline'; style-src 'unsafe-inline'; "
                          "connect-src 'self'; img-src data:; frame-ancestors 'none'; base-uri 'none'");
  if (answer.status == MHD_HTTP_METHOD_NOT_ALLOWED) MHD_add_response_header(response, "Allow", "GET, HEAD");
  const MHD_Result queued = MHD_queue_response(connection, answer.status, response);
  MHD_destroy_response(response);
  return queued;
}

void HttpServer::completed(MHD_Connection* connection, void** state) {
  if (const auto* exchange = static_cast<Exchange*>(*state)) exchanges_.erase(exchange->number);
  *state = nullptr;
  const auto found = connections_.find(connection);
  if (found == connections_.end()) return;
  found->second.since = now_;
  found->second.served = false;
}

}  // namespace redraft::http
