#pragma once

#include <uv.h>

#include <cstddef>
#include <cstdint>
#include <list>
#include <memory>
#include <string>

#include "server/net/handle.h"
#include "server/net/polled_socket.h"

namespace redraft::net {

// Connections to other servers that may soon be of use again, as MIGRATE keeps them in Redis: for ten seconds, at most
// 64 of them. One that the other side closes, or says something on unasked, is gone at once. Lives on a loop's thread.
class KeptSockets {
 public:
  static constexpr std::uint64_t kIdle_ms = 10'000;

  explicit KeptSockets(uv_loop_t* loop, std::uint64_t idle_ms = kIdle_ms) : loop_(loop), idle_ms_(idle_ms) {}
  KeptSockets(const KeptSockets&) = delete;
  KeptSockets& operator=(const KeptSockets&) = delete;

  // A connected socket on which nothing is outstanding. `name` says where it leads, and as whom.
  void keep(std::string name, std::unique_ptr<PolledSocket> socket);
  // The one that was kept last under that name; null if there is none.
  [[nodiscard]] std::unique_ptr<PolledSocket> take(const std::string& name);
  [[nodiscard]] std::size_t count() const { return kept_.size(); }

 private:
  struct Kept final : multiplex::ByteStream::Owner {
    void on_data(std::string_view /*bytes*/) override { give_up(); }
    void on_end(multiplex::End /*end*/) override { give_up(); }
    void on_written() override {}
    void give_up();
    void drop_after(std::uint64_t delay_ms);

    KeptSockets* owner = nullptr;
    std::string name;  // empty once the socket is of no use
    std::unique_ptr<PolledSocket> socket;
    UniqueHandle<uv_timer_t> timer;
  };

  uv_loop_t* loop_;
  std::uint64_t idle_ms_;
  std::list<Kept> kept_;  // the newest last; handles point at the elements
};

}  // namespace redraft::net
