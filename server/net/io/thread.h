#pragma once

#include <uv.h>

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <thread>
#include <unordered_set>
#include <vector>

#include "server/net/handle.h"
#include "server/net/io/mail.h"
#include "server/net/io/socket.h"

namespace redraft::net::io {

// What the main loop wants of a socket's thread.
struct Order {
  enum class Kind : std::uint8_t {
    kAdopt,      // it is yours
    kRead,       // from now on
    kStop,       // reading
    kWrite,      // the bytes
    kWriteText,  // the mail's next text
    kTell,       // when all is written
    kRest,       // give back what an idle connection does not need
    kGiveBack,   // if all is written
    kClose,
  };
  Socket* socket;
  Kind kind;
  std::uint32_t size = 0;
};

// What it hears from there.
struct News {
  enum class Kind : std::uint8_t {
    kInput,    // the bytes
    kMore,     // there is more to read, and kRead is waited for
    kWritten,  // so much, and no more than that has happened
    kEnd,      // it sends no more
    kDeaf,     // it reads no more, and nothing counts as unwritten
    kGivenBack,
    kStays,   // something is still to be written
    kClosed,  // the socket is not used any more
  };
  Socket* socket;
  Kind kind;
  std::uint32_t size = 0;
  std::uint64_t written = 0;  // bytes of replies that the kernel has taken since the last news
};

// A thread that reads and writes the sockets of many clients for the main loop, and does their TLS. It understands
// nothing of what it moves (docs/internals/decisions/0015-io-threads.md).
class Thread {
 public:
  // `news` outlives it. `name` is shown by ps -T.
  Thread(const std::string& name, Mailbox<News>& news);
  // Its sockets are watched no more; their owner closes them.
  ~Thread();
  Thread(const Thread&) = delete;
  Thread& operator=(const Thread&) = delete;

  [[nodiscard]] Mailbox<Order>& orders() { return orders_; }

 private:
  void run();
  void carry_out_orders();
  void carry_out(const Order& order, std::string_view bytes);
  template <class Work>
  void guard(Socket& socket, Work work) noexcept;
  void adopt(Socket& socket);
  void leave(Socket& socket, News::Kind how);

  void watch(Socket& socket);
  void ready(Socket& socket, bool failed, int events);
  void read(Socket& socket);
  void unseal(Socket& socket);
  void end(Socket& socket);
  void lose_reader(Socket& socket);

  void write(Socket& socket, std::string_view bytes);
  void write_text(Socket& socket, std::string text);
  void write_more(Socket& socket);
  void write_sealed(Socket& socket);
  [[nodiscard]] std::size_t send(Socket& socket, std::string_view bytes);
  void wrote(Socket& socket, std::size_t size);

  void tell(Socket& socket, News::Kind kind, std::size_t size = 0);
  void tell_written();
  void send_news();

  Loop loop_;
  UniqueHandle<uv_timer_t> debts_due_;
  Mailbox<Order> orders_;
  Mailbox<News>& news_box_;
  Mail<Order> taken_;
  Mail<News> news_;
  bool urgent_ = false;               // there is something to do for the main loop
  std::vector<Socket*> debts_;        // may have written something that no news has told
  std::vector<char> sealed_input_;    // empty before the first client with TLS
  std::unordered_set<Socket*> mine_;  // all that are here
  std::thread thread_;
};

}  // namespace redraft::net::io
