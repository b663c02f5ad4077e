#pragma once

#include <uv.h>

#include <algorithm>
#include <condition_variable>
#include <cstring>
#include <functional>
#include <memory>
#include <mutex>
#include <span>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>
#include <vector>

#include "base/check.h"
#include "server/net/doorbell.h"
#include "server/replica/input.h"

namespace redraft::net::io {

// A FIFO queue of the messages that one thread sends to another in an event loop iteration. Each record is followed by
// its payload, back to back in a reused buffer, so no message needs an allocation. `Record` is plain data whose `size`
// is the length of its payload.
template <class Record>
class Queue {
 public:
  static_assert(std::is_trivially_copyable_v<Record>);

  [[nodiscard]] bool empty() const { return bytes_->empty(); }
  [[nodiscard]] std::size_t size() const { return bytes_->size() + string_bytes_; }

  // Returns the space in which the next record's payload may be written before `add`. Valid until the queue is next
  // modified.
  [[nodiscard]] std::span<char> space(std::size_t size) {
    reserve(sizeof(Record) + size);
    return bytes_->space().subspan(sizeof(Record), size);
  }
  void add(const Record& record) {
    reserve(sizeof(Record) + record.size);
    std::memcpy(bytes_->space().data(), &record, sizeof(Record));
    ensure(bytes_->received(sizeof(Record) + record.size), "the queue has reserved space for the record");
  }
  void add(const Record& record, std::string_view bytes) {
    bytes.copy(space(record.size).data(), record.size);
    add(record);
  }
  // Adds a long string, which is kept outside the buffer. A record tells the receiver when to call `take_string`.
  void add_string(std::string text) {
    string_bytes_ += text.size();
    strings_.push_back(std::move(text));
  }

  // Removes the first record and returns its payload, which is valid until the queue is next modified.
  std::string_view take(Record& record) {
    const std::string_view all = bytes_->unparsed();
    std::memcpy(&record, all.data(), sizeof(Record));
    bytes_->consume(sizeof(Record) + record.size);
    return all.substr(sizeof(Record), record.size);
  }
  // Copies as many leading records as fit into `into`, without removing them. Returns their number.
  [[nodiscard]] std::size_t peek(std::span<Record> into) const {
    std::size_t count = 0;
    for (std::string_view rest = bytes_->unparsed(); !rest.empty() && count < into.size(); ++count) {
      std::memcpy(&into[count], rest.data(), sizeof(Record));
      rest.remove_prefix(sizeof(Record) + into[count].size);
    }
    return count;
  }
  [[nodiscard]] std::string take_string() {
    std::string text = std::move(strings_[next_string_++]);
    string_bytes_ -= text.size();
    return text;
  }

  // Moves the content of `other` to the end of this queue, leaving `other` empty.
  void append(Queue& other) {
    if (empty()) return std::swap(*this, other);
    const std::string_view more = other.bytes_->unparsed();
    reserve(more.size());
    more.copy(bytes_->space().data(), more.size());
    ensure(bytes_->received(more.size()), "the queue has reserved space for the records");
    for (std::string& text : other.strings_) add_string(std::move(text));
    other.clear();
  }
  // Empties the queue for the next event loop iteration. The memory is kept unless it is large.
  void clear() {
    bytes_->consume(bytes_->size());
    if (bytes_->capacity() > kCapacityKept) bytes_->reset();
    strings_.clear();
    next_string_ = string_bytes_ = 0;
  }

 private:
  static constexpr std::size_t kCapacityKept = std::size_t{4} << 20;

  void reserve(std::size_t size) {
    if (bytes_->space().size() < size) bytes_->reserve(std::max(size, bytes_->size()));
  }

  std::unique_ptr<replica::Input> bytes_ = std::make_unique<replica::Input>();
  std::vector<std::string> strings_;
  std::size_t next_string_ = 0;
  std::size_t string_bytes_ = 0;
};

// Passes messages from one other thread to an event loop. The messages of one iteration are handed over under one short
// lock, and the loop is woken only if it is sleeping.
template <class Record>
class Channel {
 public:
  // `woken` runs on the loop's thread.
  Channel(uv_loop_t* loop, std::function<void()> woken) : bell_(loop, std::move(woken)) {}

  // ---- Called on the loop's thread

  // Replaces `into` with the waiting messages. Returns false, leaving `into` empty, if there are none.
  bool take(Queue<Record>& into) {
    into.clear();
    {
      const std::lock_guard lock(mutex_);
      asleep_ = false;
      if (waiting_.empty()) return false;
      std::swap(waiting_, into);
    }
    taken_.notify_one();
    return true;
  }
  // Returns true if no messages are waiting. The next message then wakes the loop.
  [[nodiscard]] bool fall_asleep() {
    const std::lock_guard lock(mutex_);
    asleep_ = waiting_.empty() && !closed_;
    return asleep_;
  }

  // ---- Called on the sending thread

  // Posts `messages` and leaves it empty, with memory for the next iteration. Returns the number of bytes now waiting.
  std::size_t post(Queue<Record>& messages) {
    bool wake = false;
    std::size_t size = 0;
    {
      const std::lock_guard lock(mutex_);
      waiting_.append(messages);
      size = waiting_.size();
      wake = std::exchange(asleep_, false);
    }
    if (wake) bell_.ring();
    return size;
  }
  // Blocks until at most `bytes_max` bytes are waiting, or the channel is closed.
  void wait_until_drained(std::size_t bytes_max) {
    std::unique_lock lock(mutex_);
    taken_.wait(lock, [&] { return closed_ || waiting_.size() <= bytes_max; });
  }

  // ---- Called on either thread

  // Closes the channel and wakes both threads. Neither thread blocks on the channel afterwards.
  void close() {
    {
      const std::lock_guard lock(mutex_);
      closed_ = true;
    }
    taken_.notify_all();
    bell_.ring();
  }
  [[nodiscard]] bool closed() {
    const std::lock_guard lock(mutex_);
    return closed_;
  }

 private:
  Doorbell bell_;

  std::mutex mutex_;  // guards the members below
  std::condition_variable taken_;
  Queue<Record> waiting_;
  bool asleep_ = false;
  bool closed_ = false;
};

}  // namespace redraft::net::io
