#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "server/store/part.h"

namespace redraft::store {

// The body of a snapshot's record, or the input of a digest. It refers to long strings and does not copy them, because
// a single leaf may hold most of a machine's data. Those strings must outlive it.
class RecordBody {
 public:
  static constexpr std::size_t kLongBytes = std::size_t{32} << 10;

  // Whatever is appended to this string is copied.
  [[nodiscard]] std::string& text() { return text_; }
  [[nodiscard]] const std::string& text() const { return text_; }
  void push_back(char byte) { text_.push_back(byte); }
  void append(std::string_view bytes) {
    if (bytes.size() < kLongBytes) {
      text_.append(bytes);
      return;
    }
    references_.push_back({text_.size(), bytes});
    referenced_bytes_ += bytes.size();
  }

  void clear() {
    text_.clear();
    references_.clear();
    referenced_bytes_ = 0;
  }

  [[nodiscard]] std::size_t size() const { return text_.size() + referenced_bytes_; }
  // Calls `visit` with consecutive parts of the content.
  template <class Visit>
  void for_each_piece(Visit visit) const {
    std::size_t from = 0;
    for (const Reference& reference : references_) {
      visit(std::string_view(text_).substr(from, reference.offset - from));
      visit(reference.bytes);
      from = reference.offset;
    }
    visit(std::string_view(text_).substr(from));
  }

 private:
  struct Reference {
    std::size_t offset = 0;  // in text_
    std::string_view bytes;
  };

  std::string text_;
  std::vector<Reference> references_;
  std::size_t referenced_bytes_ = 0;
};

inline void put_number(RecordBody& to, std::uint64_t value) {
  put_number(to.text(), value);
}

inline void put_bytes(RecordBody& to, std::string_view bytes) {
  put_number(to, bytes.size());
  to.append(bytes);
}

inline void put_bytes(std::string& to, const RecordBody& body) {
  put_number(to, body.size());
  body.for_each_piece([&to](std::string_view piece) { to += piece; });
}

}  // namespace redraft::store
