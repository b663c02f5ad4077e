#include "server/commands/streams_deletion.h"

#include <algorithm>
#include <optional>
#include <vector>

#include "server/commands/arguments.h"
#include "server/commands/effects.h"
#include "server/commands/keyspace.h"
#include "server/commands/table/streams.h"

// Deletion of stream entries that consumer groups may still have pending: XDELEX, XACKDEL, and the KEEPREF, DELREF and
// ACKED options of XADD and XTRIM (redis.io/commands/xdelex).

namespace redraft::commands {

using store::ConsumerGroup;
using store::Stream;
using store::StreamId;

namespace {

// Whether a group has yet to read or acknowledge the entry.
bool is_needed(const Stream& stream, StreamId id) {
  return std::ranges::any_of(stream.groups(), [id](const auto& group) {
    return id > group.second->last_id() || group.second->pending().find(id) != nullptr;
  });
}

// Deletes entries of one stream, and reports the changes to Redis replicas as XDEL and XACK, which Redis 7 knows.
class Deletion {
 public:
  // The reply for each id.
  enum Outcome : std::int8_t { kMissing = -1, kDeleted = 1, kReferenced = 2 };

  Deletion(Context& context, std::string_view key, Stream& stream)
      : context_(context),
        key_(key),
        stream_(stream),
        effects_(context.applying ? context.surroundings.effects() : nullptr) {}

  Outcome remove(StreamId id, References references) {
    if (references == References::kAcknowledged && stream_.contains(id)) {
      // If the stream has no consumer group, nobody has acknowledged the entry, so it is kept. Redis 8.8 deletes such
      // an entry, so a command from the source of REPLICAOF deletes it too.
      if ((stream_.groups().empty() && !context_.from_source) || is_needed(stream_, id)) return kReferenced;
    }
    if (references == References::kDelete) {
      for (const auto& [name, group] : stream_.groups()) acknowledge(*group, id);
    }
    return erase(id) ? kDeleted : kMissing;
  }

  bool erase(StreamId id) {
    if (!stream_.erase(id)) return false;
    if (effects_ != nullptr) effects_->add_effect(context_.db, {"XDEL", key_, id_text(id)});
    ++deleted_;
    return true;
  }

  bool acknowledge(ConsumerGroup& group, StreamId id) {
    if (!group.acknowledge(id)) return false;
    if (effects_ != nullptr) effects_->add_effect(context_.db, {"XACK", key_, group.name(), id_text(id)});
    return true;
  }

  void finish() {
    if (deleted_ == 0) return;
    changed(context_, key_);
    context_.notify(Event::kStream, "xdel", key_);
  }

  [[nodiscard]] std::uint64_t deleted() const { return deleted_; }

 private:
  Context& context_;
  std::string_view key_;
  Stream& stream_;
  Effects* effects_;
  std::uint64_t deleted_ = 0;
};

struct DeletionOptions {
  References references = References::kKeep;
  std::vector<StreamId> ids;
};

// Parses "IDS numids id ..." and leaves `i` at the last id.
bool read_ids(Context& context, std::size_t& i, std::vector<StreamId>& ids) {
  const auto count = integer_in_range(context, ++i, 1, kInt64Max, "ERR Number of IDs must be a positive integer");
  if (!count) return false;
  if (static_cast<std::uint64_t>(*count) > context.argument_count() - i - 1) {
    context.reply.error("ERR The `numids` parameter must match the number of arguments");
    return false;
  }
  const std::size_t last = i + static_cast<std::size_t>(*count);
  while (i < last) {
    const std::optional<StreamId> id = id_argument(context, ++i);
    if (!id) return false;
    ids.push_back(*id);
  }
  return true;
}

std::optional<DeletionOptions> deletion_options(Context& context, std::size_t first) {
  DeletionOptions options;
  std::optional<References> references;
  for (std::size_t i = first; i < context.argument_count(); ++i) {
    if (option_is(context, i, "ids") && options.ids.empty() && i + 1 < context.argument_count()) {
      if (!read_ids(context, i, options.ids)) return std::nullopt;
      continue;
    }
    const std::optional<References> given = references_option(context, i);
    if (!given || references) return answer_syntax_error(context), std::nullopt;
    references = given;
  }
  if (options.ids.empty()) return answer_syntax_error(context), std::nullopt;
  options.references = references.value_or(References::kKeep);
  return options;
}

// Replies with an array that holds the result of `remove` for each id.
template <class Remove>
void answer_each(Context& context, const std::vector<StreamId>& ids, Remove remove) {
  context.reply.array(ids.size());
  Breaths breaths(context);
  for (const StreamId id : ids) {
    context.reply.integer(remove(id));
    breaths.step();
  }
}

void answer_all_missing(Context& context, const std::vector<StreamId>& ids) {
  answer_each(context, ids, [](StreamId) { return Deletion::kMissing; });
}

// ---- Trimming

// Returns the oldest entries that all groups have acknowledged, up to the trim's limit. An entry that a group has not
// read yet is still needed, so the scan stops at the smallest last-delivered id of the groups.
std::vector<StreamId> acknowledged_entries(Context& context, const Stream& stream, const store::StreamTrim& trim) {
  const bool by_length = trim.by == store::StreamTrim::By::kLength;
  const std::uint64_t most = by_length ? stream.size() - std::min<std::uint64_t>(stream.size(), trim.length) : ~0ull;
  std::vector<StreamId> found;
  StreamId last = by_length ? store::kStreamIdMax : trim.id;
  if (most == 0 || (!by_length && !last.decrement())) return found;
  for (const auto& [name, group] : stream.groups()) last = std::min(last, group->last_id());
  Breaths breaths(context);
  Stream::Cursor cursor(stream, {}, last);
  for (std::uint64_t seen = 0; found.size() < most && (trim.limit == 0 || seen < trim.limit) && cursor.next(); ++seen) {
    if (!is_needed(stream, cursor.id())) found.push_back(cursor.id());
    breaths.step();
  }
  return found;
}

// Removes all pending references to ids before the first remaining entry, including those of entries deleted earlier.
void drop_references(Context& context, Deletion& deletion, const Stream& stream) {
  const StreamId first = stream.size() == 0 ? store::kStreamIdMax : stream.first_entry();
  Breaths breaths(context);
  for (const auto& [name, group] : stream.groups()) {
    for (const store::Delivery* oldest = group->pending().at_or_after({}); oldest != nullptr && oldest->id < first;
         oldest = group->pending().at_or_after({})) {
      deletion.acknowledge(*group, StreamId(oldest->id));
      breaths.step();
    }
  }
}

}  // namespace

std::uint64_t trim_stream(Context& context, std::string_view key, Stream& stream, const EntryOptions& options) {
  if (!options.trim) return 0;
  if (options.references == References::kKeep || stream.groups().empty()) {
    return stream.trim(*options.trim, context.breather);
  }
  Deletion deletion(context, key, stream);
  if (options.references == References::kAcknowledged) {
    const StreamId max_deleted_id = stream.max_deleted_id();
    Breaths breaths(context);
    for (const StreamId id : acknowledged_entries(context, stream, *options.trim)) {
      deletion.erase(id);
      breaths.step();
    }
    // Redis does not raise max-deleted-entry-id when it trims, so restore that id for the source of REPLICAOF.
    if (context.from_source) stream.set_ids(stream.last_id(), stream.entries_added(), max_deleted_id);
    return deletion.deleted();
  }
  const std::uint64_t trimmed = stream.trim(*options.trim, context.breather);
  if (trimmed > 0) drop_references(context, deletion, stream);
  return trimmed;
}

void xdelex(Context& context) {
  const std::optional<DeletionOptions> options = deletion_options(context, 2);
  if (!options) return;
  const std::string_view key = context.argument(1);
  Stream* stream = nullptr;
  if (!find_stream_for_change(context, key, stream)) return;
  if (stream == nullptr) return answer_all_missing(context, options->ids);
  Deletion deletion(context, key, *stream);
  answer_each(context, options->ids, [&](StreamId id) { return deletion.remove(id, options->references); });
  deletion.finish();
}

void xackdel(Context& context) {
  const std::optional<DeletionOptions> options = deletion_options(context, 3);
  if (!options) return;
  const std::string_view key = context.argument(1);
  Stream* stream = nullptr;
  if (!find_stream_for_change(context, key, stream)) return;
  ConsumerGroup* const group = stream == nullptr ? nullptr : stream->find_group(context.argument(2));
  if (group == nullptr) return answer_all_missing(context, options->ids);
  Deletion deletion(context, key, *stream);
  answer_each(context, options->ids, [&](StreamId id) {
    return deletion.acknowledge(*group, id) ? deletion.remove(id, options->references) : Deletion::kMissing;
  });
  deletion.finish();
}

}  // namespace redraft::commands
