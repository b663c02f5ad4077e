#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "server/commands/context.h"
#include "server/commands/keyspace.h"
#include "server/store/stream.h"

namespace redraft::commands {

// What the stream commands share: their arguments, looking streams up, and answering entries.

// "ms-seq", as ids are written everywhere.
[[nodiscard]] std::string id_text(store::StreamId id);
// As C's %s shows client bytes in an error: nothing behind a NUL.
[[nodiscard]] std::string_view shown(std::string_view bytes);

// ---- Arguments. Each answers the error and returns nothing when the argument does not fit.

// "ms-seq" or "ms", then with `missing_seq`; nothing answered.
[[nodiscard]] std::optional<store::StreamId> parse_id(std::string_view text, std::uint8_t level,
                                                      std::uint64_t missing_seq = 0);
[[nodiscard]] std::optional<store::StreamId> id_argument(Context& context, std::size_t i);
[[nodiscard]] std::optional<std::vector<store::StreamId>> id_arguments(Context& context, std::size_t first,
                                                                       std::size_t count);
// Also "-" and "+", the first and the last id of all.
[[nodiscard]] std::optional<store::StreamId> id_or_edge_argument(Context& context, std::size_t i);
// The start or the end of a range, inclusive: "(" in front excludes the id itself.
enum class RangeBound : std::uint8_t { kStart, kEnd };
[[nodiscard]] std::optional<store::StreamId> bound_argument(Context& context, std::size_t i, RangeBound bound);
// An id where "$" stands for the stream's last one; nullptr is an absent stream.
[[nodiscard]] std::optional<store::StreamId> position_argument(Context& context, std::size_t i,
                                                               const store::Stream* stream);

// What becomes of groups' references to entries that are deleted: KEEPREF, DELREF, or ACKED, by which only those go
// that every group has acknowledged.
enum class References : std::uint8_t { kKeep, kDelete, kAcknowledged };
[[nodiscard]] std::optional<References> references_option(const Context& context, std::size_t i);

// XADD's options and id, or XTRIM's options.
struct EntryOptions {
  std::optional<store::StreamTrim> trim;
  References references = References::kKeep;
  bool no_create = false;
  std::string_view producer;  // IDMP and IDMPAUTO; empty without them
  std::string_view message;   // IDMP's name for the entry
  bool id_given = false;
  bool seq_given = false;
  store::StreamId id;
  std::size_t id_at = 0;  // the position of the id
};
[[nodiscard]] std::optional<EntryOptions> entry_options(Context& context, bool adds);

// ---- Streams by key. nullptr when the key is absent, false when WRONGTYPE was answered.
[[nodiscard]] bool find_stream(Context& context, std::string_view key, const store::Stream*& stream);
[[nodiscard]] bool find_stream_for_change(Context& context, std::string_view key, store::Stream*& stream);
// The key is absent. Raises "new".
store::Stream& create_stream(Context& context, std::string_view key);
// The group's consumer, which is made if it is new, with the event that Redis raises, and has been seen now.
store::Consumer& see_consumer(Context& context, std::string_view key, store::ConsumerGroup& group,
                              std::string_view name);

// Delivers an entry again. Among the entries with the same delivery time, CLAIM then takes it last.
void redeliver(const Context& context, store::ConsumerGroup& group, store::StreamId id, store::Consumer& consumer,
               std::uint64_t delivered_ms, std::uint64_t count);
// Returns the delivery count after one more delivery. The largest count, which XNACK FATAL sets, stays.
[[nodiscard]] std::uint64_t next_delivery_count(const Context& context, std::uint64_t count);

// ---- Replies
// For commands whose key is argument 1 and whose group is argument 2.
void answer_no_group(Context& context);
// Of XGROUP and XINFO, whose key is argument 2 and whose group argument 3.
void answer_bad_subcommand(Context& context, std::string_view container);
void answer_unknown_group(Context& context);
void answer_id(Context& context, store::StreamId id);
// The id and the fields.
void answer_entry(Context& context, store::Stream::Cursor& cursor);
// The same within an array that has begun.
void answer_id_and_fields(Context& context, store::Stream::Cursor& cursor);
// Of one id; false, and nothing written, when there is no such entry.
[[nodiscard]] bool answer_entry_at(Context& context, const store::Stream& stream, store::StreamId id);
// An array of at most `count` entries; 0: all.
void answer_entries(Context& context, store::Stream::Cursor cursor, std::uint64_t count);
// A write that will reply with up to `count` entries (0: all) announces them with `need_entries`, unless they surely
// fit.
[[nodiscard]] bool entries_surely_fit(const Context& context, const store::Stream& stream, std::uint64_t count);
void need_entries(Context& context, store::Stream::Cursor cursor, std::uint64_t count, Breaths& breaths);

// ---- How far a group is (redis.io/commands/xinfo-groups; redis/redis:src/t_stream.c)

// Whether something was deleted at or behind this id, as far as the stream remembers.
[[nodiscard]] bool tombstones_from(const store::Stream& stream, store::StreamId id);
// How many entries were ever added up to this id; ConsumerGroup::kUnknown when deletions hide it.
[[nodiscard]] std::int64_t entries_up_to(const store::Stream& stream, store::StreamId id, std::uint8_t level);
// How many the group has not read, as far as that can be told.
[[nodiscard]] std::optional<std::int64_t> lag(const store::Stream& stream, const store::ConsumerGroup& group,
                                              std::uint8_t level);

}  // namespace redraft::commands
