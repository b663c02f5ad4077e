#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <utility>

#include "base/result.h"
#include "server/json/budget.h"

namespace redraft::json {

// Builds a document from its values in document order, for encodings other than text. Any sequence of calls is safe:
// `finish` fails if they do not form one valid document. A caller that recurses must stop when `failed` is true.
class Builder {
 public:
  Builder() = default;
  // `claim` is called with the number of bytes by which the text has grown. The builder fails if it returns false. The
  // budget provides yield points, as it does for `parse`.
  Builder(std::function<bool(std::size_t)> claim, Budget& budget) : claim_(std::move(claim)), budget_(&budget) {}

  void null();
  void boolean(bool value);
  void integer(std::int64_t value);
  void unsigned_integer(std::uint64_t value);
  void number(double value);  // NaN and infinity are errors
  void string(std::string_view bytes);
  void begin_array() { open('['); }
  void end_array() { close(']'); }
  void begin_object() { open('{'); }
  void name(std::string_view bytes);  // of the next member
  void end_object() { close('}'); }

  // Returns true once the document is too deep or too large, or has a number that JSON lacks.
  [[nodiscard]] bool failed() const { return !error_.empty(); }
  // Returns the canonical text.
  [[nodiscard]] Result<std::string> finish();

 private:
  [[nodiscard]] bool check_size();
  [[nodiscard]] bool begin_value();
  void open(char bracket);
  void close(char bracket);

  std::function<bool(std::size_t)> claim_;
  Budget* budget_ = nullptr;
  std::size_t claimed_ = 0;
  std::string text_;
  std::string_view error_;
  std::size_t depth_ = 0;
  bool needs_comma_ = false;
};

}  // namespace redraft::json
