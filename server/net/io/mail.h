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

// What one thread has to tell another in a turn: records, each with its bytes behind it, back to back in memory that is
// kept, so that nothing is allocated for any of them. First in, first out. `Record` is plain data whose `size` says how
// many bytes it has.
template <class Record>
class Mail {
 public:
  static_assert(std::is_trivially_copyable_v<Record>);

  [[nodiscard]] bool empty() const { return bytes_->empty(); }
  [[nodiscard]] std::size_t size() const { return bytes_->size() + text_bytes_; }

  // Where the next record's bytes may be put before it is added. Valid until any other change.
  [[nodiscard]] std::span<char> space(std::size_t size) {
    make_room(sizeof(Record) + size);
    return bytes_->space().subspan(sizeof(Record), size);
  }
  void add(const Record& record) {
    make_room(sizeof(Record) + record.size);
    std::memcpy(bytes_->space().data(), &record, sizeof(Record));
    ensure(bytes_->received(sizeof(Record) + record.size), "there is room for a record");
  }
  void add(const Record& record, std::string_view bytes) {
    bytes.copy(space(record.size).data(), record.size);
    add(record);
  }
  // A long text travels beside the records; they say when `take_text` is due.
  void add_text(std::string text) {
    text_bytes_ += text.size();
    texts_.push_back(std::move(text));
  }

  // The first record, and its bytes, which are valid until any other change.
  std::string_view take(Record& record) {
    const std::string_view all = bytes_->unparsed();
    std::memcpy(&record, all.data(), sizeof(Record));
    bytes_->consume(sizeof(Record) + record.size);
    return all.substr(sizeof(Record), record.size);
  }
  // Copies the first records, as many as fit, and leaves them here. Returns how many.
  [[nodiscard]] std::size_t peek(std::span<Record> into) const {
    std::size_t count = 0;
    for (std::string_view rest = bytes_->unparsed(); !rest.empty() && count < into.size(); ++count) {
      std::memcpy(&into[count], rest.data(), sizeof(Record));
      rest.remove_prefix(sizeof(Record) + into[count].size);
    }
    return count;
  }
  [[nodiscard]] std::string take_text() {
    std::string text = std::move(texts_[next_text_++]);
    text_bytes_ -= text.size();
    return text;
  }

  // All of `other`, behind what is here; it is left empty.
  void append(Mail& other) {
    if (empty()) return std::swap(*this, other);
    const std::string_view more = other.bytes_->unparsed();
    make_room(more.size());
    more.copy(bytes_->space().data(), more.size());
    ensure(bytes_->received(more.size()), "there is room for more records");
    for (std::string& text : other.texts_) add_text(std::move(text));
    other.clear();
  }
  // Ready for the next turn, with its memory unless that is large.
  void clear() {
    bytes_->consume(bytes_->size());
    if (bytes_->capacity() > kKept) bytes_->reset();
    texts_.clear();
    next_text_ = text_bytes_ = 0;
  }

 private:
  static constexpr std::size_t kKept = std::size_t{4} << 20;

  void make_room(std::size_t size) {
    if (bytes_->space().size() < size) bytes_->reserve(std::max(size, bytes_->size()));
  }

  std::unique_ptr<replica::Input> bytes_ = std::make_unique<replica::Input>();
  std::vector<std::string> texts_;
  std::size_t next_text_ = 0;
  std::size_t text_bytes_ = 0;
};

// Where a loop finds what one other thread has for it. A turn's mail is handed over under one short lock, and the loop
// is woken only if it sleeps.
template <class Record>
class Mailbox {
 public:
  // `woken` runs on the loop's thread.
  Mailbox(uv_loop_t* loop, std::function<void()> woken) : bell_(loop, std::move(woken)) {}

  // ---- Of the thread that has the loop

  // False: there is none. `into` is empty.
  bool take(Mail<Record>& into) {
    into.clear();
    {
      const std::lock_guard lock(mutex_);
      asleep_ = false;
      if (mail_.empty()) return false;
      std::swap(mail_, into);
    }
    taken_.notify_one();
    return true;
  }
  // True: there is none, and the next that comes wakes the loop.
  [[nodiscard]] bool fall_asleep() {
    const std::lock_guard lock(mutex_);
    asleep_ = mail_.empty() && !closed_;
    return asleep_;
  }

  // ---- Of the other thread

  // Leaves `mail` empty, with memory for the next turn. Returns how many bytes lie here now.
  std::size_t post(Mail<Record>& mail) {
    bool wake = false;
    std::size_t size = 0;
    {
      const std::lock_guard lock(mutex_);
      mail_.append(mail);
      size = mail_.size();
      wake = std::exchange(asleep_, false);
    }
    if (wake) bell_.ring();
    return size;
  }
  // Until no more than so many bytes lie here, or the box is closed.
  void wait_for_room(std::size_t bytes_max) {
    std::unique_lock lock(mutex_);
    taken_.wait(lock, [&] { return closed_ || mail_.size() <= bytes_max; });
  }

  // ---- Of either

  // Nobody waits or sleeps any more.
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

  std::mutex mutex_;  // guards what follows
  std::condition_variable taken_;
  Mail<Record> mail_;
  bool asleep_ = false;
  bool closed_ = false;
};

}  // namespace redraft::net::io
