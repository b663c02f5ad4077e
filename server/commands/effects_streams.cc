#include <algorithm>
#include <array>
#include <iterator>
#include <optional>

#include "base/check.h"
#include "resp/reply_reader.h"
#include "server/commands/effects.h"
#include "server/commands/streams.h"
#include "server/commands/streams_kit.h"
#include "server/store/stream.h"

// Effects of stream commands. As Redis does for its own replicas, send the ids that were assigned, the lengths that
// trimming left, and an XCLAIM for each entry that was delivered to a consumer.

namespace redraft::commands {
namespace {

// Takes the number of words of a command, that command, and perhaps another that runs if the first one fails.
constexpr std::string_view kNewerOrOlderScript =
    "local n=ARGV[1]+1 local r=redis.pcall(unpack(ARGV,2,n)) "
    "if type(r)=='table' and r.err and #ARGV>n then redis.call(unpack(ARGV,n+1)) end";

const store::Stream* find_whole_stream(const store::Store& store, std::uint32_t db, std::string_view name) {
  const store::Key* const key = store.find(db, name);
  if (key == nullptr || key->type() != store::Type::kStream) return nullptr;
  return static_cast<const store::Stream*>(key->object());
}

// Returns the ids in a reply of XREADGROUP or XCLAIM, which lists either entries or bare ids.
std::vector<std::string_view> ids_of(const resp::Reply& entries) {
  std::vector<std::string_view> ids;
  ids.reserve(entries.elements.size());
  for (const resp::Reply& entry : entries.elements) {
    ids.push_back(entry.elements.empty() ? entry.text : entry.elements.front().text);
  }
  return ids;
}

}  // namespace

// No replica tells whether it knows the stream commands of Redis 8.6 and 8.8, so a script tries them.
void Effects::put_newer(std::uint32_t db, Words newer, Words older) {
  extras_ |= rdb::kStreamState;
  const std::string count = std::to_string(newer.size());
  std::vector<std::string_view> words{"EVAL", kNewerOrOlderScript, "0", count};
  words.insert(words.end(), newer.begin(), newer.end());
  words.insert(words.end(), older.begin(), older.end());
  put(db, words);
}

// Sends the idempotency key of an XADD, and the limits that a new stream has taken from this cluster's directives.
void Effects::put_producer_state(const Context& context, std::string_view producer) {
  const std::string_view key = context.argument(1);
  const store::Stream* const stream = find_whole_stream(*store_, context.db, key);
  if (stream == nullptr) return;
  const store::StreamProducers& producers = stream->producers();
  if (stream->entries_added() == 1 && producers.limits != store::StreamProducers::Limits{}) {
    put_newer(context.db, std::array<std::string_view, 6>{"XCFGSET", key, "IDMP-DURATION",
                                                          std::to_string(producers.limits.duration_s), "IDMP-MAXSIZE",
                                                          std::to_string(producers.limits.messages)});
  }
  const auto found = producers.all().find(producer);
  if (found == producers.all().end()) return;
  const store::StreamProducers::Message& message = *found->second.newest;
  put_newer(context.db,
            std::array<std::string_view, 5>{"XIDMPRECORD", key, producer, message.name, id_text(message.id)});
}

void Effects::put_entry(Context& context, const resp::Reply& reply) {
  const std::optional<EntryOptions> options = entry_options(context, true);
  ensure(options.has_value(), "XADD ran with these options");
  std::vector<std::string_view> words{"XADD", context.argument(1), reply.text};
  words.insert(words.end(), context.arguments.begin() + static_cast<std::ptrdiff_t>(options->id_at) + 1,
               context.arguments.end());
  put(context.db, words);
  put_producer_state(context, options->producer);
  if (options->trim) put_length(context);
}

// Sends an XTRIM to the stream's current length. If the command deleted entries from the middle of the stream, those
// deletions are sent first, one by one, and the XTRIM has nothing left to remove.
void Effects::put_length(const Context& context) {
  put_handler_effects();
  const store::Stream* const stream = find_whole_stream(*store_, context.db, context.argument(1));
  if (stream != nullptr) put(context.db, {"XTRIM", context.argument(1), "MAXLEN", "=", std::to_string(stream->size())});
}

// Sends the effects of XREADGROUP. The command may name a stream twice, and its reply then has two parts for that
// stream.
void Effects::put_read(const Context& context, const resp::Reply& reply) {
  const GroupAndConsumer reader = xreadgroup_reader(context.arguments);
  std::vector<std::uint32_t> positions;
  find_key_positions(*context.command, context.arguments, positions);
  for (const std::uint32_t position : positions) {
    const std::string_view key = context.argument(position);
    std::vector<std::string_view> ids;
    const auto add = [&](const resp::Reply& name, const resp::Reply& entries) {
      if (name.text == key) std::ranges::copy(ids_of(entries), std::back_inserter(ids));
    };
    for (std::size_t at = 0; at < reply.elements.size(); ++at) {
      const resp::Reply& one = reply.elements[at];
      if (reply.type != resp::Reply::Type::kMap) {
        add(one.elements[0], one.elements[1]);
      } else if (at % 2 == 0) {
        add(one, reply.elements[at + 1]);
      }
    }
    put_deliveries({context.db, key, reader.group}, reader.consumer, ids);
  }
}

// XCLAIM's arguments list the ids that it may have claimed. XAUTOCLAIM's reply lists the claimed ids, followed by the
// ids of entries that had been deleted.
void Effects::put_claimed(const Context& context, const resp::Reply& reply) {
  std::vector<std::string_view> ids;
  if (context.command->id == CommandId::kXclaim) {
    ids.assign(context.arguments.begin() + 5, context.arguments.end());
  } else if (reply.elements.size() == 3) {
    ids = ids_of(reply.elements[1]);
    for (const std::string_view gone : ids_of(reply.elements[2])) ids.push_back(gone);
  }
  put_deliveries({context.db, context.argument(1), context.argument(2)}, context.argument(3), ids);
}

void Effects::put_deliveries(const Group& group, std::string_view consumer, Words ids) {
  const store::Stream* const stream = find_whole_stream(*store_, group.db, group.key);
  if (stream == nullptr) return;
  const auto found = stream->groups().find(group.name);
  if (found == stream->groups().end()) return;
  const store::ConsumerGroup& from = *found->second;
  const std::string last = id_text(from.last_id());
  if (from.find_consumer(consumer) != nullptr) {
    put(group.db, {"XGROUP", "CREATECONSUMER", group.key, group.name, consumer});
  }
  for (const std::string_view word : ids) {
    const std::optional<store::StreamId> id = parse_id(word, kNewestLevel);
    if (!id) break;  // XCLAIM's options start here
    const store::Delivery* const delivery = from.pending().at_or_after(*id);
    if (delivery == nullptr || delivery->id != *id) {
      put(group.db, {"XACK", group.key, group.name, word});
    } else if (delivery->consumer != nullptr && store::Stream::Cursor(*stream, *id, *id).next()) {
      // An entry without a consumer was released earlier, and this command has not changed it.
      put(group.db, {"XCLAIM", group.key, group.name, delivery->consumer->name, "0", word, "TIME",
                     std::to_string(store_->to_wall_ms(delivery->delivered_ms)), "RETRYCOUNT",
                     std::to_string(delivery->count), "FORCE", "JUSTID", "LASTID", last});
    }
  }
  put(group.db, {"XGROUP", "SETID", group.key, group.name, last, "ENTRIESREAD", std::to_string(from.entries_read())});
}

}  // namespace redraft::commands
