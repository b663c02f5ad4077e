#pragma once

#include <uv.h>

#include <functional>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "server/net/io/queue.h"
#include "server/net/io/socket.h"
#include "server/net/io/thread.h"
#include "server/net/tls/codec.h"

namespace redraft::net::io {

// The main loop's interface to all I/O threads. The requests of one event loop iteration are sent to each thread as one
// batch, and events arrive in batches too. Use it only on the main loop's thread.
class Threads {
 public:
  // `woken` runs when events arrive while the loop sleeps.
  Threads(uv_loop_t* loop, std::size_t count, const std::function<void()>& woken);

  // Assigns the socket to the thread with the fewest sockets. It is not read until kStartReading is sent. The client
  // must call `close` when it disconnects.
  [[nodiscard]] std::unique_ptr<Socket> adopt(Client& client, int fd, std::unique_ptr<tls::Codec> tls);
  // Takes the reply's bytes and leaves the string empty. IoEvent::written reports when the kernel has accepted them.
  void write(Socket& socket, std::string& reply);
  // Sends a request without payload. After kReturn, requests are dropped until the thread has answered it.
  void request(Socket& socket, IoRequest::Kind kind);
  // Closes `handle` when the I/O thread has released the socket.
  void close(std::unique_ptr<Socket> socket, UniqueStream handle);
  // Completes the return of a socket, after IoEvent::Kind::kReturned.
  void returned(const Socket& socket) { --threads_[socket.thread]->sockets; }

  // Sends the queued requests. Call it at the end of an event loop iteration.
  void send();
  // Fetches the waiting events at the start of an event loop iteration. `next` then returns them one at a time, until
  // it returns false. The bytes are valid until the next call of any method.
  void fetch();
  [[nodiscard]] bool next(IoEvent& event, std::string_view& bytes);
  // Returns the events that `next` will return, as many as fit into `space`.
  [[nodiscard]] std::span<const IoEvent> peek(std::span<IoEvent> space) const;
  // Handles an event for a client that has disconnected.
  void finish(const IoEvent& event);
  // Returns true if no events are waiting. The next event then wakes the loop.
  [[nodiscard]] bool fall_asleep();

 private:
  struct PerThread {
    PerThread(uv_loop_t* loop, const std::string& name, const std::function<void()>& woken)
        : channel(loop, woken), thread(name, channel) {}
    std::size_t sockets = 0;
    Queue<IoRequest> requests;
    Queue<IoEvent> events;
    Channel<IoEvent> channel;
    Thread thread;
  };

  // Sockets that their threads have not released yet.
  std::unordered_map<const Socket*, std::unique_ptr<Socket>> closing_;
  std::vector<std::unique_ptr<PerThread>> threads_;
};

}  // namespace redraft::net::io
