#include "server/replica/state/shards/split_replies.h"

#include <algorithm>

#include "base/planted.h"
#include "resp/number.h"
#include "resp/reply_reader.h"
#include "resp/reply_scanner.h"
#include "server/store/codec.h"
#include "server/store/scan_cursor.h"
#include "server/store/slot.h"

namespace redraft::replica {

namespace {

bool is_null_reply(std::string_view text) {
  return text.starts_with('_') || text.starts_with("*-1") || text.starts_with("$-1");
}

// Joins arrays or maps without parsing their elements. Null replies add nothing.
void concatenate_replies(std::span<const ShardReply> replies, resp::Writer& reply) {
  std::size_t count = 0;
  std::vector<std::string_view> bodies;
  bool is_map = false;
  for (const ShardReply& one : replies) {
    const std::size_t header_end = one.text.find("\r\n");
    if (is_null_reply(one.text) || header_end == std::string_view::npos) continue;
    is_map = one.text.starts_with('%');
    count += resp::parse_uint64(one.text.substr(1, header_end - 1)).value_or(0);
    bodies.push_back(one.text.substr(header_end + 2));
  }
  if (bodies.empty()) return reply.null_array();
  is_map ? reply.map(count) : reply.array(count);
  for (const std::string_view body : bodies) reply.raw(body);
}

// Each shard has scanned its own slots from the same cursor. The keys beyond the earliest next cursor belong to later
// pages. If that cursor is inside a slot, only the shard that has sent it has keys of that slot.
void merge_scan_pages(std::span<const ShardReply> replies, resp::Writer& reply) {
  constexpr std::uint64_t kEnd = store::ScanCursor{store::kSlotCount, 0}.number();
  std::uint64_t next = kEnd;
  std::vector<std::string_view> lists;
  for (const ShardReply& one : replies) {
    const std::vector<std::string_view> page = resp::split_array(one.text);
    if (page.size() != 2) return reply.error("ERR A shard has sent a malformed reply");
    const std::uint64_t cursor = resp::parse_uint64(resp::read_reply(page[0]).reply.text).value_or(0);
    if (cursor != 0) next = std::min(next, store::kKeyCursor.position_of(cursor));
    lists.push_back(page[1]);
  }
  reply.array(2);
  reply.bulk_integer(next == kEnd ? 0 : static_cast<std::int64_t>(store::kKeyCursor.cursor_at(next)));
  const resp::Writer::Deferred start = reply.defer();
  std::size_t count = 0;
  for (const std::string_view list : lists) {
    for (const std::string_view key : resp::split_array(list)) {
      if (next != kEnd && store::ScanCursor{store::slot_of(resp::read_reply(key).reply.text), 0}.number() >= next)
        break;
      reply.raw(key);
      ++count;
    }
  }
  reply.end_array(start, count);
}

void choose_random_reply(std::span<const ShardReply> replies, std::uint64_t random, resp::Writer& reply) {
  const auto weight = [](const ShardReply& one) { return is_null_reply(one.text) ? 0 : one.weight; };
  std::uint64_t total = 0;
  for (const ShardReply& one : replies) total += weight(one);
  if (total == 0) return reply.null();
  random %= total;
  for (const ShardReply& one : replies) {
    if (random < weight(one)) return reply.raw(one.text);
    random -= weight(one);
  }
}

// A script exists only if EVALSHA finds it on whichever shard it runs.
void intersect_script_flags(std::span<const ShardReply> replies, resp::Writer& reply) {
  std::vector<bool> exists;
  for (const ShardReply& one : replies) {
    const std::vector<resp::Reply> flags = resp::read_reply(one.text).reply.elements;
    exists.resize(flags.size(), true);
    for (std::size_t i = 0; i < flags.size(); ++i) exists[i] = exists[i] && flags[i].integer != 0;
  }
  reply.array(exists.size());
  for (const bool flag : exists) reply.integer(flag ? 1 : 0);
}

// Returns the elements of an encoded array, or none if it is malformed.
std::vector<std::string_view> elements_of_array(std::string_view array, std::uint8_t level) {
  std::vector<std::string_view> elements = resp::split_array(array);
  if (has(Feature::kDeepSplitReplies, level) && !planted::is(planted::Bug::kShallowReplyScanner)) return elements;
  const auto is_readable = [](std::string_view element) {
    return resp::read_reply(element).outcome == resp::ReplyRead::Outcome::kReply;
  };
  return std::ranges::all_of(elements, is_readable) ? elements : std::vector<std::string_view>();
}

}  // namespace

void merge_replies(const commands::Command& command, std::span<const ShardReply> replies, std::uint64_t random,
                   resp::Writer& reply) {
  using commands::Merge;
  if (replies.size() == 1 && command.merge != Merge::kRandom) return reply.raw(replies.front().text);
  for (const ShardReply& one : replies) {
    if (one.text.starts_with('-')) return reply.raw(one.text);
  }
  if (command.merge == Merge::kConcatenate) return concatenate_replies(replies, reply);
  if (command.merge == Merge::kScanPages) return merge_scan_pages(replies, reply);
  if (command.merge == Merge::kRandom) return choose_random_reply(replies, random, reply);
  if (command.merge == Merge::kAllOf) return intersect_script_flags(replies, reply);
  if (command.merge == Merge::kFirst) return reply.raw(replies.front().text);
  std::int64_t sum = 0;
  for (const ShardReply& one : replies) sum += resp::read_reply(one.text).reply.integer;
  reply.integer(sum);
}

std::string encode_part_replies(const PartReplies& replies, bool for_session) {
  std::size_t bytes = 0;
  for (const auto& [shard, array] : replies) bytes += array.size();
  return bytes > store::IdempotencyTable::kReplyMax && !for_session ? std::string()
                                                                    : store::encode(store::until_end(replies));
}

bool ReplyLayout::needs_others(store::ShardId coordinator) const {
  const auto is_foreign = [coordinator](const auto& place) { return place.first != coordinator; };
  return std::ranges::any_of(sources, [&](const Source& one) { return std::ranges::any_of(one.places, is_foreign); });
}

bool ReplyLayout::join(const PartReplies& replies, std::uint64_t random, resp::Writer& reply,
                       std::uint8_t level) const {
  std::map<store::ShardId, std::vector<std::string_view>> elements;
  for (const auto& [shard, array] : replies) elements[shard] = elements_of_array(array, level);
  for (const Source& source : sources) {
    for (const auto& [shard, position] : source.places) {
      if (position >= elements[shard].size()) return false;
    }
  }
  if (is_transaction) reply.array(sources.size());
  std::vector<ShardReply> parts;
  for (const Source& source : sources) {
    parts.clear();
    for (const auto& [shard, position] : source.places) parts.push_back({elements[shard][position]});
    merge_replies(*commands::find_command(source.command), parts, random++, reply);
  }
  return true;
}

std::string UnjoinedReply::join(std::string_view other_replies, std::uint64_t random, std::uint8_t level) const {
  if (layout.empty()) return std::string(own_replies);
  PartReplies replies;
  for (const std::string_view part : {other_replies, own_replies}) store::Decoder{part}(store::until_end(replies));
  const std::optional<ReplyLayout> decoded = store::decode<ReplyLayout>(layout);
  std::string text;
  resp::Writer writer(text, resp3 ? resp::Writer::Protocol::kResp3 : resp::Writer::Protocol::kResp2);
  return decoded && decoded->join(replies, random, writer, level) ? text : std::string();
}

std::optional<store::IdempotencyTable::Id> id_awaiting_reply(const store::Decision& decision) {
  if (decision.unjoined_reply.empty()) return std::nullopt;
  const store::IdempotencyTable::Id id = store::Decoder(decision.unjoined_reply).read<UnjoinedReply>().id;
  return id == store::IdempotencyTable::Id{} ? std::nullopt : std::optional(id);
}

bool awaits_parts(const store::ShardState& shards, const store::IdempotencyTable::Id& id) {
  return std::ranges::any_of(shards.decisions, [&id](const auto& one) { return id_awaiting_reply(one.second) == id; });
}

}  // namespace redraft::replica
