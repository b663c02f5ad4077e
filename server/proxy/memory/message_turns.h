#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <list>
#include <utility>

namespace redraft::proxy {

// Limits how many long requests, or long replies, the proxy buffers at once, so that they fit into a memory budget
// (docs/internals/decisions/0038-memory-budget.md#proxies). Clients are admitted in order of arrival. If the admitted
// messages outgrow the budget, only the first continues, so a message of any size gets through.
class MessageTurns {
 public:
  // One client's part.
  class Share {
   public:
    // `wake` is called when `may_grow` has become true. It must not call this class.
    Share(MessageTurns& turns, std::function<void()> wake) : turns_(turns), wake_(std::move(wake)) {}
    ~Share() { set(0, 0, 0); }
    Share(const Share&) = delete;
    Share& operator=(const Share&) = delete;

    // `received` is the size of the incomplete message so far, and `expected` the least that it will need, or 0 if it
    // is short. `complete` is the size of the earlier messages that the client still holds.
    void set(std::size_t received, std::size_t expected, std::size_t complete) {
      turns_.complete_ += complete - std::exchange(complete_, complete);
      if (expected != 0 || state_ != State::kOut) set_incomplete(received, expected);
    }
    // Puts the client's next messages before the waiting ones, because it holds other memory until they are complete.
    void set_goes_first(bool goes_first) { goes_first_ = goes_first; }
    [[nodiscard]] bool may_grow() const { return state_ == State::kOut || is_turn(); }
    // Returns true if the client has a long message, and may receive more of it.
    [[nodiscard]] bool is_turn() const;

   private:
    friend class MessageTurns;
    enum class State : std::uint8_t { kOut, kWaiting, kAdmitted };

    void set_incomplete(std::size_t received, std::size_t expected);

    MessageTurns& turns_;
    std::function<void()> wake_;
    State state_ = State::kOut;
    std::list<Share*>::iterator place_;
    std::size_t received_ = 0;
    std::size_t reserved_ = 0;
    std::size_t granted_ = 0;  // the message keeps its turn up to this size, whatever the others need
    std::size_t complete_ = 0;
    bool is_paused_ = false;
    bool goes_first_ = false;
  };

  void set_budget(std::size_t bytes) { budget_ = bytes; }
  [[nodiscard]] std::size_t budget() const { return budget_; }
  [[nodiscard]] std::size_t complete() const { return complete_; }
  void tick() { clogged_ticks_ += is_clogged() ? 1 : 0; }
  // Returns for how long without a break the complete messages alone have exceeded the budget, which stops even the
  // first client.
  [[nodiscard]] std::uint64_t clogged_ticks() const { return clogged_ticks_; }
  // Lets the first client continue even then.
  void set_ignores_clog(bool ignores) { ignores_clog_ = ignores; }
  [[nodiscard]] bool any_waits() const { return !waiting_.empty() || any_paused_; }
  // Admits and wakes the clients for which there is room again. Call it in each event loop iteration.
  void advance();

 private:
  void admit();
  [[nodiscard]] bool is_clogged() const { return complete_ >= budget_; }
  [[nodiscard]] bool first_may_grow() const { return !is_clogged() || ignores_clog_; }

  std::size_t budget_ = SIZE_MAX;
  std::list<Share*> admitted_;
  std::list<Share*> waiting_;
  std::size_t reserved_ = 0;  // by the admitted clients
  std::size_t complete_ = 0;
  std::uint64_t clogged_ticks_ = 0;
  bool ignores_clog_ = false;
  bool any_paused_ = false;  // an admitted client has had to stop
};

}  // namespace redraft::proxy
