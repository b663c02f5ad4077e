#include "server/json/parse.h"

#include <fast_float/fast_float.h>

#include <algorithm>
#include <array>
#include <bit>
#include <charconv>
#include <cmath>
#include <cstring>
#include <numeric>
#include <vector>

#include "server/json/characters.h"
#include "server/json/print.h"
#include "server/json/quick_check.h"
#include "server/json/tokens.h"
#include "server/json/value.h"

namespace redraft::json {
namespace {

// Returns the first byte that is not plain, or `end`. Stops after one slice, so that the caller can yield.
const char* skip_plain(const char* at, const char* end) {
  end = at + std::min(static_cast<std::size_t>(end - at), kSliceBytes);
  for (; end - at >= 16; at += 16) {
    if (const std::uint64_t bits = special_bits(at); bits != 0) return at + std::countr_zero(bits);
  }
  while (at != end && is_plain(*at)) ++at;
  return at;
}

void append_utf8(std::uint32_t code, std::string& to) {
  if (code < 0x80) return escape(std::string(1, static_cast<char>(code)), to);
  int shift = code < 0x800 ? 6 : code < 0x10000 ? 12 : 18;
  to += static_cast<char>((0xff80u >> (shift / 6)) | code >> shift);
  while ((shift -= 6) >= 0) to += static_cast<char>(0x80 | (code >> shift & 0x3f));
}

// Hashes the length and both ends of a quoted name, which has at least two bytes. Only speed depends on the result.
std::uint32_t hash_ends(const char* at, std::size_t size) {
  const auto ends = [&]<class Word>(Word first) {
    Word last;
    std::memcpy(&first, at, sizeof first);
    std::memcpy(&last, at + size - sizeof last, sizeof last);
    return std::rotl(std::uint64_t{first}, 29) + last + size;
  };
  const std::uint64_t sum = size >= 8   ? ends(std::uint64_t{})
                            : size >= 4 ? ends(std::uint32_t{})
                                        : ends(std::uint16_t{});
  return static_cast<std::uint32_t>(sum * 0x9e3779b97f4a7c15u >> 32);
}

// A recursive descent parser. Its output is `out_` followed by the input from `pending_` on, so text that is canonical
// already is not copied. Each parsing function returns the position after what it has read, or null after an error.
class Parser {
 public:
  Parser(std::string_view text, std::string& out, Budget* budget, bool converts_doubles, std::uint64_t growth_max)
      : begin_(text.data()),
        end_(begin_ + text.size()),
        pending_(begin_),
        charged_(begin_),
        out_(out),
        budget_(budget),
        converts_doubles_(converts_doubles),
        growth_max_(growth_max) {
    out_.clear();
  }

  Result<Parsed> run() {
    // The first limit keeps all offsets within 32 bits.
    if (static_cast<std::size_t>(end_ - begin_) > 4 * kTextMax) return too_large();
    if (begin_ == end_) return Error{ErrorCode::kInvalid, "EOF while parsing a value at line 1 column 0"};
    const char* at = value(begin_, 0);
    if (at != nullptr && (at = space(at)) != end_) at = fail(at, "trailing characters");
    if (at == nullptr) return error_ == kGrewTooMuch ? too_much_memory() : error();
    if (offset_of(end_) > kTextMax) return too_large();
    if (pending_ == begin_) return Parsed{{begin_, end_}, depth_max_};
    flush(end_);
    return Parsed{out_, depth_max_};
  }

 private:
  struct Name {
    std::uint32_t hash;
    std::uint32_t offset;  // of the opening quote in the output
  };
  static constexpr std::size_t kComparedMax = 64;  // larger objects are sorted to find duplicate names
  static constexpr std::ptrdiff_t kChargedBytes = 16 << 10;
  static constexpr std::string_view kGrewTooMuch = "the text grows too much";

  static Error too_large() { return {ErrorCode::kUnsupported, std::string(kTooLarge)}; }

  [[gnu::cold]] const char* fail(const char* at, std::string_view what) {
    error_at_ = at;
    error_ = what;
    return nullptr;
  }
  [[nodiscard]] Error error() const {
    std::size_t line = 1;
    const char* line_begin = begin_;
    for_each_slice({begin_, error_at_}, budget_, [&](std::string_view slice) {
      for (std::size_t at = 0; (at = slice.find('\n', at)) != std::string_view::npos; ++line) {
        line_begin = slice.data() + ++at;
      }
    });
    const std::ptrdiff_t column = error_at_ - line_begin + (error_at_ == end_ ? 0 : 1);
    std::string message(error_);
    message.append(" at line ").append(std::to_string(line)).append(" column ").append(std::to_string(column));
    return {ErrorCode::kInvalid, std::move(message)};
  }

  [[nodiscard]] std::size_t offset_of(const char* at) const {
    return out_.size() + static_cast<std::size_t>(at - pending_);
  }
  void flush(const char* at) {
    if (pending_ == begin_) reserve_more(out_, static_cast<std::size_t>(end_ - begin_), budget_);
    append_long(out_, {pending_, at}, budget_);
    pending_ = at;
  }
  // Leaves [from, to) out of the output. The caller may then append a replacement to `out_`.
  void drop(const char* from, const char* to) {
    flush(from);
    pending_ = to;
  }
  void charge(const char* at) {
    if (at - charged_ < kChargedBytes) [[likely]]
      return;
    if (budget_ != nullptr) budget_->spend(static_cast<std::uint64_t>(at - charged_) / 4);
    charged_ = at;
  }

  [[nodiscard]] bool is_at(const char* at, char c) const { return at != end_ && *at == c; }
  [[gnu::noinline]] const char* space(const char* from) {
    const char* at = from;
    while (at != end_ && (*at == ' ' || *at == '\n' || *at == '\r' || *at == '\t')) charge(++at);
    if (at != from) drop(from, at);
    return at;
  }
  // Returns whether `c` is next, after moving `at` over any white space.
  bool finds(const char*& at, char c) {
    if (is_at(at, c)) [[likely]]
      return true;
    at = space(at);
    return is_at(at, c);
  }

  const char* value(const char* at, std::size_t depth) {
    if (at != end_) [[likely]] {
      if (*at == '"') return string(at);
      if (is_digit(*at)) return number(at);
    }
    return other_value(at, depth);
  }
  const char* other_value(const char* at, std::size_t depth) {
    if (at != end_ && static_cast<unsigned char>(*at) <= ' ') at = space(at);
    if (at == end_) return fail(at, "EOF while parsing a value");
    switch (*at) {
      case '"':
        return string(at);
      case '{':
      case '[':
        if (++depth > kDepthMax) return fail(at, "recursion limit exceeded");
        depth_max_ = std::max(depth_max_, depth);
        return *at == '{' ? object(at + 1, depth) : array(at + 1, depth);
      case 't':
        return word(at, "true");
      case 'f':
        return word(at, "false");
      case 'n':
        return word(at, "null");
      default:
        return *at == '-' || is_digit(*at) ? number(at) : fail(at, "expected value");
    }
  }

  const char* word(const char* at, std::string_view expected) {
    return std::string_view(at, end_).starts_with(expected) ? at + expected.size() : fail(at, "expected ident");
  }

  const char* string(const char* at) {
    at = skip_plain(at + 1, end_);
    return is_at(at, '"') ? at + 1 : rest_of_string(at);
  }
  [[gnu::noinline]] const char* rest_of_string(const char* at) {
    for (; at != end_; charge(at)) {
      if (*at == '"') return at + 1;
      if (*at == '\\') {
        if ((at = escape_sequence(at)) == nullptr) return nullptr;
      } else if (static_cast<unsigned char>(*at) >= 0x80) {
        const std::size_t length = utf8_length(at, end_);
        if (length == 0) return fail(at, "invalid UTF-8");
        at += length;
      } else if (*at < 0x20) {
        return fail(at, "control character (\\u0000-\\u001F) found while parsing a string");
      } else {
        at = skip_plain(at, end_);
      }
    }
    return fail(at, "EOF while parsing a string");
  }
  // Reads the code unit of a \uXXXX.
  [[nodiscard]] bool code_unit(const char* at, std::uint32_t& unit) const {
    return end_ - at >= 6 && at[0] == '\\' && at[1] == 'u' && std::from_chars(at + 2, at + 6, unit, 16).ptr == at + 6;
  }
  const char* escape_sequence(const char* at) {
    if (at + 1 == end_) return fail(end_, "EOF while parsing a string");
    if (is_canonical_escape(at[1])) return at + 2;
    if (at[1] == '/') return drop(at, at + 1), at + 2;
    std::uint32_t code = 0;
    if (!code_unit(at, code)) return fail(at + 1, "invalid escape");
    const char* after = at + 6;
    if (code >= 0xd800 && code < 0xe000) {
      std::uint32_t low = 0;
      if (code >= 0xdc00 || !code_unit(after, low) || low < 0xdc00 || low >= 0xe000) {
        return fail(at, "lone surrogate in hex escape");
      }
      code = 0x10000 + ((code - 0xd800) << 10) + (low - 0xdc00);
      after += 6;
    }
    token_.clear();
    append_utf8(code, token_);
    return replace_token(at, after);
  }
  const char* replace_token(const char* from, const char* to) {
    if (token_ == std::string_view(from, to)) return to;
    drop(from, to);
    out_ += token_;
    const auto read = static_cast<std::size_t>(to - begin_);
    if (out_.size() > read && out_.size() - read > growth_max_) return fail(from, kGrewTooMuch);
    return out_.size() > kTextMax ? fail(from, kTooLarge) : to;
  }

  // Stops early if there are too many digits, which `convert_double` then refuses.
  const char* digits(const char* at) const {
    const char* const stop = at + std::min(static_cast<std::size_t>(end_ - at), kNumberLengthMax + 1);
    while (at != stop && is_digit(*at)) ++at;
    return at;
  }
  const char* number(const char* start) {
    const char* const whole = start + (*start == '-' ? 1 : 0);
    const char* at = digits(whole);
    if (at == whole || (*whole == '0' && at != whole + 1)) return fail(whole, "invalid number");
    const char* const point = at;
    if (is_at(at, '.') && (at = digits(at + 1)) == point + 1) return fail(at, "invalid number");
    if (at != end_ && (*at | 0x20) == 'e') {
      const char* const exponent = at + (is_at(at + 1, '+') || is_at(at + 1, '-') ? 2 : 1);
      at = digits(exponent);
      return at == exponent ? fail(at, "invalid number") : convert_double(start, at);
    }
    if (at == point) {
      if (*whole == '0' && whole != start) return convert_double(start, at);
      return at - whole <= 18 || fits_64_bits(start, at) ? at : convert_double(start, at);
    }
    return is_short_decimal(whole, point, at) ? at : convert_double(start, at);
  }
  static bool fits_64_bits(const char* from, const char* to) {
    std::int64_t negative = 0;
    std::uint64_t positive = 0;
    return (*from == '-' ? std::from_chars(from, to, negative) : std::from_chars(from, to, positive)).ec == std::errc();
  }
  [[gnu::noinline]] const char* convert_double(const char* from, const char* to) {
    if (static_cast<std::size_t>(to - from) > kNumberLengthMax) return fail(from, "number longer than 64 KiB");
    if (!converts_doubles_) return to;
    // Versions of fast_float differ in whether they report overflow and underflow, but all store the rounded value.
    double converted = 0;
    fast_float::from_chars(from, to, converted);
    if (!std::isfinite(converted)) return fail(to - 1, "number out of range");
    token_.clear();
    print_double(converted, token_);
    return replace_token(from, to);
  }

  const char* array(const char* at, std::size_t depth) {
    if (at != end_ && static_cast<unsigned char>(*at) <= ' ') at = space(at);
    if (is_at(at, ']')) return at + 1;
    for (;; ++at) {
      if ((at = value(at, depth)) == nullptr) return nullptr;
      if (is_at(at, ']')) return at + 1;
      if (!finds(at, ',')) break;
      charge(at);
    }
    if (is_at(at, ']')) return at + 1;
    return fail(at, at == end_ ? "EOF while parsing a list" : "expected `,` or `]`");
  }

  const char* object(const char* at, std::size_t depth) {
    if (!finds(at, '"') && is_at(at, '}')) return at + 1;
    if (names_.capacity() == 0) names_.reserve(kComparedMax);
    const std::size_t first = names_.size();
    std::array<std::uint64_t, 4> seen{};  // one bit for each name's hash
    bool may_repeat = false;
    for (;; ++at) {
      if (!finds(at, '"')) return fail(at, at == end_ ? "EOF while parsing an object" : "key must be a string");
      const char* const quote = at;
      const std::size_t offset = offset_of(quote);
      if ((at = string(at)) == nullptr) return nullptr;
      const std::uint32_t hash =
          pending_ <= quote ? hash_ends(quote, static_cast<std::size_t>(at - quote)) : hash_rewritten(offset, at);
      const std::uint64_t bit = std::uint64_t{1} << (hash >> 24 & 63);
      if ((seen[hash >> 30] & bit) != 0) [[unlikely]]
        may_repeat = may_repeat || may_have_name(first, hash);
      seen[hash >> 30] |= bit;
      names_.push_back({hash, static_cast<std::uint32_t>(offset)});
      if (!finds(at, ':')) return fail(at, at == end_ ? "EOF while parsing an object" : "expected `:`");
      if ((at = value(at + 1, depth)) == nullptr) return nullptr;
      if (!is_at(at, ',') && (is_at(at, '}') || !finds(at, ','))) break;
      charge(at);
    }
    if (!is_at(at, '}')) return fail(at, at == end_ ? "EOF while parsing an object" : "expected `,` or `}`");
    if (may_repeat) remove_duplicates(first, at);
    names_.erase(names_.begin() + static_cast<std::ptrdiff_t>(first), names_.end());
    return at + 1;
  }
  [[gnu::noinline]] std::uint32_t hash_rewritten(std::size_t offset, const char* after) {
    flush(after);
    return hash_ends(out_.data() + offset, out_.size() - offset);
  }
  [[nodiscard]] bool may_have_name(std::size_t first, std::uint32_t hash) const {
    return names_.size() - first > kComparedMax ||
           std::any_of(names_.begin() + static_cast<std::ptrdiff_t>(first), names_.end(),
                       [hash](const Name& name) { return name.hash == hash; });
  }

  // Rewrites the object that ends at `closing` so that a repeated name keeps its first place and gets its last value.
  [[gnu::noinline]] void remove_duplicates(std::size_t first, const char* closing) {
    flush(closing);
    const Name* const names = names_.data() + first;
    const std::size_t count = names_.size() - first;
    const auto name_of = [&](std::uint32_t member) {
      const char* const quote = out_.data() + names[member].offset;
      const std::string_view name(quote, skip_string(quote, out_.data() + out_.size(), budget_));
      if (budget_ != nullptr) budget_->spend_on_text(name.size());
      return name;
    };
    const auto compare = [&](std::uint32_t a, std::uint32_t b) {
      if (budget_ != nullptr) budget_->spend(1);
      return names[a].hash != names[b].hash ? names[a].hash <=> names[b].hash : name_of(a) <=> name_of(b);
    };
    std::vector<std::uint32_t> order(count);
    std::iota(order.begin(), order.end(), 0u);
    std::ranges::stable_sort(order, [&](std::uint32_t a, std::uint32_t b) { return compare(a, b) < 0; });
    constexpr std::uint32_t kDropped = ~std::uint32_t{0};
    std::vector<std::uint32_t> source(count, kDropped);  // for each place, the member whose text it gets
    bool repeats = false;
    for (std::size_t i = 0, last = 0; i < count; i = ++last) {
      while (last + 1 < count && compare(order[i], order[last + 1]) == 0) ++last;
      source[order[i]] = order[last];
      repeats = repeats || last != i;
    }
    if (!repeats) return;
    std::string members;
    for (const std::uint32_t member : source) {
      if (member == kDropped) continue;
      const std::size_t end = member + 1 == count ? out_.size() : names[member + 1].offset - 1;
      if (!members.empty()) members += ',';
      append_long(members, std::string_view(out_).substr(names[member].offset, end - names[member].offset), budget_);
      if (budget_ != nullptr) budget_->spend_on_text(end - names[member].offset);
    }
    out_.resize(names[0].offset);
    append_long(out_, members, budget_);
  }

  const char* const begin_;
  const char* const end_;
  const char* pending_;
  const char* charged_;
  std::string& out_;
  Budget* budget_;
  bool converts_doubles_;
  std::uint64_t growth_max_;
  std::size_t depth_max_ = 0;
  std::vector<Name> names_;  // of all open objects
  std::string token_;
  const char* error_at_ = nullptr;
  std::string_view error_;
};

}  // namespace

Result<Parsed> parse(std::string_view text, std::string& scratch, Budget* budget, std::uint64_t growth_max) {
  if (const std::optional<std::size_t> depth = quick_check(text)) return Parsed{text, *depth};
  return Parser(text, scratch, budget, true, growth_max).run();
}

bool is_intact(std::string_view canonical, Budget* budget) {
  if (quick_check(canonical)) return true;
  std::string scratch;
  const Result<Parsed> parsed = Parser(canonical, scratch, budget, false, kNoMemoryMax).run();
  return parsed && (parsed->text.data() == canonical.data() || parsed->text == canonical);
}

}  // namespace redraft::json
