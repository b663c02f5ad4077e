#include "server/json/builder.h"

#include <cmath>
#include <utility>

#include "server/json/long_text.h"
#include "server/json/parse.h"
#include "server/json/print.h"

namespace redraft::json {

bool Builder::check_size() {
  if (text_.size() > kTextMax) error_ = kTooLarge;
  if (claim_ && !claim_(text_.size() - claimed_)) error_ = "the document does not fit in memory";
  if (budget_ != nullptr) budget_->spend((text_.size() - claimed_) / 4);
  claimed_ = text_.size();
  if (!failed()) reserve_more(text_, 0, budget_);
  return !failed();
}

bool Builder::begin_value() {
  if (!check_size()) return false;
  if (std::exchange(needs_comma_, true)) text_ += ',';
  return true;
}

void Builder::null() {
  if (begin_value()) text_ += "null";
}

void Builder::boolean(bool value) {
  if (begin_value()) text_ += value ? "true" : "false";
}

void Builder::integer(std::int64_t value) {
  if (begin_value()) print_integer(value, text_);
}

void Builder::unsigned_integer(std::uint64_t value) {
  if (begin_value()) text_ += std::to_string(value);
}

void Builder::number(double value) {
  if (!std::isfinite(value)) error_ = "a number is infinite or NaN";
  if (begin_value()) print_double(value, text_);
}

void Builder::string(std::string_view bytes) {
  if (bytes.size() > kTextMax) error_ = kTooLarge;
  if (!begin_value()) return;
  // Escapes can make the text six times as long, so it is checked as it grows.
  constexpr std::size_t kCheckedBytes = 4096;
  text_ += '"';
  for (std::size_t at = 0; at < bytes.size() && check_size(); at += kCheckedBytes) {
    escape(bytes.substr(at, kCheckedBytes), text_);
  }
  text_ += '"';
}

void Builder::name(std::string_view bytes) {
  string(bytes);
  if (!failed()) text_ += ':';
  needs_comma_ = false;
}

void Builder::open(char bracket) {
  if (++depth_ > kDepthMax) error_ = kTooDeep;
  if (begin_value()) text_ += bracket;
  needs_comma_ = false;
}

void Builder::close(char bracket) {
  if (depth_ > 0) --depth_;
  if (!failed()) text_ += bracket;
  needs_comma_ = true;
}

Result<std::string> Builder::finish() {
  if (failed()) return Error{ErrorCode::kInvalid, std::string(error_)};
  std::string scratch;
  const Result<Parsed> parsed = parse(text_, scratch, budget_);
  if (!parsed) return parsed.error();
  return std::move(parsed->text.data() == text_.data() ? text_ : scratch);
}

}  // namespace redraft::json
