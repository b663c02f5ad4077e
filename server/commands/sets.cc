#include "server/commands/table/sets.h"

#include <algorithm>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "server/commands/arguments.h"
#include "server/commands/containers.h"
#include "server/commands/keyspace.h"
#include "server/commands/random_ranks.h"

// Membership, SPOP and SRANDMEMBER; the algebra of several sets is in set_algebra.cc. Random choices are positions in
// the set's dense order, which every node shares (pitfall G1).

namespace redraft::commands {

void sadd(Context& context) {
  const std::string_view key = context.argument(1);
  store::Set* set = nullptr;
  if (!find_for_write(context, key, set)) return;
  if (set == nullptr) set = &create_set(context, key);
  std::int64_t added = 0;
  Breaths breaths(context);
  for (const std::string_view member : context.arguments.subspan(2)) {
    if (set->add(member)) ++added;
    breaths.step();
  }
  if (added > 0) {
    changed(context, key);
    context.notify(Event::kSet, "sadd", key);
  }
  context.reply.integer(added);
}

void srem(Context& context) {
  remove_elements<store::Set>(context, Event::kSet, "srem");
}

void smembers(Context& context) {
  const store::Set* set = nullptr;
  if (!find_for_read(context, context.argument(1), set)) return;
  answer_set(context, set);
}

void sismember(Context& context) {
  const store::Set* set = nullptr;
  if (!find_for_read(context, context.argument(1), set)) return;
  context.reply.integer(set != nullptr && set->contains(context.argument(2)) ? 1 : 0);
}

void smismember(Context& context) {
  const store::Set* set = nullptr;
  if (!find_for_read(context, context.argument(1), set)) return;
  const auto members = context.arguments.subspan(2);
  context.reply.array(members.size());
  Breaths breaths(context);
  for (const std::string_view member : members) {
    context.reply.integer(set != nullptr && set->contains(member) ? 1 : 0);
    breaths.step();
  }
}

void scard(Context& context) {
  const store::Set* set = nullptr;
  if (!find_for_read(context, context.argument(1), set)) return;
  context.reply.integer(set == nullptr ? 0 : static_cast<std::int64_t>(set->size()));
}

void smove(Context& context) {
  const std::string_view source_key = context.argument(1);
  const std::string_view destination_key = context.argument(2);
  const std::string_view member = context.argument(3);
  store::Set* source = nullptr;
  if (!find_for_write(context, source_key, source)) return;
  if (source == nullptr) return context.reply.integer(0);
  store::Set* destination = nullptr;
  if (!find_for_write(context, destination_key, destination)) return;
  if (source == destination) return context.reply.integer(source->contains(member) ? 1 : 0);
  if (!source->remove(member)) return context.reply.integer(0);
  changed(context, source_key);
  context.notify(Event::kSet, "srem", source_key);
  remove_if_empty(context, source_key, *source);
  if (destination == nullptr) {
    destination = &create_set(context, destination_key);
  } else if (!find_for_write(context, destination_key, destination)) {
    return;  // found again, since taking the source out may have moved it
  }
  if (destination->add(member)) {
    changed(context, destination_key);
    context.notify(Event::kSet, "sadd", destination_key);
  }
  context.reply.integer(1);
}

namespace {

// Declares the memory that the reply needs. For a large set the average member size is too inexact, so this chooses the
// members and returns their ranks in descending order, in which removals do not shift them. Otherwise it returns none.
std::vector<std::uint64_t> need_members(Context& context, const store::Set& set, std::uint64_t count) {
  constexpr std::uint64_t kLargeSetBytes = std::uint64_t{8} << 20;  // a change would make a replay pop other members
  std::vector<std::uint64_t> ranks;
  if (count >= set.size() || content_bytes_max(set) < kLargeSetBytes || !context.has(Feature::kMachineBudget)) {
    context.need(std::min<std::uint64_t>(count, set.size()) *
                 (content_bytes_max(set) / set.size() + 1 + resp::Writer::kElementBytes));
    return ranks;
  }
  choose_distinct(context, set.size(), count, [&](std::uint64_t rank) {
    context.need_reply(set.at(rank).size());
    ranks.push_back(rank);
  });
  std::ranges::sort(ranks, std::greater());
  return ranks;
}

void pop_one(Context& context, std::string_view key) {
  store::Set* set = nullptr;
  if (!find_for_write(context, key, set)) return;
  if (set == nullptr) return context.reply.null();
  set->take(context.random.below(set->size()), [&](std::string_view member) {
    context.need_reply(member.size());
    context.reply.bulk(member);
  });
  changed(context, key);
  context.notify(Event::kSet, "spop", key);
  remove_if_empty(context, key, *set);
}

void pop_many(Context& context, std::string_view key, std::uint64_t count) {
  store::Set* set = nullptr;
  if (!find_for_write(context, key, set)) return;
  if (set == nullptr || count == 0) return context.reply.set(0);
  const std::vector<std::uint64_t> ranks = need_members(context, *set, count);
  context.notify(Event::kSet, "spop", key);
  changed(context, key);
  if (count >= set->size()) {
    answer_set(context, set);
    remove_key(context, key);
    context.notify(Event::kGeneric, "del", key);
    return;
  }
  context.reply.set(count);
  Breaths breaths(context);
  for (std::uint64_t i = 0; i < count; ++i) {
    const std::uint64_t rank = ranks.empty() ? context.random.below(set->size()) : ranks[i];
    set->take(rank, [&](std::string_view member) { context.reply.bulk(member); });
    breaths.step();
  }
}

}  // namespace

void spop(Context& context) {
  if (context.argument_count() > 3) return answer_syntax_error(context);
  const std::string_view key = context.argument(1);
  if (context.argument_count() == 2) return pop_one(context, key);
  const std::optional<std::int64_t> count = positive_argument(context, 2);
  if (count) pop_many(context, key, static_cast<std::uint64_t>(*count));
}

void srandmember(Context& context) {
  if (context.argument_count() > 3) return answer_syntax_error(context);
  const bool one = context.argument_count() == 2;
  std::int64_t count = 1;
  if (!one) {
    const std::optional<std::int64_t> argument = integer_in_range(context, 2, -kInt64Max, kInt64Max);
    if (!argument) return;
    count = *argument;
  }
  const store::Set* set = nullptr;
  if (!find_for_read(context, context.argument(1), set)) return;
  if (one) {
    return set == nullptr ? context.reply.null() : context.reply.bulk(set->at(context.random.below(set->size())));
  }
  answer_random_choice(context, set == nullptr ? 0 : set->size(), {false, count, false},
                       [&](std::uint64_t rank) { context.reply.bulk(set->at(rank)); });
}

}  // namespace redraft::commands
