#pragma once

#include <cstdint>
#include <functional>
#include <string_view>

#include "base/result.h"
#include "server/store/codec.h"
#include "server/store/store.h"

namespace redraft::commands {

// The form in which keys travel between shards (docs/internals/shards.md, "Keys in transit"). It does not depend on the
// sender's hash seed, and expiry times are those of the sender's logical clock.

// Appends a key with its value, or its deletion if `key` is null.
void encode_key(const store::Store& store, std::uint32_t db, std::string_view name, const store::Key* key,
                store::Encoder& to, store::Breather& breather);

// Appends edits to a key that moves in parts (value_parts.h), and its expiry time unless that is 0.
void encode_edits(std::uint32_t db, std::string_view name, std::string_view edits, std::uint64_t deadline_ms,
                  store::Encoder& to);

// Appends a key with a stand-in for its value (excerpt.h).
void encode_stand_in(std::uint32_t db, const store::Key& key, std::string_view stand_in, store::Encoder& to);

struct KeyLoading {
  std::int64_t shift_ms = 0;  // added to every expiry time, to convert it to this shard's clock
  bool staged = false;        // the keys go into the staged databases
  // Called before each key is stored or deleted. Loading fails if it returns false.
  std::function<bool(std::uint32_t db, std::string_view name)> accept;
  // Called after a stand-in is stored, with the real value's size. Without this function, stand-ins are malformed.
  std::function<void(std::uint32_t db, std::string_view name, std::uint64_t nominal_bytes)> on_stand_in = {};
};

// Stores or deletes the encoded keys, without events. On an error, the keys before the faulty one stay loaded.
[[nodiscard]] Status load_keys(store::Store& store, std::string_view bytes, const KeyLoading& loading,
                               store::Breather& breather);

}  // namespace redraft::commands
