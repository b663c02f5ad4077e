#include <algorithm>
#include <string>

#include "base/vectors.h"
#include "server/commands/arguments.h"
#include "server/commands/bitmaps.h"
#include "server/commands/keyspace.h"
#include "server/commands/memory/memory_claims.h"
#include "server/commands/string_text.h"
#include "server/commands/table/bitmaps.h"

// BITOP goes through its operands a piece at a time and writes the result in place: a page of the destination depends
// on that page of the sources only, so the destination may be one of them and nothing of 512 MiB is copied whole.

namespace redraft::commands {

namespace {

enum class Operation : std::uint8_t {
  kAnd,
  kOr,
  kXor,
  kNot,
  kDiff,   // bits that are set in the first source and in no other
  kDiff1,  // bits that are set in another source but not in the first
  kAndOr,  // bits that are set in the first source and in at least one other
  kOne,    // bits that are set in exactly one source
};

std::optional<Operation> operation_argument(Context& context) {
  if (option_is(context, 1, "and")) return Operation::kAnd;
  if (option_is(context, 1, "or")) return Operation::kOr;
  if (option_is(context, 1, "xor")) return Operation::kXor;
  if (option_is(context, 1, "not")) return Operation::kNot;
  if (context.has(Feature::kRedis8Bitmaps)) {
    if (option_is(context, 1, "diff")) return Operation::kDiff;
    if (option_is(context, 1, "diff1")) return Operation::kDiff1;
    if (option_is(context, 1, "andor")) return Operation::kAndOr;
    if (option_is(context, 1, "one")) return Operation::kOne;
  }
  answer_syntax_error(context);
  return std::nullopt;
}

// Returns the error if the operation cannot have that many sources, and otherwise an empty string.
std::string_view source_count_error(Operation operation, std::size_t count) {
  if (count > 1) return operation == Operation::kNot ? "ERR BITOP NOT must be called with a single source key." : "";
  if (operation == Operation::kDiff) return "ERR BITOP DIFF must be called with at least two source keys.";
  if (operation == Operation::kDiff1) return "ERR BITOP DIFF1 must be called with at least two source keys.";
  if (operation == Operation::kAndOr) return "ERR BITOP ANDOR must be called with at least two source keys.";
  return {};
}

// The steps that add a source to the result, for a vector or a byte. `twice` has the bits that two sources have set.
constexpr auto kCopyStep = [](auto* result, auto* /*twice*/, auto* source) { result->value = source->value; };
constexpr auto kNotStep = [](auto* result, auto* /*twice*/, auto* source) {
  result->value = static_cast<decltype(auto(source->value))>(~source->value);
};
constexpr auto kAndStep = [](auto* result, auto* /*twice*/, auto* source) { result->value &= source->value; };
constexpr auto kAndNotStep = [](auto* result, auto* /*twice*/, auto* source) { result->value &= ~source->value; };
constexpr auto kOrStep = [](auto* result, auto* /*twice*/, auto* source) { result->value |= source->value; };
constexpr auto kXorStep = [](auto* result, auto* /*twice*/, auto* source) { result->value ^= source->value; };
constexpr auto kOneStep = [](auto* result, auto* twice, auto* source) {
  const auto once = result->value;
  const auto bits = source->value;
  const decltype(once) again = twice->value | (once & bits);
  result->value = (once | bits) & ~again;
  twice->value = again;
};

// Applies the step to the whole units of `source` from `at` on, and returns where they end.
template <class Unit, class Step>
std::size_t apply_step(Step step, char* result, char* twice, std::string_view source, std::size_t at) {
  const std::size_t end = source.size() - (source.size() - at) % sizeof(Unit);
#pragma GCC unroll 4
  for (; at < end; at += sizeof(Unit)) {
    step(reinterpret_cast<Unaligned<Unit>*>(result + at), reinterpret_cast<Unaligned<Unit>*>(twice + at),
         reinterpret_cast<const Unaligned<Unit>*>(source.data() + at));
  }
  return at;
}

class Combination {
 public:
  Combination(Context& context, Operation operation, std::span<const std::string_view> sources)
      : context_(context), operation_(operation), sources_(sources) {}

  // The length of the longest source; nothing after WRONGTYPE.
  [[nodiscard]] std::optional<std::size_t> size() {
    std::size_t longest = 0;
    for (const std::string_view source : sources_) {
      breaths_.step();
      StringText text;
      if (!text.find_or_answer(context_, source)) return std::nullopt;
      longest = std::max(longest, text.size());
    }
    return longest;
  }

  // Bytes [offset, offset + count) of the result. Sources are looked up anew, since writing may move them.
  [[nodiscard]] const std::string& bytes(std::size_t offset, std::size_t count) {
    result_.resize(count);
    twice_.resize(count);
    if (operation_ == Operation::kOne) std::ranges::fill(twice_, '\0');
    // DIFF1 and ANDOR apply the first source to the union of the others.
    const std::size_t start = operation_ == Operation::kDiff1 || operation_ == Operation::kAndOr ? 1 : 0;
    clear_from(operation_ == Operation::kNot ? add(start, offset, kNotStep) : add(start, offset, kCopyStep));
    for (std::size_t i = start + 1; i < sources_.size(); ++i) add(i, offset);
    if (start != 0) add(0, offset);
    return result_;
  }

 private:
  void clear_from(std::size_t at) { std::fill_n(result_.data() + at, result_.size() - at, '\0'); }

  void add(std::size_t source, std::size_t offset) {
    if (operation_ == Operation::kAnd || (operation_ == Operation::kAndOr && source == 0)) {
      clear_from(add(source, offset, kAndStep));
    } else if (operation_ == Operation::kDiff || (operation_ == Operation::kDiff1 && source == 0)) {
      add(source, offset, kAndNotStep);
    } else if (operation_ == Operation::kXor) {
      add(source, offset, kXorStep);
    } else if (operation_ == Operation::kOne) {
      add(source, offset, kOneStep);
    } else {
      add(source, offset, kOrStep);
    }
  }

  // Returns the number of bytes that the source has there. The rest counts as zeros, which the caller must apply.
  template <class Step>
  std::size_t add(std::size_t source, std::size_t offset, Step step) {
    breaths_.count(result_.size() / 8, result_.size());
    StringText text;
    std::ignore = text.find(context_, sources_[source]);
    std::size_t at = 0;
    while (at < result_.size() && offset + at < text.size()) {
      const std::string_view piece = text.piece(offset + at).substr(0, result_.size() - at);
      run_vectorized([step, piece, result = &result_[at], twice = &twice_[at]] {
        std::size_t done = apply_step<VectorBytes>(step, result, twice, piece, 0);
        done = apply_step<std::uint64_t>(step, result, twice, piece, done);
        apply_step<std::uint8_t>(step, result, twice, piece, done);
      });
      at += piece.size();
    }
    return at;
  }

  Context& context_;
  Breaths breaths_{context_};
  Operation operation_;
  std::span<const std::string_view> sources_;
  std::string result_;
  std::string twice_;
};

}  // namespace

void bitop(Context& context) {
  const std::optional<Operation> operation = operation_argument(context);
  if (!operation) return;
  const std::string_view to = context.argument(2);
  const std::span<const std::string_view> sources = context.arguments.subspan(3);
  const std::string_view error = source_count_error(*operation, sources.size());
  if (!error.empty()) return context.reply.error(error);
  Combination combination(context, *operation, sources);
  const std::optional<std::size_t> size = combination.size();
  if (!size) return;
  if (*size == 0) {
    delete_key(context, to);
    return context.reply.integer(0);
  }
  if (context.store.journal() != nullptr) context.need(*size);  // the old value is kept
  if (!claim_value(context, {context.db, to}, *size)) return;
  const TypeIfPresent before = type_if_present(context, {context.db, to});
  if (std::ranges::find(sources, to) == sources.end()) remove_key(context, to);
  // The first piece from the whole of what fits a key's own block, so that a short result is written at once.
  // Whole pages are fastest, but the size of a script's journal depends on the number of writes.
  const std::size_t piece =
      context.store.journal() != nullptr ? store::Key::kInlineMax : 4 * store::LongString::kPageSize;
  for (std::size_t at = 0; at < *size; at += piece) {
    // Freeing the old value in step lets the new pages reuse memory that is still cached.
    context.store.free_some(piece / store::LongString::kPageSize);
    context.store.write_range(context.db, to, at, combination.bytes(at, std::min(piece, *size - at)));
  }
  clear_deadline(context, to);
  changed(context, to);
  if (!before) context.notify(Event::kNew, "new", to);
  notify_overwritten(context, {context.db, to}, before, store::Type::kString);
  context.notify(Event::kString, "set", to);
  context.reply.integer(static_cast<std::int64_t>(*size));
}

}  // namespace redraft::commands
