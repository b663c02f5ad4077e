#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>

#include "resp/reply_scanner.h"
#include "server/proxy/memory/buffers.h"

namespace redraft::proxy {

// Cuts the stream from one node into replies. It collects a reply that arrives in several reads, until its user decides
// to pass that reply on in parts. No long reply is in memory twice.
class ReplyReader {
 public:
  // A reply is always collected up to this size.
  static constexpr std::size_t kWholeMax = std::size_t{64} << 10;

  struct Piece {
    enum class Kind : std::uint8_t {
      kReply,      // a whole reply
      kCollected,  // the reply is incomplete, and `partial` has grown
      kPart,       // the next bytes of a reply that is passed on
      kDropped,
    };
    Kind kind;
    std::string_view bytes = {};
  };

  // Removes the next piece from `input`. Its bytes are valid until `release`.
  [[nodiscard]] Piece read(std::string_view& input) {
    const std::string_view bytes = input.substr(0, scanner_.scan(input));
    input.remove_prefix(bytes.size());
    const bool is_whole = !is_passing() && scanner_.ended() && partial_.empty();
    return is_whole ? Piece{Piece::Kind::kReply, bytes} : read_part(bytes);
  }
  // Makes the header and each element of the next reply count as replies, if that is an array.
  void split_next_array();
  // Returns what was collected, which is valid until `release`. The rest of the reply follows as kPart.
  [[nodiscard]] std::string_view begin_passing();
  // Makes the rest of that reply kDropped.
  void drop_rest();
  // Appends a reply to `output`. A collected one is moved there, so its bytes are no longer valid.
  void append(std::string_view reply, std::string& output) {
    const bool is_taken = reply.data() == taken_.data() && reply.size() == taken_.size();
    if (is_taken) return move_to_end(output, std::exchange(taken_, {}));
    append_to(output, reply);
  }
  void release() {
    if (!taken_.empty()) std::string().swap(taken_);
  }
  // Discards the incomplete reply, because the stream has ended.
  void reset();

  // A failover must not cut a reply that the client has begun to get, so some are collected up to this limit.
  void set_whole_reply_max(std::size_t size) { whole_reply_max_ = size; }
  [[nodiscard]] std::size_t whole_reply_max() const { return whole_reply_max_; }
  void reserve(std::size_t size) { grow_buffer(partial_, size); }

  [[nodiscard]] bool is_between_replies() const { return scanner_.ended(); }
  [[nodiscard]] bool is_passing() const { return state_ != State::kCollecting; }
  [[nodiscard]] const std::string& partial() const { return partial_; }
  [[nodiscard]] bool collects_long_reply() const { return partial_.size() > kLongMessage; }
  // Returns the least size of the reply that is being collected.
  [[nodiscard]] std::size_t expected_size() const { return partial_.size() + scanner_.needed(); }

 private:
  [[nodiscard]] Piece read_part(std::string_view bytes);

  enum class State : std::uint8_t { kCollecting, kPassing, kDropping };

  State state_ = State::kCollecting;
  resp::ReplyScanner scanner_;
  std::string partial_;
  std::string taken_;  // what `read` or `begin_passing` has returned of `partial_`
  std::size_t whole_reply_max_ = SIZE_MAX;
};

}  // namespace redraft::proxy
