#pragma once

#include <cstdint>
#include <unordered_set>

#include "server/commands/arguments.h"
#include "server/commands/context.h"
#include "server/commands/keyspace.h"
#include "server/commands/memory/transient_memory.h"
#include "server/commands/refusal.h"

namespace redraft::commands {

// Choices of SRANDMEMBER, HRANDFIELD and ZRANDMEMBER, as ranks in the container's own order, which every node shares
// (pitfall G1).

// With repetition: `count` independent choices as one array; `answer(rank)` writes each one's replies, `replies` of
// them.
//
// A negative count is not bounded by the container. Redis would fill its output buffer until the client is cut off; a
// reply inside a logged transaction must not exhaust every node's memory (architecture, "Long work and poison").
template <class Answer>
void choose_repeated(Context& context, std::uint64_t size, std::uint64_t count, std::size_t replies, Answer answer) {
  constexpr std::string_view kTooLarge = "ERR value is out of range, the reply would exceed proto-max-bulk-len";
  constexpr std::uint64_t kShortest = 6;  // "$0", "" and their line ends
  // Where the reply gets too large depends on the client's protocol, which only one node knows. So the draws of later
  // commands in the transaction must not depend on how many are made here.
  Random own = context.random;
  Random& random = context.has(Feature::kOneRandomDraw) ? own : context.random;
  if (context.has(Feature::kOneRandomDraw)) context.random = Random(context.random.next());
  const std::uint64_t bytes_max = string_size_max(context);
  if (context.has(Feature::kEarlyRandomCountCheck) && count > bytes_max / kShortest / replies)
    return refuse_command(context, kTooLarge);
  const std::uint64_t bound_max = transient_max(context);
  if (bound_max != kNoTransientMax && count > bound_max / kShortest / replies) {
    return context.reply.error(kOverTransientMax);
  }
  ReplyBound bound(context);
  const resp::Writer::Deferred whole = context.reply.defer();
  const std::size_t begin = context.reply.size();
  Breaths breaths(context);
  for (std::uint64_t i = 0; i < count; ++i) {
    if (!bound.check()) return bound.refuse();
    answer(random.below(size));
    breaths.step();
    const bool is_nominal = context.has(Feature::kWholeRefusals);  // the refusal must be the same on every node
    if ((is_nominal ? context.reply.nominal_size(whole) : context.reply.size() - begin) > bytes_max) {
      context.reply.rollback(whole);
      return refuse_command(context, kTooLarge);
    }
  }
  context.reply.end_array(whole, count * replies);
}

// Without repetition: Floyd's choice of `count` ranks out of fewer than all (Bentley, CACM 30/9, 1987).
template <class Answer>
void choose_distinct(Context& context, std::uint64_t size, std::uint64_t count, Answer answer) {
  std::unordered_set<std::uint64_t> chosen;  // asked for membership only, never walked
  context.need(count * 32);
  chosen.reserve(count);
  Breaths breaths(context);
  for (std::uint64_t last = size - count; last < size; ++last) {
    std::uint64_t at = context.random.below(last + 1);
    if (!chosen.insert(at).second) {
      at = last;
      chosen.insert(at);
    }
    answer(at);
    breaths.step();
  }
}

// The arguments of HRANDFIELD and ZRANDMEMBER behind the key: a count, negative for choices with repetition, and one
// word more.
struct RandomChoice {
  bool one = true;  // no count: the reply is no array
  std::int64_t count = 1;
  bool with_values = false;
};
[[nodiscard]] inline std::optional<RandomChoice> parse_random_choice(Context& context, std::string_view with_values) {
  RandomChoice choice;
  if (context.argument_count() == 2) return choice;
  const std::optional<std::int64_t> count = integer_in_range(context, 2, -kInt64Max, kInt64Max);
  if (!count) return std::nullopt;
  choice.one = false;
  choice.count = *count;
  if (context.argument_count() == 3) return choice;
  if (context.argument_count() > 4 || !option_is(context, 3, with_values)) {
    answer_syntax_error(context);
    return std::nullopt;
  }
  if (*count < -kInt64Max / 2 || *count > kInt64Max / 2) {
    context.reply.error("ERR value is out of range");
    return std::nullopt;
  }
  choice.with_values = true;
  return choice;
}

// All of such a reply but the case of no count; `answer(rank)` writes the element, and its value too if that is wanted.
// RESP3 has a pair for each, RESP2 one flat array.
template <class Answer>
void answer_random_choice(Context& context, std::uint64_t size, const RandomChoice& choice, Answer answer) {
  if (size == 0 || choice.count == 0) return context.reply.array(0);
  const bool pairs = choice.with_values && context.reply.resp3();
  const std::size_t replies = choice.with_values && !pairs ? 2 : 1;
  const auto answer_one = [&](std::uint64_t rank) {
    if (pairs) context.reply.array(2);
    answer(rank);
  };
  if (choice.count < 0) {
    return choose_repeated(context, size, static_cast<std::uint64_t>(-choice.count), replies, answer_one);
  }
  const auto count = static_cast<std::uint64_t>(choice.count);
  if (count < size) {
    context.reply.array(count * replies);
    return choose_distinct(context, size, count, answer_one);
  }
  context.reply.array(size * replies);
  Breaths breaths(context);
  for (std::uint64_t rank = 0; rank < size; ++rank) {
    answer_one(rank);
    breaths.step();
  }
}

}  // namespace redraft::commands
