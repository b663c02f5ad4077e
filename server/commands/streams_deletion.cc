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
    if (references == References::kAcknowledged && is_referenced(id)) return kReferenced;
    if (references == References::kDelete) acknowledge_everywhere(id);
    return erase(id) ? kDeleted : kMissing;
  }

  void acknowledge_everywhere(StreamId id) {
    for (const auto& [name, group] : stream_.groups()) acknowledge(*group, id);
  }

  bool erase(StreamId id) {
    if (!stream_.erase(id)) return false;
    report_erased(id);
    ++deleted_;
    return true;
  }

  void report_erased(StreamId id) {
    if (effects_ != nullptr) effects_->add_effect(context_.db, {"XDEL", key_, id_text(id)});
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
  [[nodiscard]] bool is_referenced(StreamId id) const {
    if (context_.has(Feature::kRedis8References)) return is_needed(stream_, id);
    // Feature level 2 keeps the entries of a stream without groups, unless the source of REPLICAOF deleted them.
    return stream_.contains(id) && ((stream_.groups().empty() && !context_.from_source) || is_needed(stream_, id));
  }

  Context& context_;
  std::string_view key_;
  Stream& stream_;
  Effects* effects_;
  std::uint64_t deleted_ = 0;
};

struct DeletionOptions {
  References references = References::kKeep;
  std::size_t first_id = 0;  // the position of the first id
  std::size_t count = 0;
};

// Parses "IDS numids id ..." and leaves `i` at the last id.
bool read_ids(Context& context, std::size_t& i, DeletionOptions& options) {
  const auto count = integer_in_range(context, ++i, 1, kInt64Max, "ERR Number of IDs must be a positive integer");
  if (!count) return false;
  if (static_cast<std::uint64_t>(*count) > context.argument_count() - i - 1) {
    context.reply.error("ERR The `numids` parameter must match the number of arguments");
    return false;
  }
  options.first_id = i + 1;
  options.count = static_cast<std::size_t>(*count);
  i += options.count;
  // Feature level 2 reports a malformed id before any other error.
  return context.has(Feature::kRedis8References) || id_arguments(context, options.first_id, options.count).has_value();
}

std::optional<DeletionOptions> deletion_options(Context& context, std::size_t first) {
  DeletionOptions options;
  std::optional<References> references;
  for (std::size_t i = first; i < context.argument_count(); ++i) {
    const bool takes_ids = options.count == 0 || context.has(Feature::kRedis8References);  // the last list counts
    if (option_is(context, i, "ids") && takes_ids && i + 1 < context.argument_count()) {
      if (!read_ids(context, i, options)) return std::nullopt;
      continue;
    }
    const std::optional<References> given = references_option(context, i);
    if (!given || references) return answer_syntax_error(context), std::nullopt;
    references = given;
  }
  if (options.count == 0) return answer_syntax_error(context), std::nullopt;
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

void answer_all_missing(Context& context, const DeletionOptions& options) {
  answer_each(context, std::vector<StreamId>(options.count), [](StreamId) { return Deletion::kMissing; });
}

// Parses the options from argument `first` on, and looks up the stream. Redis checks the key's type first.
std::optional<DeletionOptions> begin_deletion(Context& context, std::size_t first, Stream*& stream) {
  const bool key_first = context.has(Feature::kRedis8References);
  if (key_first && !find_stream_for_change(context, context.argument(1), stream)) return std::nullopt;
  const std::optional<DeletionOptions> options = deletion_options(context, first);
  if (options && !key_first && !find_stream_for_change(context, context.argument(1), stream)) return std::nullopt;
  return options;
}

// ---- Trimming

// With DELREF and ACKED, Redis trims entry by entry, and "~" only enables LIMIT.
std::uint64_t trim_with_references(Context& context, std::string_view key, Stream& stream,
                                   const EntryOptions& options) {
  Deletion deletion(context, key, stream);
  if (options.references == References::kDelete) {
    return stream.trim_each(*options.trim, store::kStreamIdMax, context.breather, [&](StreamId id) {
      deletion.acknowledge_everywhere(id);
      return true;
    });
  }
  StreamId read_by_all = store::kStreamIdMax;
  for (const auto& [name, group] : stream.groups()) read_by_all = std::min(read_by_all, group->last_id());
  bool has_kept_one = false;
  return stream.trim_each(*options.trim, read_by_all, context.breather, [&](StreamId id) {
    context.work += kLookupWork;
    const bool needed = is_needed(stream, id);
    has_kept_one = has_kept_one || needed;
    // A Redis replica gets an XTRIM for the entries at the front.
    if (!needed && has_kept_one) deletion.report_erased(id);
    return !needed;
  });
}

// ---- Trimming without kRedis8References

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

std::uint64_t legacy_trim(Context& context, std::string_view key, Stream& stream, const EntryOptions& options) {
  if (stream.groups().empty()) return stream.trim(*options.trim, context.breather);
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

}  // namespace

std::uint64_t trim_stream(Context& context, std::string_view key, Stream& stream, const EntryOptions& options) {
  if (!options.trim) return 0;
  if (options.references == References::kKeep) return stream.trim(*options.trim, context.breather);
  if (!context.has(Feature::kRedis8References)) return legacy_trim(context, key, stream, options);
  return trim_with_references(context, key, stream, options);
}

void xdelex(Context& context) {
  Stream* stream = nullptr;
  const std::optional<DeletionOptions> options = begin_deletion(context, 2, stream);
  if (!options) return;
  if (stream == nullptr) return answer_all_missing(context, *options);
  const auto ids = id_arguments(context, options->first_id, options->count);
  if (!ids) return;
  Deletion deletion(context, context.argument(1), *stream);
  answer_each(context, *ids, [&](StreamId id) { return deletion.remove(id, options->references); });
  deletion.finish();
}

void xackdel(Context& context) {
  Stream* stream = nullptr;
  const std::optional<DeletionOptions> options = begin_deletion(context, 3, stream);
  if (!options) return;
  ConsumerGroup* const group = stream == nullptr ? nullptr : stream->find_group(context.argument(2));
  if (group == nullptr) return answer_all_missing(context, *options);
  const auto ids = id_arguments(context, options->first_id, options->count);
  if (!ids) return;
  Deletion deletion(context, context.argument(1), *stream);
  answer_each(context, *ids, [&](StreamId id) {
    if (!deletion.acknowledge(*group, id)) return Deletion::kMissing;
    const Deletion::Outcome outcome = deletion.remove(id, options->references);
    // An acknowledged entry counts as deleted even if it had been deleted before.
    return outcome == Deletion::kMissing && context.has(Feature::kRedis8References) ? Deletion::kDeleted : outcome;
  });
  deletion.finish();
}

}  // namespace redraft::commands
