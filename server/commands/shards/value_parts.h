#pragma once

#include <cstdint>
#include <functional>
#include <string_view>

#include "server/store/codec.h"
#include "server/store/store.h"
#include "server/store/stream.h"

namespace redraft::commands {

// A large value moves to another shard as a sequence of edits, which build it up in a staged database. Each edit is its
// number and the fields that the comment names. Log entries contain these numbers.
enum class ValueEdit : std::uint8_t {
  kListInsert,    // index, element
  kListErase,     // index, count
  kHashSet,       // field, value
  kHashRemove,    // field
  kSetAdd,        // member
  kSetRemove,     // member
  kScoreSet,      // member, the bits of the score
  kScoreRemove,   // member
  kStringWrite,   // offset, bytes
  kStreamAppend,  // id, the number of fields and values, and these
  kStreamErase,   // id
  kStreamTrim,    // a flag for all entries, the first id that stays
  kStreamState,   // the ids, counters and consumer groups
  // From feature level 4:
  kHashSetUntil,     // field, value, expiry time
  kArraySet,         // index, element
  kArrayErase,       // first index, last index
  kArrayState,       // next index, slice size
  kBloomShape,       // an encoded BloomShape, which may add layers
  kBloomWrite,       // layer, offset, bytes
  kJsonFromPages,    // the list that the key holds becomes the document that has its elements as pages
  kGroupPosition,    // group, last id, entries read
  kGroupRemove,      // group
  kConsumerTimes,    // group, consumer, when it was seen, a flag and when it was active
  kConsumerRemove,   // group, consumer
  kPendingSet,       // group, id, a flag and the consumer and delivery time, delivery count, order
  kPendingRemove,    // group, id
  kProducerState,    // the limits and totals
  kProducerMessage,  // producer, name, id, expiry time
};

inline store::Encoder& put_edit(store::Encoder& to, ValueEdit edit) {
  return to.number(static_cast<std::uint64_t>(edit));
}
inline store::Encoder& put_stream_id(store::Encoder& to, store::StreamId id) {
  return to.number(id.ms).number(id.seq);
}

// Converts a field's expiry time from the sender's clock.
using ToOwnClock = std::function<std::uint64_t(std::uint64_t expiry_ms)>;

// Applies the edits to the key, and creates it if necessary. Returns false at the first one that is malformed or does
// not fit the value.
[[nodiscard]] bool apply_value_edits(store::Store& store, std::uint32_t db, std::string_view name,
                                     std::string_view edits, const ToOwnClock& to_own_clock, store::Breather& breather);

}  // namespace redraft::commands
