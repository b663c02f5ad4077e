#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "base/file_system.h"
#include "base/result.h"
#include "server/replica/disk/directory_report.h"
#include "server/tools/restore/source.h"

namespace redraft::tools {

// Verifies a backup, archives or a stopped node's data directory. A corrupt backup file is an error of kind kCorrupt.
// `source` is set unless the path is a data directory.
[[nodiscard]] Result<CheckReport> check_paths(FileSystem& files, const SourceOptions& options,
                                              std::unique_ptr<RestoreSource>& source);
// Returns the report's lines as they are printed, ending with "Sound" or "Damaged".
[[nodiscard]] std::vector<std::string> lines_of(const CheckReport& report);

// The surviving data directories of a cluster that has permanently lost its quorum.
struct Survivors {
  std::vector<std::string> paths;
  std::vector<replica::DirectoryReport> reports = {};
  std::size_t best = 0;  // the position of the directory with the most recent log

  // Reads the directories, and changes nothing. `print_line` gets a summary of each.
  [[nodiscard]] Status compare(FileSystem& files, const std::function<void(std::string_view)>& print_line);
  // Makes the first directory, which must be the best, the only node of a new cluster. Returns a sentence about it.
  [[nodiscard]] Result<std::string> recover(FileSystem& files, replica::Takeover takeover) const;
};

// The two changes of CLUSTER RECOVER, which a node makes while it restarts. Both return a sentence about the result.
[[nodiscard]] Result<std::string> recover_own_directory(FileSystem& files, const std::string& path);
[[nodiscard]] Result<std::string> set_data_aside(FileSystem& files, const std::string& path);

// The group from which another was recovered, as recovery.txt records it.
struct FormerGroup {
  std::string id;                      // in hex
  std::vector<std::string> addresses;  // of its members, as host:port@peer-port
  std::size_t voters = 0;

  // Returns nothing unless `record` has the recovery that made the group with this id.
  [[nodiscard]] static std::optional<FormerGroup> find(std::string_view record, std::string_view recovered_id);
  [[nodiscard]] std::string line() const;
};

// The tools for the directory of a node that is not running:
//
//   --check DIR      verifies everything there and changes nothing; 4 when something is damaged. Also a backup's file
//   --dump-log DIR   one line per record of the log; for an archive, one line per command
//   --recover DIR... for a cluster that has lost its majority for good: prints how far each directory goes, and with
//                    --yes-abandon-the-lost-majority makes the first one a cluster of one node
//
// Prints to standard output. The exit status (exit_status.h), or nothing when `arguments` ask for none of these.
[[nodiscard]] std::optional<int> run_offline_tool(std::span<const std::string> arguments);

}  // namespace redraft::tools
