#include <algorithm>
#include <functional>
#include <string>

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

// Bytes behind a string's end are zero.
void read_padded(StringText& text, std::size_t offset, std::size_t count, std::string& to) {
  to.clear();
  while (to.size() < count && offset + to.size() < text.size()) {
    to.append(text.piece(offset + to.size()).substr(0, count - to.size()));
  }
  to.resize(count, '\0');
}

// Replaces each byte of `result` by function(that byte, the byte of `operand`).
template <class Function>
void combine_bytes(std::string& result, const std::string& operand, Function function) {
  char* const to = result.data();
  const char* const from = operand.data();
  const std::size_t size = result.size();
  for (std::size_t i = 0; i < size; ++i) to[i] = static_cast<char>(function(to[i], from[i]));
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
    read(0, offset, count, result_);
    if (needs_others()) others_.assign(count, '\0');
    for (std::size_t i = 1; i < sources_.size(); ++i) {
      read(i, offset, count, operand_);
      add_operand();
    }
    finish();
    return result_;
  }

 private:
  void read(std::size_t source, std::size_t offset, std::size_t count, std::string& to) {
    breaths_.count(count / 8, count);
    StringText text;
    std::ignore = text.find(context_, sources_[source]);
    read_padded(text, offset, count, to);
  }

  [[nodiscard]] bool needs_others() const { return operation_ > Operation::kNot; }

  void add_operand() {
    if (operation_ == Operation::kAnd) return combine_bytes(result_, operand_, std::bit_and());
    if (operation_ == Operation::kOr) return combine_bytes(result_, operand_, std::bit_or());
    if (operation_ == Operation::kXor) return combine_bytes(result_, operand_, std::bit_xor());
    if (operation_ == Operation::kOne) {
      // A bit that is set a second time moves from the result to `others_`, which masks it at the end.
      combine_bytes(result_, operand_, std::bit_xor());
      combine_bytes(operand_, result_, [](char source, char odd) { return source & ~odd; });
    }
    combine_bytes(others_, operand_, std::bit_or());
  }

  void finish() {
    if (operation_ == Operation::kNot) {
      for (char& byte : result_) byte = static_cast<char>(~byte);
    } else if (operation_ == Operation::kDiff || operation_ == Operation::kOne) {
      combine_bytes(result_, others_, [](char first, char others) { return first & ~others; });
    } else if (operation_ == Operation::kDiff1) {
      combine_bytes(result_, others_, [](char first, char others) { return ~first & others; });
    } else if (operation_ == Operation::kAndOr) {
      combine_bytes(result_, others_, std::bit_and());
    }
  }

  Context& context_;
  Breaths breaths_{context_};
  Operation operation_;
  std::span<const std::string_view> sources_;
  std::string result_;
  std::string operand_;
  std::string others_;  // the union of all sources but the first; for ONE, the bits that are set more than once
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
  constexpr std::size_t kPiece = store::Key::kInlineMax;
  for (std::size_t at = 0; at < *size; at += kPiece) {
    context.store.write_range(context.db, to, at, combination.bytes(at, std::min(kPiece, *size - at)));
  }
  clear_deadline(context, to);
  changed(context, to);
  if (!before) context.notify(Event::kNew, "new", to);
  notify_overwritten(context, {context.db, to}, before, store::Type::kString);
  context.notify(Event::kString, "set", to);
  context.reply.integer(static_cast<std::int64_t>(*size));
}

}  // namespace redraft::commands
