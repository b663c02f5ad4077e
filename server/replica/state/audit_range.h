#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "server/store/audit_range.h"

namespace redraft::replica {

// The part of the state that one audit entry compares: a range of keys, some units of one large value, or everything
// other than keys. It is encoded as the entry's arguments (docs/internals/entry-payload.md).
struct AuditRange {
  enum class Kind : std::uint8_t { kKeys, kPart, kRest };
  Kind kind = Kind::kRest;
  store::AuditPlace from;  // `from` and `end` are the bounds of a kKeys range
  store::AuditPlace end;
  std::uint32_t db = 0;  // `db`, `name`, `first` and `count` describe a kPart range
  std::string name;
  std::uint64_t first = 0;
  std::uint64_t count = 0;

  void append_words(std::vector<std::string>& to) const;
  // Decodes a range from the front of `words` and removes those words. Returns nullopt if they are malformed.
  [[nodiscard]] static std::optional<AuditRange> take(std::span<const std::string_view>& words);
  [[nodiscard]] std::string describe() const;  // human-readable text for the operator
  friend bool operator==(const AuditRange&, const AuditRange&) = default;
};

struct AuditReport {
  std::uint64_t node = 0;
  bool voter = false;
  std::string digest;
};

// The digests collected for one audit entry, as they are logged, and the conclusion that every node draws from them.
struct AuditVerdict {
  enum class Outcome : std::uint8_t {
    kAgreed,    // a majority of the voters agrees, and no report differs
    kMinority,  // a majority agrees, and the nodes that differ from it have diverged
    kDisputed,  // reports differ and no majority agrees, so the correct state is unknown
    kTooFew,    // no report differs, but fewer than a majority reported
  };
  std::uint64_t index = 0;   // log index of the audit entry
  std::uint64_t voters = 0;  // number of voters in the configuration
  AuditRange range;
  std::vector<AuditReport> reports;

  [[nodiscard]] std::vector<std::string> words() const;
  [[nodiscard]] static std::optional<AuditVerdict> read(std::span<const std::string_view> words);
  // Returns the digest that a majority of the voters reported, if there is one.
  [[nodiscard]] std::optional<std::string> truth() const;
  [[nodiscard]] Outcome outcome() const;
};

}  // namespace redraft::replica
