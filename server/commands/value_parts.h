#pragma once

#include <cstdint>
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
};

inline store::Encoder& put_edit(store::Encoder& to, ValueEdit edit) {
  return to.number(static_cast<std::uint64_t>(edit));
}
inline store::Encoder& put_stream_id(store::Encoder& to, store::StreamId id) {
  return to.number(id.ms).number(id.seq);
}
// Appends the edit kStreamState. Requires that the stream has no state of Redis 8.6.
void put_stream_state(const store::Store& store, const store::Stream& stream, store::Encoder& to,
                      store::Breather& breather);

// Applies the edits to the key, and creates it if necessary. Returns false at the first one that is malformed or does
// not fit the value.
[[nodiscard]] bool apply_value_edits(store::Store& store, std::uint32_t db, std::string_view name,
                                     std::string_view edits, store::Breather& breather);

}  // namespace redraft::commands
