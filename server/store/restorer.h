#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string_view>
#include <utility>
#include <vector>

#include "server/store/store.h"

namespace redraft::store {

// Rebuilds a store from the pieces of a walk, in their order. Errors are kCorrupt.
class Restorer {
 public:
  Restorer();
  ~Restorer();
  [[nodiscard]] Status add(std::string_view piece);
  // After the last piece.
  [[nodiscard]] Result<std::unique_ptr<Store>> finish();

 private:
  friend class SnapshotKeyReader;
  static constexpr auto kInlineKind = static_cast<std::uint8_t>(Key::Kind::kInline);
  static constexpr auto kObjectKind = static_cast<std::uint8_t>(Key::Kind::kObject);
  [[nodiscard]] Status record(Record record, std::string_view body);
  [[nodiscard]] Status store_record(std::string_view body);
  [[nodiscard]] Status users_of(std::string_view& body);
  [[nodiscard]] bool may_have(std::uint64_t db) const;
  [[nodiscard]] Status leaf_record(std::string_view body);
  [[nodiscard]] Status object_record(std::string_view body);
  [[nodiscard]] Result<Key*> read_key(std::string_view& body);

  RecordSplitter pieces_;
  std::unique_ptr<Store> store_;
  std::map<std::uint64_t, Object*> objects_;  // restored in parts, by the id they had; owned by their keys
  std::map<std::uint64_t, std::unique_ptr<Object>> unclaimed_;  // whose key has not come yet
  std::vector<std::pair<Database*, Key*>> expiring_;  // hashes whose fields expire: their parts come later than the key
  bool ended_ = false;
};

}  // namespace redraft::store
