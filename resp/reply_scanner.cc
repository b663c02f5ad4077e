#include "resp/reply_scanner.h"

#include <algorithm>
#include <utility>

namespace redraft::resp {

std::size_t ReplyScanner::scan(std::string_view bytes) {
  if (ended()) values_left_ = 1;
  std::size_t position = 0;
  while (position < bytes.size() && !ended()) {
    if (at_ == At::kBody) {
      const std::size_t size = std::min<std::uint64_t>(body_left_, bytes.size() - position);
      position += size;
      body_left_ -= size;
      if (body_left_ > 0) break;
      at_ = At::kType;
      --values_left_;
      continue;
    }
    if (at_ == At::kType) {
      type_ = bytes[position++];
      number_ = 0;
      negative_ = false;
      at_ = At::kLine;
    }
    std::uint64_t number = number_;  // a member would be stored again for each byte
    for (; position < bytes.size() && bytes[position] != '\n'; ++position) {
      const char byte = bytes[position];
      if (byte >= '0' && byte <= '9') {
        number = number * 10 + static_cast<std::uint64_t>(byte - '0');
      } else if (byte == '-') {
        negative_ = true;
      }
    }
    number_ = number;
    if (position == bytes.size()) break;
    ++position;
    end_line();
  }
  return position;
}

// Determines from the line's type what follows it. A negative length is a null, and nothing follows.
inline void ReplyScanner::end_line() {
  at_ = At::kType;
  const bool header_only = std::exchange(splits_, false) && type_ == '*';
  const std::uint64_t count = negative_ || header_only ? 0 : number_;
  switch (type_) {
    case '$':
    case '=':
    case '!':
      if (negative_) break;
      body_left_ = count + 2;
      at_ = At::kBody;
      return;
    case '*':
    case '~':
    case '>':
      values_left_ += count;
      break;
    case '%':
      values_left_ += 2 * count;
      break;
    case '|':
      values_left_ += 2 * count;
      return;  // an attribute is followed by the value that it describes
    default:
      break;
  }
  --values_left_;
}

std::vector<std::string_view> split_array(std::string_view array) {
  std::vector<std::string_view> elements;
  ReplyScanner scanner;
  scanner.split_next_array();
  for (array.remove_prefix(scanner.scan(array)); !array.empty(); array.remove_prefix(elements.back().size())) {
    elements.push_back(array.substr(0, scanner.scan(array)));
    if (!scanner.ended()) return {};
  }
  return elements;
}

}  // namespace redraft::resp
