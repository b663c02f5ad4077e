#include "server/commands/shards/key_transfer.h"

#include <algorithm>
#include <bit>
#include <cmath>
#include <limits>
#include <memory>
#include <string>

#include "base/plain_text.h"
#include "server/commands/rdb/values.h"
#include "server/commands/serialization.h"
#include "server/commands/shards/value_parts.h"
#include "server/store/json.h"
#include "server/store/stream.h"

namespace redraft::commands {

namespace {

// Log entries and snapshots contain these numbers.
enum class TransferForm : std::uint8_t {
  kDeleted,
  kString,
  kRawString,     // a short string that OBJECT ENCODING reports as "raw"
  kSmallObject,   // its type and its encoding in snapshots, which keeps the order of its elements
  kExpiringHash,  // fields, values and expiry times
  kRdb,
  kEdits,    // a part of a large value; only for staged keys
  kExcerpt,  // a stand-in for a value (excerpt.h); only for borrowed keys
};

constexpr std::size_t kEmbeddedStringMax = 44;
constexpr std::uint64_t kFieldExpiryMax_ms = (std::uint64_t{1} << 48) - 1;
constexpr std::uint64_t kKeyExpiryMax_ms = std::numeric_limits<std::int64_t>::max();

// Returns the expiry time by this shard's clock. 0 stands for none, so it is never the result of a shift.
std::uint64_t shifted_expiry(const store::Store& store, std::uint64_t sent_ms, std::int64_t shift_ms,
                             std::uint64_t wall_max_ms) {
  if (sent_ms == 0) return 0;
  const std::int64_t max_ms = store.from_wall_ms(static_cast<std::int64_t>(wall_max_ms));
  std::int64_t own_ms = 0;
  if (__builtin_add_overflow(static_cast<std::int64_t>(sent_ms), shift_ms, &own_ms)) own_ms = max_ms;
  return static_cast<std::uint64_t>(std::clamp<std::int64_t>(own_ms, 1, max_ms));
}

std::string encode_expiring_hash(const store::Hash& hash, store::Breather& breather) {
  store::Encoder to;
  store::Steps steps(breather);
  hash.for_each_with_deadline([&](std::string_view field, std::string_view value, std::uint64_t deadline_ms) {
    steps.step(value.size());
    to.bytes(field).bytes(value).number(deadline_ms);
  });
  return to.take();
}

std::unique_ptr<store::Object> load_expiring_hash(store::Store& store, std::string_view bytes, std::int64_t shift_ms,
                                                  store::Breather& breather) {
  auto hash = store.make_object<store::Hash>();
  store::Decoder from(bytes);
  store::Steps steps(breather);
  while (from.more()) {
    const std::string_view field = from.bytes();
    const std::string_view value = from.bytes();
    const std::uint64_t deadline_ms =
        shifted_expiry(store, from.number(kKeyExpiryMax_ms), shift_ms, kFieldExpiryMax_ms);
    deadline_ms == 0 ? hash->set(field, value) : hash->set_until(field, value, deadline_ms);
    steps.step(value.size());
  }
  if (!from.done() || hash->held() == 0) return nullptr;
  return hash;
}

std::unique_ptr<store::Object> make_small_object(store::Store& store, store::Type type) {
  const store::TypeRecord* const record = store::find_type(static_cast<std::uint8_t>(type));
  return record != nullptr && record->moves_encoded ? store.make_object(*record) : nullptr;
}

std::unique_ptr<store::Object> load_transferred_object(store::Store& store, TransferForm form, std::string_view bytes,
                                                       std::int64_t shift_ms, store::Breather& breather) {
  if (bytes.empty()) return nullptr;
  if (form == TransferForm::kExpiringHash) return load_expiring_hash(store, bytes, shift_ms, breather);
  if (form == TransferForm::kSmallObject && static_cast<store::Type>(bytes.front()) == store::Type::kJson) {
    Result<std::unique_ptr<store::Json>> document = store::Json::parse(store, bytes.substr(1));
    return document ? std::move(*document) : nullptr;
  }
  if (form == TransferForm::kSmallObject) {
    std::unique_ptr<store::Object> object = make_small_object(store, static_cast<store::Type>(bytes.front()));
    if (object == nullptr || !object->decode(bytes.substr(1))) return nullptr;
    return object;
  }
  rdb::Reader reader(bytes, &breather);
  const std::uint8_t type = reader.byte();
  Result<rdb::Loaded> loaded = rdb::load_value(store, type, reader, breather, first_level_with(Feature::kShards));
  if (!loaded || !reader.at_end()) return nullptr;
  return std::move(loaded->object);
}

bool add_to_stand_in(store::Object& value, store::Decoder& from) {
  const std::string_view element = from.bytes();
  switch (value.type()) {
    case store::Type::kList:
      return static_cast<store::List&>(value).push_back(element), true;
    case store::Type::kSet:
      return static_cast<store::Set&>(value).add(element), true;
    case store::Type::kSortedSet: {
      const auto score = std::bit_cast<double>(from.number());
      return !std::isnan(score) && (static_cast<store::SortedSet&>(value).set(element, score), true);
    }
    case store::Type::kStream: {
      auto& stream = static_cast<store::Stream&>(value);
      return stream.find_group(element) == nullptr && (stream.create_group(element, {}, 0), true);
    }
    default:
      return false;
  }
}

// Reads the rest of a stand-in after its size (excerpt.cc), and stores it. Returns false if it is malformed.
bool load_stand_in(store::Store& store, std::uint32_t db, std::string_view name, store::Decoder& from,
                   std::uint64_t deadline_ms, store::Breather& breather) {
  const store::TypeRecord* const record = store::find_type(static_cast<std::uint8_t>(from.number(0xff)));
  if (record == nullptr || !from.ok()) return false;
  if (record->type == store::Type::kString) store.set_string(db, name, {}, deadline_ms);
  if (record->type == store::Type::kJson) store.set_json(db, name, "null", deadline_ms);
  if (record->type == store::Type::kString || record->type == store::Type::kJson) return from.done();
  std::unique_ptr<store::Object> value = store.make_object(*record);
  value->fill_as_stand_in();
  for (store::Steps steps(breather); from.more(); steps.step()) {
    if (!add_to_stand_in(*value, from)) return false;
  }
  if (!from.done() || (value->size() == 0 && record->type != store::Type::kStream)) return false;
  store.put_object(db, name, std::move(value), deadline_ms);
  return true;
}

}  // namespace

void encode_key(const store::Store& store, std::uint32_t db, std::string_view name, const store::Key* key,
                store::Encoder& to, store::Breather& breather) {
  const auto put = [&](TransferForm form, std::string_view bytes) {
    to.number(db).bytes(name).number(static_cast<std::uint64_t>(form));
    to.number(key == nullptr ? 0 : key->deadline_ms()).bytes(bytes);
  };
  if (key == nullptr) return put(TransferForm::kDeleted, {});
  std::string bytes;
  if (key->is_string()) {
    const std::string_view text = key->string(bytes);
    const bool raw = text.size() <= kEmbeddedStringMax && key->encoding() == "raw";
    return put(raw ? TransferForm::kRawString : TransferForm::kString, text);
  }
  if (key->is_inline()) {
    bytes.push_back(static_cast<char>(store::Type::kJson));
    return put(TransferForm::kSmallObject, bytes.append(key->inline_bytes()));
  }
  const store::Object& object = *key->object();
  if (object.expires()) {
    return put(TransferForm::kExpiringHash, encode_expiring_hash(static_cast<const store::Hash&>(object), breather));
  }
  if (object.small() && object.type() != store::Type::kStream) {
    bytes.push_back(static_cast<char>(object.type()));
    object.encode(bytes);
    return put(TransferForm::kSmallObject, bytes);
  }
  static_cast<void>(rdb::save_value(store, *key, bytes, breather));
  put(TransferForm::kRdb, bytes);
}

void encode_edits(std::uint32_t db, std::string_view name, std::string_view edits, std::uint64_t deadline_ms,
                  store::Encoder& to) {
  to.number(db).bytes(name).number(static_cast<std::uint64_t>(TransferForm::kEdits));
  to.number(deadline_ms).bytes(edits);
}

void encode_stand_in(std::uint32_t db, const store::Key& key, std::string_view stand_in, store::Encoder& to) {
  to.number(db).bytes(key.name()).number(static_cast<std::uint64_t>(TransferForm::kExcerpt));
  to.number(key.deadline_ms()).bytes(stand_in);
}

Status load_keys(store::Store& store, std::string_view bytes, const KeyLoading& loading, store::Breather& breather) {
  store::Decoder from(bytes);
  store::Steps steps(breather);
  while (from.more()) {
    std::uint32_t db = from.number32(store.database_count() - 1);
    const std::string_view name = from.bytes();
    const TransferForm form = from.enumerator(TransferForm::kExcerpt);
    if (form == TransferForm::kEdits ? !loading.staged : form == TransferForm::kExcerpt && !loading.on_stand_in) {
      from.fail();
    }
    const std::uint64_t deadline_ms =
        shifted_expiry(store, from.number(kKeyExpiryMax_ms), loading.shift_ms, kKeyExpiryMax_ms);
    const std::string_view value = from.bytes();
    if (!from.ok() || !loading.accept(db, name)) return Error{ErrorCode::kCorrupt, "a key is malformed or unexpected"};
    steps.step(value.size());
    if (loading.staged) db = store.staged(db);
    if (form == TransferForm::kDeleted) {
      store.remove(db, name);
    } else if (form == TransferForm::kString) {
      store.set_string(db, name, value, deadline_ms);
    } else if (form == TransferForm::kRawString) {
      store.set_raw_string(db, name, value, deadline_ms);
    } else if (form == TransferForm::kExcerpt) {
      store::Decoder stand_in(value);
      const std::uint64_t nominal_bytes = stand_in.number(std::uint64_t{1} << 48);
      if (!load_stand_in(store, db, name, stand_in, deadline_ms, breather)) {
        return Error{ErrorCode::kCorrupt, "cannot decode an excerpt of key " + plain_text(name.substr(0, 64))};
      }
      loading.on_stand_in(db, name, nominal_bytes);
    } else if (form == TransferForm::kEdits) {
      const auto to_own_clock = [&](std::uint64_t field_expiry_ms) {
        return shifted_expiry(store, field_expiry_ms, loading.shift_ms, kFieldExpiryMax_ms);
      };
      if (!apply_value_edits(store, db, name, value, to_own_clock, breather)) {
        return Error{ErrorCode::kCorrupt, "cannot apply a part of the value of key " + plain_text(name.substr(0, 64))};
      }
      if (deadline_ms != 0 && store.exists(db, name)) store.set_deadline(db, name, deadline_ms);
    } else if (auto object = load_transferred_object(store, form, value, loading.shift_ms, breather)) {
      store.put_object(db, name, std::move(object), deadline_ms);
    } else {
      return Error{ErrorCode::kCorrupt, "cannot decode the value of key " + plain_text(name.substr(0, 64))};
    }
  }
  return Done{};
}

}  // namespace redraft::commands
