#pragma once

#include <microhttpd.h>
#include <sys/socket.h>

#include <chrono>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string_view>

#include "base/unique_fd.h"
#include "server/http/request.h"

namespace redraft::http {

// An HTTP server for a few clients at a time, driven by the caller's thread. A misbehaving client affects only its own
// connection: each request gets one minute and a few kilobytes of libmicrohttpd's memory, and if there are too many
// connections, the one that has been idle longest is closed.
//
// It uses libmicrohttpd because that is the only HTTP server in Debian that bounds a connection's memory and lets a
// request wait for its response without a thread.
class HttpServer {
 public:
  using Clock = std::chrono::steady_clock;
  // Called for each request. It must call `answer`, immediately or later.
  using Handler = std::function<void(const Request& request)>;

  explicit HttpServer(Handler handler);
  ~HttpServer();
  HttpServer(const HttpServer&) = delete;
  HttpServer& operator=(const HttpServer&) = delete;

  // Returns false if the library could not start.
  [[nodiscard]] bool ok() const { return daemon_ != nullptr; }
  void add(UniqueFd socket, const sockaddr_storage& address, socklen_t size);
  // Answers a request. Does nothing if its connection has been closed.
  void answer(std::uint64_t number, Answer answer);
  // Does all pending reads and writes, and closes the connections that have timed out.
  void serve(Clock::time_point now);

  [[nodiscard]] int poll_fd() const;                             // readable when `serve` has work to do
  [[nodiscard]] std::chrono::milliseconds poll_timeout() const;  // the longest time to wait before calling `serve`

 private:
  struct Connection {
    int fd = -1;
    Clock::time_point since;  // when the connection began, its request was complete, or its last answer ended
    bool served = false;      // a complete request has arrived and is being answered
  };
  struct Exchange {
    std::uint64_t number = 0;
    MHD_Connection* connection = nullptr;
    bool suspended = false;
    std::optional<Answer> answer;
  };

  [[nodiscard]] static int fd_of(MHD_Connection* connection);
  MHD_Result request(MHD_Connection* connection, const char* path, std::string_view method, void** state);
  void completed(MHD_Connection* connection, void** state);
  void close_idlest();
  [[nodiscard]] static MHD_Result send(MHD_Connection* connection, const Answer& answer);

  Handler handler_;
  MHD_Daemon* daemon_ = nullptr;
  Clock::time_point now_ = Clock::now();
  std::map<MHD_Connection*, Connection> connections_;
  std::map<std::uint64_t, std::unique_ptr<Exchange>> exchanges_;
  std::uint64_t next_number_ = 1;
};

}  // namespace redraft::http
