#pragma once

#include <filesystem>
#include <string>
#include <string_view>
#include <vector>

// Finds the systemd units that make a node's start depend on its archive.

namespace redraft::net {

inline constexpr std::string_view kUnitDirectory = "/etc/systemd/system";
inline constexpr std::string_view kArchiveDropIn = "archive.conf";
// systemd looks at every path that a unit names before it starts the service, even with the prefix `-`. The node would
// then fail to start while the archive's volume is missing, or wait while it hangs.
inline constexpr const char* kArchiveDropInText =
    "# Lets the node write to archive-dir. Do not name that path in the unit: the node must start without its volume.\n"
    "[Service]\nProtectSystem=full\n";

struct NodeDirectories {
  std::filesystem::path data;
  std::filesystem::path archive;

  // Returns nothing if the file cannot be read, as by another user than root or the service.
  [[nodiscard]] static NodeDirectories of_configuration(const std::string& file);
};

// Names each unit and drop-in that makes a node's start depend on the archive's volume, with the line that does so.
// Returns an empty string if there is none.
[[nodiscard]] std::string units_requiring_archive(const NodeDirectories& node);

}  // namespace redraft::net
