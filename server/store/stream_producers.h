#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "base/result.h"
#include "server/store/breather.h"
#include "server/store/part.h"
#include "server/store/record_body.h"
#include "server/store/stream_id.h"

namespace redraft::store {

class Stream;

// The messages that producers have recently added to a stream with XADD IDMP, so that a resent message is recognized.
// Each message is a part of the stream's walk. Only commands remove messages, so all nodes hold the same ones; lookups
// and counts ignore those that have expired. Belongs to its stream.
class StreamProducers {
 public:
  struct Limits {
    static constexpr std::uint64_t kDurationMax_s = 86'400;
    static constexpr std::uint64_t kMessagesMax = 10'000;
    std::uint64_t duration_s = 100;
    std::uint64_t messages = 100;  // for each producer
    [[nodiscard]] bool valid() const {
      return duration_s >= 1 && duration_s <= kDurationMax_s && messages >= 1 && messages <= kMessagesMax;
    }
    friend bool operator==(const Limits&, const Limits&) = default;
  };
  // Totals over the stream's lifetime, for XINFO.
  struct Totals {
    std::uint64_t added = 0;
    std::uint64_t duplicates = 0;
  };
  struct Tracked {
    std::uint64_t producers = 0;
    std::uint64_t messages = 0;
  };
  struct Message {
    std::string producer;
    std::string name;
    StreamId id;
    std::uint64_t expires_ms = 0;  // never earlier than that of the producer's previous message
    std::uint64_t number = 0;      // orders messages that expire at the same time
    Message* next = nullptr;       // the producer's next newer message
    Epoch epoch = 0;
  };
  struct Producer {
    std::map<std::string_view, Message*> by_name;  // never empty
    Message* oldest = nullptr;
    Message* newest = nullptr;
  };
  using Producers = std::map<std::string, Producer, std::less<>>;

  explicit StreamProducers(Stream& stream) : stream_(stream) {}
  StreamProducers(const StreamProducers&) = delete;
  StreamProducers& operator=(const StreamProducers&) = delete;

  // Both are stored in the stream's header. Call `clear` when the limits change.
  Limits limits;
  Totals totals;

  // Returns null if the producer has no such message, or if it has expired.
  [[nodiscard]] const Message* find(std::string_view producer, std::string_view name, std::uint64_t now_ms) const;
  // Remembers a message. Drops the producer's oldest messages to keep within the limit. If the name is already there,
  // drops that message and all older ones of the producer.
  void add(std::string_view producer, std::string_view name, StreamId id, std::uint64_t expires_ms, Steps& steps);
  // Frees up to `count` expired messages.
  void drop_expired(std::uint64_t now_ms, std::size_t count);
  void clear(Steps& steps);

  [[nodiscard]] Tracked tracked(std::uint64_t now_ms, Steps& steps) const;
  // These three include expired messages.
  [[nodiscard]] const Producers& all() const { return producers_; }
  [[nodiscard]] std::size_t size() const { return messages_.size(); }
  [[nodiscard]] std::uint64_t bytes() const { return bytes_; }  // the same on every node

  // ---- For its stream
  void begin_walk() { walk_next_ = {}; }
  [[nodiscard]] bool walk(std::string& to, std::size_t bytes_max);
  void encode(std::string& to) const;
  // Takes the body of a part after its kind.
  [[nodiscard]] Status restore(std::string_view from);
  // Indexes the restored messages. Returns false if a producer has a name twice.
  [[nodiscard]] bool restore_end();
  // Returns `before` unchanged if there is no message and the limits are the defaults.
  [[nodiscard]] std::uint64_t digest(std::uint64_t before, Steps& steps) const;
  void copy_to(StreamProducers& other, Steps& steps) const;
  // Takes one off `elements` for each freed message. Returns true when none is left.
  [[nodiscard]] bool free_some(std::size_t& elements);

  static constexpr char kMessage = 'i';

 private:
  using Order = std::pair<std::uint64_t, std::uint64_t>;  // expires_ms and number

  [[nodiscard]] static RecordBody part_of(const Message& message);
  // Returns null if the message's place in the order is taken.
  Message* insert(Message message);
  bool link(Message& message);
  void drop_oldest(std::string_view producer);
  // These two reverse `add` and `drop_oldest` for the journal.
  void drop_newest(std::string_view producer);
  void restore_oldest(const Message& message);
  void erase(const Message& message);

  Stream& stream_;
  std::map<Order, Message> messages_;
  Producers producers_;
  std::uint64_t last_number_ = 0;
  std::uint64_t bytes_ = 0;
  Order walk_next_;
};

}  // namespace redraft::store
