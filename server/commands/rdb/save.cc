#include <algorithm>
#include <bit>
#include <optional>

#include "base/little_endian.h"
#include "resp/number.h"
#include "server/commands/rdb/arrays.h"
#include "server/commands/rdb/crc64.h"
#include "server/commands/rdb/listpack.h"
#include "server/commands/rdb/lzf.h"
#include "server/commands/rdb/module_values.h"
#include "server/commands/rdb/streams.h"
#include "server/commands/rdb/values.h"
#include "server/store/bloom.h"
#include "server/store/json.h"

namespace redraft::rdb {
namespace {

constexpr std::size_t kFooterSize = 10;
constexpr std::size_t kNodeBytes = 8192;  // of a quicklist's listpack, as list-max-listpack-size -2 has it
constexpr std::size_t kPackedFrom = 21;   // shorter strings are not worth packing

void put_type(std::string& to, ValueType type) {
  to.push_back(static_cast<char>(type));
}

// An integer of at most 32 bits takes two to five bytes; a text that is one may too.
bool put_small_integer(std::string& to, std::int64_t value) {
  char bytes[8];
  store_little(bytes, value);
  const auto put = [&](char encoding, std::size_t width) {
    to.push_back(encoding);
    to.append(bytes, width);
    return true;
  };
  if (value >= INT8_MIN && value <= INT8_MAX) return put('\xc0', 1);
  if (value >= INT16_MIN && value <= INT16_MAX) return put('\xc1', 2);
  if (value >= INT32_MIN && value <= INT32_MAX) return put('\xc2', 4);
  return false;
}

void save_list(const store::List& list, std::string& to, store::Steps& steps) {
  put_type(to, ValueType::kListQuicklist2);
  std::string nodes;
  std::uint64_t count = 0;
  ListpackWriter writer;
  const auto finish = [&] {
    if (writer.count() == 0) return;
    nodes.push_back(2);
    put_string(nodes, writer.finish());
    ++count;
  };
  store::List::Cursor cursor = list.cursor(0);
  for (std::size_t i = 0; i < list.size(); ++i) {
    if (i != 0) cursor.next();
    const std::string_view element = cursor.value();
    steps.step(element.size());
    if (element.size() >= kNodeBytes) {
      finish();
      nodes.push_back(1);
      put_string(nodes, element);
      ++count;
      continue;
    }
    if (writer.size() + element.size() + 16 > kNodeBytes) finish();
    writer.add(element);
  }
  finish();
  put_length(to, count);
  to += nodes;
}

void save_intset(const store::Set& set, std::string& to) {
  std::size_t width = 2;
  set.for_each([&](std::string_view member) {
    const std::int64_t value = resp::parse_int64(member).value_or(0);
    if (value < INT32_MIN || value > INT32_MAX) width = 8;
    if (value < INT16_MIN || value > INT16_MAX) width = std::max<std::size_t>(width, 4);
  });
  std::string blob(8, '\0');
  store_little(blob.data(), static_cast<std::uint32_t>(width));
  store_little(blob.data() + 4, static_cast<std::uint32_t>(set.size()));
  set.for_each([&](std::string_view member) {
    char bytes[8];
    store_little(bytes, resp::parse_int64(member).value_or(0));
    blob.append(bytes, width);
  });
  put_type(to, ValueType::kSetIntset);
  put_string(to, blob);
}

// Redis 7.2 has a listpack for small sets, which 7.0 cannot read: the plain form serves both.
void save_set(const store::Set& set, std::string& to, store::Steps& steps) {
  if (set.encoding() == "intset") return save_intset(set, to);
  put_type(to, ValueType::kSet);
  put_length(to, set.size());
  set.for_each([&](std::string_view member) {
    put_string(to, member);
    steps.step();
  });
}

// Deadlines as distances from the earliest, which stands in front; 0 is none.
void save_hash_with_deadlines(const store::Store& store, const store::Hash& hash, std::string& to,
                              store::Steps& steps) {
  // Fields in a source's data stay after their expiry time, until the source deletes them.
  const std::uint64_t earliest =
      store.follows() ? hash.expiring().earliest_ms() : hash.expiring().next_after(store.expired_until_ms());
  put_type(to, ValueType::kHashDeadlines);
  append_little(to, store.to_wall_ms(earliest));
  put_length(to, hash.size());
  hash.for_each_with_deadline([&](std::string_view field, std::string_view value, std::uint64_t deadline_ms) {
    put_length(to, deadline_ms == 0 ? 0 : deadline_ms - earliest + 1);
    put_string(to, field);
    put_string(to, value);
    steps.step(value.size());
  });
}

void save_hash_for_valkey(const store::Store& store, const store::Hash& hash, std::string& to, store::Steps& steps) {
  to.push_back(static_cast<char>(kHashInValkey));
  put_length(to, hash.size());
  hash.for_each_with_deadline([&](std::string_view field, std::string_view value, std::uint64_t deadline_ms) {
    put_string(to, field);
    put_string(to, value);
    append_little(to, deadline_ms == 0 ? std::int64_t{-1} : store.to_wall_ms(deadline_ms));
    steps.step(value.size());
  });
}

void save_hash(const store::Hash& hash, std::string& to, store::Steps& steps) {
  if (hash.encoding().starts_with("listpack")) {
    ListpackWriter writer;
    hash.for_each([&](std::string_view field, std::string_view value) {
      writer.add(field);
      writer.add(value);
    });
    put_type(to, ValueType::kHashListpack);
    return put_string(to, writer.finish());
  }
  put_type(to, ValueType::kHash);
  put_length(to, hash.size());
  hash.for_each([&](std::string_view field, std::string_view value) {
    put_string(to, field);
    put_string(to, value);
    steps.step(value.size());
  });
}

void save_sorted_set(const store::SortedSet& sorted, std::string& to, store::Steps& steps) {
  if (sorted.encoding() == "listpack") {
    ListpackWriter writer;
    sorted.for_each([&](std::string_view member, double score) {
      char text[resp::kDoubleTextMax];
      writer.add(member);
      writer.add({text, resp::format_double(score, text)});
    });
    put_type(to, ValueType::kSortedSetListpack);
    return put_string(to, writer.finish());
  }
  put_type(to, ValueType::kSortedSet);
  put_length(to, sorted.size());
  // From the highest down, as Redis: its skip list then inserts each at its head.
  sorted.visit(0, sorted.size(), true, [&](std::string_view member, double score) {
    put_string(to, member);
    char bytes[8];
    store_little(bytes, std::bit_cast<std::uint64_t>(score));
    to.append(bytes, sizeof bytes);
    steps.step();
    return true;
  });
}

void save_string(const store::Key& key, std::string& to, store::Breather& breather) {
  put_type(to, ValueType::kString);
  std::string scratch;
  put_string(to, key.string(scratch), &breather);
}

std::uint64_t checksum(std::string_view bytes, store::Breather* breather) {
  constexpr std::size_t kBetweenBreaths = std::size_t{4} << 20;
  std::uint64_t crc = 0;
  for (std::size_t at = 0; at < bytes.size(); at += kBetweenBreaths) {
    if (at != 0 && breather != nullptr) breather->breathe();
    crc = crc64(crc, bytes.substr(at, kBetweenBreaths));
  }
  return crc;
}

}  // namespace

void put_length(std::string& to, std::uint64_t length) {
  const auto put_big_endian = [&](std::size_t width) {
    for (std::size_t i = width; i > 0; --i) to.push_back(static_cast<char>(length >> (8 * (i - 1)) & 0xff));
  };
  if (length < 64) {
    to.push_back(static_cast<char>(length));
  } else if (length < 16384) {
    to.push_back(static_cast<char>(0x40 | length >> 8));
    to.push_back(static_cast<char>(length & 0xff));
  } else if (length <= UINT32_MAX) {
    to.push_back('\x80');
    put_big_endian(4);
  } else {
    to.push_back('\x81');
    put_big_endian(8);
  }
}

void put_string(std::string& to, std::string_view bytes, store::Breather* breather) {
  constexpr std::size_t kSmallIntegerText = 11;
  if (bytes.size() <= kSmallIntegerText) {
    const std::optional<std::int64_t> integer = resp::parse_int64(bytes);
    if (integer && put_small_integer(to, *integer)) return;
  }
  if (bytes.size() >= kPackedFrom) {
    std::string packed;
    if (lzf_pack(bytes, bytes.size() - 4, packed, breather)) {
      to.push_back('\xc3');
      put_length(to, packed.size());
      put_length(to, bytes.size());
      to += packed;
      return;
    }
  }
  put_length(to, bytes.size());
  to += bytes;
}

std::uint16_t save_value(const store::Store& store, const store::Key& key, std::string& to, store::Breather& breather,
                         std::uint16_t version_max) {
  store::Steps steps(breather);
  switch (key.type()) {
    case store::Type::kString:
      save_string(key, to, breather);
      break;
    case store::Type::kList:
      save_list(static_cast<const store::List&>(*key.object()), to, steps);
      break;
    case store::Type::kSet:
      save_set(static_cast<const store::Set&>(*key.object()), to, steps);
      break;
    case store::Type::kHash: {
      const auto& hash = static_cast<const store::Hash&>(*key.object());
      if (version_max >= kVersionOfDeadlines && hash.expires() && hash.expiring().size() > 0) {
        const bool valkey = version_max == kVersionOfValkey;
        (valkey ? save_hash_for_valkey : save_hash_with_deadlines)(store, hash, to, steps);
        return valkey ? kVersionOfValkey : kVersionOfDeadlines;
      }
      save_hash(hash, to, steps);
      break;
    }
    case store::Type::kSortedSet:
      save_sorted_set(static_cast<const store::SortedSet&>(*key.object()), to, steps);
      break;
    case store::Type::kArray:
      save_array(static_cast<const store::Array&>(*key.object()), to, steps);
      return kVersionOfArrays;
    case store::Type::kJson:
      save_json(store::JsonView(key), to, breather);
      break;
    case store::Type::kBloom:
      save_bloom(static_cast<const store::Bloom&>(*key.object()), to, breather);
      break;
    case store::Type::kStream:
      return save_stream(store, static_cast<const store::Stream&>(*key.object()), to, steps, version_max);
  }
  return kVersionWritten;
}

std::span<const NewerType> newer_types() {
  static constexpr NewerType kTypes[] = {
      {store::Type::kJson, "ReJSON", ""},
      {store::Type::kBloom, "bf", "the data contains Bloom filters, which Valkey cannot load"},
      {store::Type::kArray, "", "the data contains arrays, which only Redis 8.8 and later can load"}};
  return kTypes;
}

void seal_payload(std::string& payload, std::uint16_t version, store::Breather* breather) {
  payload.push_back(static_cast<char>(version & 0xff));
  payload.push_back(static_cast<char>(version >> 8));
  char bytes[8];
  store_little(bytes, checksum(payload, breather));
  payload.append(bytes, sizeof bytes);
}

std::uint16_t version_of(std::string_view payload) {
  return load_little<std::uint16_t>(payload.data() + payload.size() - kFooterSize);
}

Result<std::string_view> open_payload(std::string_view payload, store::Breather* breather, std::uint8_t level) {
  const Error wrong{ErrorCode::kCorrupt, "DUMP payload version or checksum are wrong"};
  if (payload.size() < kFooterSize) return wrong;
  const std::string_view footer = payload.substr(payload.size() - kFooterSize);
  const std::uint16_t version = version_of(payload);
  const std::uint16_t newest = has(Feature::kRedis74Payloads, level) ? kVersionMax : kVersionOfActivity;
  const bool known = version <= newest || (version == kVersionOfValkey && has(Feature::kRedis74Payloads, level));
  // Only the value's type counts: a new version usually adds a type and leaves the others as they are.
  if (!known && !has(Feature::kRedis8Payloads, level)) return wrong;
  const std::string_view checked = payload.substr(0, payload.size() - 8);
  const auto expected = load_little<std::uint64_t>(footer.data() + 2);
  const bool has_checksum = expected != 0 || !has(Feature::kRedis8Payloads, level);  // Redis 8.8 can leave it out
  if (has_checksum && expected != checksum(checked, breather)) return wrong;
  return payload.substr(0, payload.size() - kFooterSize);
}

}  // namespace redraft::rdb
