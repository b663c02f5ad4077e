#pragma once

#include <bitset>
#include <cstdint>
#include <functional>
#include <map>
#include <string_view>
#include <utility>

#include "base/result.h"
#include "server/store/record_splitter.h"
#include "server/store/restorer.h"
#include "server/store/store.h"

namespace redraft::store {

// Decodes the keys of a snapshot's stream one at a time, for callers that write them out in another format. The reader
// never holds the whole keyspace, only the value being read and the parts of other values that copy-on-write put into
// the stream early. It needs two passes over the stream: `survey` counts the parts of large values, so that `add` can
// recognize the last part of each.
class SnapshotKeyReader {
 public:
  using Visit = std::function<void(std::uint32_t db, const Key& key)>;
  explicit SnapshotKeyReader(Visit visit) : visit_(std::move(visit)) {}
  ~SnapshotKeyReader();
  SnapshotKeyReader(const SnapshotKeyReader&) = delete;
  SnapshotKeyReader& operator=(const SnapshotKeyReader&) = delete;

  [[nodiscard]] Status survey(std::string_view piece);
  // Returns whether any hash has fields with a TTL. Valid after the survey.
  [[nodiscard]] bool fields_expire() const { return fields_expire_; }
  // Returns whether any value has state that only the RDB format of Redis 8 keeps. Valid after the survey.
  [[nodiscard]] bool needs_redis8() const { return needs_redis8_; }
  // Returns whether any value other than a short string has this type. Valid after the survey.
  [[nodiscard]] bool has(Type type) const { return types_[static_cast<std::size_t>(type)]; }
  // Calls `visit` for each key that `piece` completes. Errors are kCorrupt.
  [[nodiscard]] Status add(std::string_view piece);
  [[nodiscard]] Status finish() const;

  // Returns a store with everything except the keys: clock, settings and functions. Valid from the first call of
  // `visit` on, and after `finish`.
  [[nodiscard]] const Store* store() const { return restorer_.store_.get(); }

 private:
  struct Place {
    std::uint32_t db = 0;
    Key* key = nullptr;
  };
  [[nodiscard]] Status survey_leaf(std::string_view body);
  [[nodiscard]] Status record(Record kind, std::string_view body);
  [[nodiscard]] Status leaf(std::string_view body);
  [[nodiscard]] Status last_part(std::uint64_t id);
  void emit(const Place& place);

  Visit visit_;
  Restorer restorer_;
  RecordSplitter surveyed_;
  bool fields_expire_ = false;
  bool needs_redis8_ = false;
  std::bitset<256> types_;
  RecordSplitter pieces_;
  std::map<const Object*, std::uint64_t> numbers_;     // the id in the stream of each incomplete large value
  std::map<std::uint64_t, std::uint64_t> parts_left_;  // the number of parts still to come, by id
  std::map<std::uint64_t, Place> unfinished_;          // the keys of the incomplete values, by id
};

}  // namespace redraft::store
