#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "base/result.h"
#include "server/commands/feature_level.h"
#include "server/commands/rdb/reader.h"
#include "server/store/breather.h"
#include "server/store/store.h"

namespace redraft::rdb {

// Values of keys in RDB's forms (redis/redis:src/rdb.c), as DUMP shows and RESTORE takes them.

// A value that no key has yet: a short string, or else an object of the store it was made for.
struct Loaded {
  std::string string;
  std::unique_ptr<store::Object> object;
};

// Reads one value of a type. Whatever the bytes are, they lead to a whole value or to an error, and to no more memory
// than some multiple of theirs. Elements that are there twice, scores that are no numbers and empty containers are
// errors. `level` is that of the entry that this happens in.
[[nodiscard]] Result<Loaded> load_value(store::Store& store, std::uint8_t type, Reader& from, store::Breather& breather,
                                        std::uint8_t level = commands::kNewestLevel);

// Appends the type's byte and the value, in the oldest form that keeps all of it, or in the newest of `version_max`;
// returns the version of the format that knows this form. An array has one form only, whatever `version_max` is.
[[nodiscard]] std::uint16_t save_value(const store::Store& store, const store::Key& key, std::string& to,
                                       store::Breather& breather, std::uint16_t version_max = kVersionMax);

// A type that Redis 7.0 lacks, and the requirements for loading it.
struct NewerType {
  store::Type type;
  std::string_view module;  // empty if the type needs Redis 8.8 instead
  std::string_view error;   // for a server that cannot load it; empty if Valkey can
};
[[nodiscard]] std::span<const NewerType> newer_types();

// RDB's length and string, for FUNCTION DUMP too.
void put_length(std::string& to, std::uint64_t length);
void put_string(std::string& to, std::string_view bytes, store::Breather* breather = nullptr);

// DUMP's frame: version and checksum behind the bytes. `open_payload` gives the bytes in front of them, or kCorrupt.
void seal_payload(std::string& payload, std::uint16_t version, store::Breather* breather = nullptr);
[[nodiscard]] Result<std::string_view> open_payload(std::string_view payload, store::Breather* breather = nullptr,
                                                    std::uint8_t level = commands::kNewestLevel);
// Of a payload that was opened.
[[nodiscard]] std::uint16_t version_of(std::string_view payload);

}  // namespace redraft::rdb
