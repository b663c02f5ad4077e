#include "server/store/snapshot_key_reader.h"

#include <memory>

#include "server/store/stream.h"

namespace redraft::store {

SnapshotKeyReader::~SnapshotKeyReader() {
  for (const auto& [id, place] : unfinished_) {
    const std::unique_ptr<Object> object(place.key->object());
    KeyBlock::free(place.key);
  }
}

Status SnapshotKeyReader::survey(std::string_view piece) {
  return surveyed_.add(piece, [this](Record kind, std::string_view body) -> Status {
    if (kind == Record::kLeaf) return survey_leaf(body);
    if (kind != Record::kPart && kind != Record::kObject) return Done{};
    std::uint64_t id = 0;
    if (!take_number(body, id)) return malformed("object");
    if (kind == Record::kPart) {
      ++parts_left_[id];
    } else if (body.starts_with(static_cast<char>(Type::kHash))) {
      fields_expire_ |= Hash::has_deadlines(body.substr(1));
    } else if (body.starts_with(static_cast<char>(Type::kStream))) {
      needs_redis8_ |= Stream::has_redis8_state(body.substr(1));
    }
    return Done{};
  });
}

// Looks for values that need a newer RDB format in a leaf. Only small ones are checked here, as they are encoded in the
// leaf.
Status SnapshotKeyReader::survey_leaf(std::string_view body) {
  std::uint64_t number = 0;
  std::uint64_t count = 0;
  for (int i = 0; i < 4; ++i) {
    if (!take_number(body, number)) return malformed("keyspace leaf");
  }
  if (!take_number(body, count)) return malformed("keyspace leaf");
  for (; count > 0; --count) {
    std::string_view bytes;
    if (!take_bytes(body, bytes) || !take_number(body, number) || body.size() < 2) return malformed("key");
    const auto kind = static_cast<std::uint8_t>(body[0]);
    const auto type = static_cast<Type>(body[1]);
    body.remove_prefix(2);
    const bool is_text = kind == Restorer::kInlineKind;
    if (!is_text && !take_number(body, number)) return malformed("value");
    const bool is_small_object = kind == Restorer::kObjectKind && number == 0;
    if ((is_text || is_small_object) && !take_bytes(body, bytes)) return malformed("value");
    if (is_small_object && type == Type::kHash) fields_expire_ |= Hash::has_deadlines(bytes);
    if (std::string_view header; is_small_object && type == Type::kStream && take_bytes(bytes, header)) {
      needs_redis8_ |= Stream::has_redis8_state(header);
    }
    if (kind == Restorer::kObjectKind) types_.set(static_cast<std::size_t>(type));
  }
  return Done{};
}

Status SnapshotKeyReader::add(std::string_view piece) {
  return pieces_.add(piece, [this](Record kind, std::string_view body) { return record(kind, body); });
}

Status SnapshotKeyReader::record(Record kind, std::string_view body) {
  const bool in_keys = restorer_.store_ != nullptr && !restorer_.ended_;
  if (in_keys && kind == Record::kLeaf) return leaf(body);
  if (Status read = restorer_.record(kind, body); !read) return read;
  std::uint64_t id = 0;
  if (kind != Record::kObject && kind != Record::kPart) return Done{};
  if (!take_number(body, id)) return malformed("object");
  if (kind == Record::kObject) {
    numbers_[restorer_.objects_[id]] = id;
    return Done{};
  }
  const auto left = parts_left_.find(id);
  if (left == parts_left_.end()) return malformed("value: a part was absent in the first pass");
  return --left->second == 0 ? last_part(id) : Status(Done{});
}

// Completes a large value. Its key is known by now, because the key comes before the last part in the stream.
Status SnapshotKeyReader::last_part(std::uint64_t id) {
  const auto found = unfinished_.find(id);
  if (found == unfinished_.end()) return malformed("value: its key is missing");
  const Place place = found->second;
  if (Status end = place.key->object()->restore_end(); !end) return end;
  parts_left_.erase(id);
  restorer_.objects_.erase(id);
  numbers_.erase(place.key->object());
  unfinished_.erase(found);
  emit(place);
  return Done{};
}

Status SnapshotKeyReader::leaf(std::string_view body) {
  std::uint64_t db = 0;
  std::uint64_t count = 0;
  std::uint64_t skipped = 0;  // the leaf's position in the table, which is not needed here
  if (!take_number(body, db) || !take_number(body, skipped) || !take_number(body, skipped) ||
      !take_number(body, skipped) || !take_number(body, count) || !restorer_.may_have(db)) {
    return malformed("keyspace leaf");
  }
  for (; count > 0; --count) {
    Result<Key*> key = restorer_.read_key(body);
    if (!key) return key.error();
    const Place place{static_cast<std::uint32_t>(db), *key};
    const auto number = numbers_.find((*key)->object());
    if (number == numbers_.end()) {
      emit(place);
    } else {
      unfinished_[number->second] = place;
    }
  }
  return body.empty() ? Status(Done{}) : Status(malformed("keyspace leaf"));
}

void SnapshotKeyReader::emit(const Place& place) {
  const std::unique_ptr<Object> object(place.key->object());
  if (place.db < restorer_.store_->database_count()) visit_(place.db, *place.key);
  KeyBlock::free(place.key);
}

Status SnapshotKeyReader::finish() const {
  const bool whole = restorer_.ended_ && pieces_.empty() && unfinished_.empty() && restorer_.unclaimed_.empty();
  return whole ? Status(Done{}) : Status(malformed("end: records are missing"));
}

}  // namespace redraft::store
