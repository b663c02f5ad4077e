#pragma once

#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "server/replica/settings.h"
#include "server/replica/state/acl_file.h"

namespace redraft::replica {

// The lines of a node's configuration that name replicated state: a directive and its canonical value, or "user NAME"
// and its rules with hashed passwords. A directive that the configuration does not name has no entry.
using ConfigLines = std::map<std::string, std::string, std::less<>>;
inline constexpr std::string_view kUserLinePrefix = "user ";

[[nodiscard]] ConfigLines user_lines(std::span<const local::AclLine> acl_file);
// Call it after read_own_users, which reads the ACL file.
[[nodiscard]] ConfigLines replicated_lines(const Settings& settings);

// A digest of each line, which a node keeps in its data directory to find the lines that change between two starts.
// The format is in docs/internals/wal-format.md.
class ConfigRecord {
 public:
  using Digests = std::map<std::string, std::string, std::less<>>;

  explicit ConfigRecord(const ConfigLines& lines);
  // Returns nothing if the text is corrupt or of another version.
  [[nodiscard]] static std::optional<ConfigRecord> decode(std::string_view text);
  [[nodiscard]] std::string encode() const;

  [[nodiscard]] const Digests& digests() const { return digests_; }
  [[nodiscard]] bool has(std::string_view name, std::string_view value) const;
  // Whether the line `name` has been added, edited or removed in `lines`.
  [[nodiscard]] bool differs(std::string_view name, const ConfigLines& lines) const;
  friend bool operator==(const ConfigRecord&, const ConfigRecord&) = default;

 private:
  ConfigRecord() = default;

  Digests digests_;
};

}  // namespace redraft::replica
