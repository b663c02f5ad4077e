#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

namespace redraft::proxy {

// Finds where replies end in a stream of RESP2 or RESP3 that may be cut anywhere. It keeps nothing of them.
class ReplyScanner {
 public:
  // How many bytes at the front belong to the reply that is scanned: all of them, unless it has `ended`. The next call
  // is about the next reply then.
  [[nodiscard]] std::size_t scan(std::string_view bytes);
  // Call between two replies. If the next reply is an array, its header and each element count as separate replies.
  void split_next_array() { splits_ = true; }
  [[nodiscard]] bool ended() const { return values_left_ == 0; }

 private:
  enum class At : std::uint8_t { kType, kLine, kBody };

  void end_line();

  At at_ = At::kType;
  char type_ = 0;
  bool splits_ = false;
  bool negative_ = false;
  std::uint64_t number_ = 0;       // of the line that is being read
  std::uint64_t body_left_ = 0;    // of a bulk, with its line end
  std::uint64_t values_left_ = 0;  // at all depths together
};

}  // namespace redraft::proxy
