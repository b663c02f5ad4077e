#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "server/store/audit_range.h"

namespace redraft::replica {

// The part of the state that one audit entry compares: keys in a range, some units of one large value, or everything
// that is no key. Its words are the entry's arguments, docs/internals/entry-payload.md.
struct AuditRange {
  enum class Kind : std::uint8_t { kKeys, kPart, kRest };
  Kind kind = Kind::kRest;
  store::AuditPlace from;  // kKeys
  store::AuditPlace end;
  std::uint32_t db = 0;  // kPart
  std::string name;
  std::uint64_t first = 0;
  std::uint64_t count = 0;

  void append_words(std::vector<std::string>& to) const;
  // Takes its words off the front. Nothing when malformed.
  [[nodiscard]] static std::optional<AuditRange> take(std::span<const std::string_view>& words);
  [[nodiscard]] std::string describe() const;  // for the operator
  friend bool operator==(const AuditRange&, const AuditRange&) = default;
};

struct AuditReport {
  std::uint64_t node = 0;
  bool voter = false;
  std::string digest;
};

// The digests that came in for one audit entry, as they are logged; and what follows from them, the same on every node.
struct AuditVerdict {
  enum class Outcome : std::uint8_t {
    kAgreed,    // a majority of the voters says the same, and nobody who reported something else
    kMinority,  // a majority says the same: whoever says something else is wrong
    kDisputed,  // they differ, and no majority says the same: nobody knows what is right
    kTooFew,    // nobody differs, and fewer than a majority reported
  };
  std::uint64_t index = 0;   // of the audit entry
  std::uint64_t voters = 0;  // of the configuration
  AuditRange range;
  std::vector<AuditReport> reports;

  [[nodiscard]] std::vector<std::string> words() const;
  [[nodiscard]] static std::optional<AuditVerdict> read(std::span<const std::string_view> words);
  // What a majority of the voters says.
  [[nodiscard]] std::optional<std::string> truth() const;
  [[nodiscard]] Outcome outcome() const;
};

}  // namespace redraft::replica
