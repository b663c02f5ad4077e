// AROP.
#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
#include <optional>

#include "base/flatten.h"
#include "resp/extended.h"
#include "resp/number.h"
#include "server/commands/arguments.h"
#include "server/commands/arrays/access.h"
#include "server/commands/arrays/doubles.h"
#include "server/commands/keyspace.h"
#include "server/commands/table/arrays.h"

namespace redraft::commands {
namespace {

enum class ArrayOperation : std::uint8_t { kSum, kMin, kMax, kAnd, kOr, kXor, kMatch, kUsed };
constexpr auto kArrayOperationNames =
    std::to_array<std::string_view>({"sum", "min", "max", "and", "or", "xor", "match", "used"});

// Reads an element that is no integer. One that Redis stores as a double counts with that precision, and any other
// with the extended precision.
std::optional<long double> array_element_number(std::string_view text) {
  if (const std::optional<double> stored = as_array_double(text)) return static_cast<long double>(*stored);
  return resp::parse_long_double(text);
}

// Folds the elements of a range into AROP's result.
class ArrayAggregate {
 public:
  ArrayAggregate(ArrayOperation operation, std::string_view wanted) : operation_(operation), wanted_(wanted) {}

  void add(std::string_view element) {
    if (counts()) {
      if (operation_ == ArrayOperation::kUsed || element == wanted_) ++count_;
    } else if (const std::optional<std::int64_t> integer = resp::parse_int64(element)) {
      is_bitwise() ? add_bits(*integer) : add_number(static_cast<long double>(*integer));
    } else if (const std::optional<long double> number = array_element_number(element)) {
      is_bitwise() ? add_whole_part(*number) : add_number(*number);
    }
  }

  void answer(resp::Writer& reply) const {
    if (counts()) return reply.integer(count_);
    if (count_ == 0) return reply.null();
    if (is_bitwise()) return reply.integer(bits_);
    if (std::isnan(number_)) return reply.bulk("nan");  // the sign of a NaN depends on the processor
    std::array<char, 64> text{};
    char* const end =
        std::to_chars(text.data(), text.data() + text.size(), number_, std::chars_format::general, 17).ptr;
    reply.bulk(std::string_view(text.data(), end));
  }

 private:
  [[nodiscard]] bool counts() const { return operation_ >= ArrayOperation::kMatch; }
  [[nodiscard]] bool is_bitwise() const { return operation_ >= ArrayOperation::kAnd && !counts(); }

  void add_number(long double number) {
    if (count_++ == 0) {
      number_ = number;
    } else if (operation_ == ArrayOperation::kSum) {
      number_ = resp::add_extended(number_, number);
    } else {
      number_ = operation_ == ArrayOperation::kMin ? std::min(number_, number) : std::max(number_, number);
    }
  }

  // Drops the fraction, and skips a number outside the range of 64-bit integers.
  void add_whole_part(long double number) {
    if (number < static_cast<long double>(kInt64Min) || number > static_cast<long double>(kInt64Max)) return;
    add_bits(static_cast<std::int64_t>(number));
  }

  void add_bits(std::int64_t bits) {
    if (count_++ == 0) {
      bits_ = bits;
    } else if (operation_ == ArrayOperation::kAnd) {
      bits_ &= bits;
    } else {
      bits_ = operation_ == ArrayOperation::kOr ? bits_ | bits : bits_ ^ bits;
    }
  }

  ArrayOperation operation_;
  std::string_view wanted_;
  std::int64_t count_ = 0;  // of the elements that have contributed
  std::int64_t bits_ = 0;
  long double number_ = 0;
};

}  // namespace

REDRAFT_FLATTEN void arop(Context& context) {
  const std::optional<ArrayRange> range = array_range_arguments(context, 2);
  if (!range) return;
  const auto* const name =
      std::ranges::find_if(kArrayOperationNames, [&](std::string_view one) { return option_is(context, 4, one); });
  if (name == kArrayOperationNames.end()) return context.reply.error("ERR unknown operation");
  const auto operation = static_cast<ArrayOperation>(name - kArrayOperationNames.begin());
  if (operation == ArrayOperation::kMatch) {
    if (context.argument_count() != 6) return context.reply.error("ERR MATCH requires a value argument");
  } else if (context.argument_count() != 5) {
    return answer_wrong_arity(context);
  }
  const store::Array* array = nullptr;
  if (!find_array(context, array)) return;
  ArrayAggregate aggregate(operation, context.arguments.back());
  if (array != nullptr) {
    Breaths breaths(context);
    for (store::Array::Cursor at(*array, range->from, range->to); at.next();) {
      aggregate.add(at.value());
      breaths.count(kScanWork, at.value().size());
    }
  }
  aggregate.answer(context.reply);
}

}  // namespace redraft::commands
