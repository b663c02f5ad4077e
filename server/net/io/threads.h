#pragma once

#include <uv.h>

#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "server/net/io/mail.h"
#include "server/net/io/socket.h"
#include "server/net/io/thread.h"
#include "server/net/tls/codec.h"

namespace redraft::net::io {

// The main loop's end of all threads that have sockets of its clients: what it tells them in a turn leaves in one piece
// for each, and so comes what they tell. Lives on the main loop's thread.
class Threads {
 public:
  // `woken` runs when there are news while the loop sleeps.
  Threads(uv_loop_t* loop, std::size_t count, const std::function<void()>& woken);

  // The thread with the fewest sockets gets this one. It is not read before `read`. The client says when it goes.
  [[nodiscard]] std::unique_ptr<Socket> adopt(Client& client, int fd, std::unique_ptr<tls::Codec> tls);
  // Takes the reply's bytes, and leaves the string empty. News::written says when the kernel has them.
  void write(Socket& socket, std::string& reply);
  // One of those without bytes. Forgotten after kGiveBack, until that is answered.
  void order(Socket& socket, Order::Kind kind);
  // Closes `handle` when the thread is done with it.
  void close(std::unique_ptr<Socket> socket, UniqueStream handle);
  // After News::Kind::kGivenBack: what is left of it.
  void returned(const Socket& socket) { --lines_[socket.thread]->sockets; }

  // The end of a turn.
  void send();
  // The beginning of one: fetches what there is. Then `next` has it, piece by piece, until it says false. The bytes are
  // valid until any other call.
  void fetch();
  [[nodiscard]] bool next(News& news, std::string_view& bytes);
  // What `next` will say, as far as `space` has room.
  [[nodiscard]] std::span<const News> peek(std::span<News> space) const;
  // For news of a client that has left.
  void finish(const News& news);
  // True: there are no news, and the next will wake the loop.
  [[nodiscard]] bool fall_asleep();

 private:
  struct Line {
    Line(uv_loop_t* loop, const std::string& name, const std::function<void()>& woken)
        : box(loop, woken), thread(name, box) {}
    std::size_t sockets = 0;
    Mail<Order> orders;
    Mail<News> news;
    Mailbox<News> box;
    Thread thread;
  };

  std::unordered_map<const Socket*, std::unique_ptr<Socket>> closing_;  // until their threads are done with them
  std::vector<std::unique_ptr<Line>> lines_;
};

}  // namespace redraft::net::io
