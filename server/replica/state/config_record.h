#pragma once

#include <functional>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>

#include "server/replica/settings/settings.h"
#include "server/replica/settings/settings_table.h"
#include "server/replica/state/acl_file.h"

namespace redraft::replica {

// The lines of a node's own configuration for which the cluster can store a value. The map takes the `line_name` of
// a directive to its canonical value, and "user NAME" to that user's rules with hashed passwords. Directives that are
// not configured are absent.
using ConfigLines = std::map<std::string, std::string, std::less<>>;
inline constexpr std::string_view kUserLinePrefix = "user ";
// This line says that a record has the node settings too, which those of earlier releases lack.
inline constexpr std::string_view kNodeSettingsLine = "all-nodes:";

// Returns the name of a directive in ConfigLines, or an empty string if the cluster stores no value for it.
[[nodiscard]] std::string line_name(const Directive& directive);

[[nodiscard]] ConfigLines user_lines(std::span<const local::AclLine> acl_file);
// Returns the cluster-wide settings and users in `settings`. Call it after read_own_users has read the ACL file.
[[nodiscard]] ConfigLines replicated_lines(const Settings& settings);

// Holds a digest of each cluster-wide configuration line. A node keeps the record in its data directory to detect which
// lines change between two starts. The format is in docs/internals/wal-format.md.
class ConfigRecord {
 public:
  using Digests = std::map<std::string, std::string, std::less<>>;

  explicit ConfigRecord(const ConfigLines& lines);
  // Returns nothing if the text is corrupt or of another version.
  [[nodiscard]] static std::optional<ConfigRecord> decode(std::string_view text);
  [[nodiscard]] std::string encode() const;
  // The node settings have a file of their own, because earlier releases would take them for removed lines.
  [[nodiscard]] ConfigRecord extract_node_settings();
  void merge(ConfigRecord other) { digests_.merge(other.digests_); }

  [[nodiscard]] const Digests& digests() const { return digests_; }
  [[nodiscard]] bool has(std::string_view name, std::string_view value) const;
  // Returns true if the line `name` was added, edited or removed in `lines`, compared with this record.
  [[nodiscard]] bool differs(std::string_view name, const ConfigLines& lines) const;
  // Returns the names of all such lines.
  [[nodiscard]] std::set<std::string> differences(const ConfigLines& lines) const;
  // Takes the line `name`, or its absence, from `lines`.
  void adopt(const std::string& name, const ConfigLines& lines);
  // Returns true if that holds for a cluster setting or a user.
  [[nodiscard]] bool differs_for_cluster(const ConfigLines& lines) const;
  friend bool operator==(const ConfigRecord&, const ConfigRecord&) = default;

 private:
  ConfigRecord() = default;

  Digests digests_;
};

}  // namespace redraft::replica
