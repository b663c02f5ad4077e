#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

namespace redraft::resp {

// Finds the ends of replies in a RESP2 or RESP3 stream that may be split anywhere. It does not buffer the replies.
class ReplyScanner {
 public:
  // Returns how many leading bytes belong to the current reply. If the reply ends within `bytes`, `ended` becomes true
  // and the next call starts the next reply.
  [[nodiscard]] std::size_t scan(std::string_view bytes);
  // Call between two replies. If the next reply is an array, its header and each element count as separate replies.
  void split_next_array() { splits_ = true; }
  [[nodiscard]] bool ended() const { return values_left_ == 0; }
  // Returns how many bytes of a bulk string that has begun are still to come.
  [[nodiscard]] std::uint64_t needed() const { return body_left_; }

 private:
  enum class At : std::uint8_t { kType, kLine, kBody };

  void end_line();

  At at_ = At::kType;
  char type_ = 0;
  bool splits_ = false;
  bool negative_ = false;
  std::uint64_t number_ = 0;       // the number in the current line
  std::uint64_t body_left_ = 0;    // remaining bytes of a bulk string, including its line ending
  std::uint64_t values_left_ = 0;  // values still expected, over all nesting levels
};

// Returns the encoded elements of an array reply, however deeply they are nested. An incomplete array has none.
[[nodiscard]] std::vector<std::string_view> split_array(std::string_view array);

}  // namespace redraft::resp
