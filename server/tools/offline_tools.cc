#include "server/tools/offline_tools.h"

#include <fmt/core.h>
#include <fmt/ranges.h>
#include <algorithm>
#include <cstdio>
#include <sstream>
#include <string_view>
#include <tuple>
#include <vector>

#include "base/file_system.h"
#include "server/net/disk_threads.h"
#include "server/net/exit_status.h"
#include "server/replica/cluster_id.h"
#include "server/replica/disk/archive/archive.h"
#include "server/replica/disk/directory_report.h"
#include "server/tools/directory_owner.h"
#include "server/tools/log_listing.h"
#include "server/tools/restore/archived_cluster.h"
#include "server/tools/restore/lineage.h"

namespace redraft::tools {
namespace {

using net::ExitStatus;
using replica::DirectoryReport;

constexpr std::string_view kConfirmation = "--yes-abandon-the-lost-majority";
constexpr std::string_view kFormerGroup = "former cluster, voters and members: ";

void print(std::string_view line) {
  std::printf("%.*s\n", static_cast<int>(line.size()), line.data());
}

int refuse(const Error& error) {
  std::fprintf(stderr, "%s\n", error.message.c_str());
  return static_cast<int>(net::status_of_start(error));
}

// Checks a data directory. An empty folder is reported as damaged, because it may be the mount point of a missing
// archive.
Result<CheckReport> check_directory(FileSystem& files, const std::string& path) {
  Result<DirectoryReport> report = replica::report_directory(files, path);
  if (!report) return report.error();
  if (!report->identity && report->damage.empty()) {
    report->damage.push_back(fmt::format("{} contains neither a node's data nor an archive", path));
  }
  return CheckReport{report->lines, report->damage};
}

int check(FileSystem& files, const std::string& path) {
  std::unique_ptr<RestoreSource> source;
  const Result<CheckReport> report = check_paths(files, {{path}}, source);
  if (!report) return refuse(report.error());
  for (const std::string& line : lines_of(*report)) print(line);
  return static_cast<int>(report->damage.empty() ? ExitStatus::kClean : ExitStatus::kDirectoryCorrupt);
}

int dump(FileSystem& files, const std::string& path) {
  Status dumped = Done{};
  if (files.exists(path + "/wal")) {
    dumped = replica::dump_directory(files, path, print);
  } else {
    const Result<std::string> archive = find_archive_to_list(files, path);
    dumped = archive ? list_archive(files, *archive, [](const LogLine& line) { print(line.text()); }) : archive.error();
  }
  return dumped.ok() ? static_cast<int>(ExitStatus::kClean) : refuse(dumped.error());
}

// Terms and indexes can be compared only within one cluster.
Status check_comparable(const std::vector<std::string>& paths, const std::vector<DirectoryReport>& reports) {
  const auto cluster = [&](std::size_t i) {
    return reports[i].identity ? reports[i].identity->cluster_id : replica::ClusterId{};
  };
  if (cluster(0) == replica::ClusterId{} && reports[0].damage.empty()) {
    return Error{ErrorCode::kInvalid, fmt::format("{} is not the data directory of a cluster member", paths[0])};
  }
  for (std::size_t i = 1; i < paths.size(); ++i) {
    if (cluster(i) == cluster(0) || cluster(i) == replica::ClusterId{} || cluster(0) == replica::ClusterId{}) continue;
    return Error{ErrorCode::kInvalid, fmt::format("{} and {} belong to different clusters", paths[0], paths[i])};
  }
  return Done{};
}

std::string summary(const std::string& path, const DirectoryReport& report) {
  return fmt::format("{}: node {}, last term {}, last index {}, commit index at least {}{}{}", path,
                     report.identity ? report.identity->node_id : 0, report.last_term.value, report.last_index.value,
                     report.commit_index.value, report.damage.empty() ? "" : ", corrupt",
                     report.repair == replica::Repair::kNone ? "" : ", repair not finished");
}

int recover(FileSystem& files, const std::vector<std::string>& paths, bool confirmed) {
  Survivors survivors{paths};
  if (const Status compared = survivors.compare(files, print); !compared) return refuse(compared.error());
  if (survivors.best != 0) {
    print(fmt::format("{0} has a more recent Raft log than {1}. Run --recover again with {0} as the first directory.",
                      paths[survivors.best], paths[0]));
  }
  if (!confirmed) {
    print(
        fmt::format("Nothing was changed. With {}, {} becomes a new single-node cluster. "
                    "Acknowledged writes that only the lost nodes had are lost, and writes that were never "
                    "acknowledged may appear. Then start the node, and add new nodes with empty data directories.",
                    kConfirmation, paths[0]));
    return static_cast<int>(ExitStatus::kClean);
  }
  if (survivors.best != 0) return static_cast<int>(ExitStatus::kConfiguration);
  const Result<std::string> recovered = survivors.recover(files, replica::Takeover::kOfCluster);
  if (!recovered) return refuse(recovered.error());
  print(*recovered);
  return static_cast<int>(ExitStatus::kClean);
}

}  // namespace

Result<CheckReport> check_paths(FileSystem& files, const SourceOptions& options,
                                std::unique_ptr<RestoreSource>& source) {
  const std::string& path = options.paths.front();
  const bool is_one = options.paths.size() == 1;
  if (is_one && (files.exists(path + "/identity") || files.exists(path + "/wal"))) return check_directory(files, path);
  Result<std::unique_ptr<RestoreSource>> opened = RestoreSource::open(files, options);
  if (opened) {
    source = std::move(*opened);
    return source->check();
  }
  const Error& error = opened.error();
  if (!files.list(path) || (error.code != ErrorCode::kCorrupt && error.code != ErrorCode::kNotFound)) return error;
  return is_one && error.code == ErrorCode::kNotFound ? check_directory(files, path) : CheckReport{{}, {error.message}};
}

std::vector<std::string> lines_of(const CheckReport& report) {
  std::vector<std::string> lines = report.lines;
  for (const std::string& line : report.damage) lines.push_back("DAMAGED " + line);
  lines.emplace_back(report.damage.empty() ? "Sound" : "Damaged");
  return lines;
}

Status Survivors::compare(FileSystem& files, const std::function<void(std::string_view)>& print_line) {
  for (const std::string& path : paths) {
    Result<DirectoryReport> report = replica::report_directory(files, path);
    if (!report) return report.error();
    print_line(summary(path, *report));
    for (const std::string& line : report->damage) print_line("  DAMAGED " + line);
    reports.push_back(std::move(*report));
  }
  for (std::size_t i = 1; i < reports.size(); ++i) {
    // Rank the logs as a Raft election does: by last term, then by last index (paper 5.4.1).
    const auto rank = [](const DirectoryReport& report) { return std::tie(report.last_term, report.last_index); };
    if (rank(reports[best]) < rank(reports[i])) best = i;
  }
  return check_comparable(paths, reports);
}

Result<std::string> Survivors::recover(FileSystem& files, replica::Takeover takeover) const {
  ensure(best == 0 && reports.size() == paths.size(), "only the most recent of the compared directories is recovered");
  std::string decision = "Recovery from a permanent loss of quorum (--recover). Directories compared:\n";
  for (std::size_t i = 0; i < paths.size(); ++i) decision += "  " + summary(paths[i], reports[i]) + "\n";
  decision +=
      fmt::format("Kept {} with its entries up to index {}. Those after index {} may not have been acknowledged.\n",
                  paths[0], reports[0].last_index.value, reports[0].commit_index.value);
  FormerGroup former{to_hex(reports[0].identity.value_or(wal::Identity{}).cluster_id), {}};
  for (const raft::Member& member : reports[0].configuration.members()) {
    former.addresses.push_back(member.address);
    former.voters += member.voter ? 1 : 0;
  }
  decision += former.line();
  const replica::NewNames names = names_of_successor(former.id, std::nullopt);
  const DirectoryOwner owner(paths[0]);
  const Result<std::string> cluster = replica::force_new_cluster(files, paths[0], decision, names, takeover);
  const Status owned = owner.chown_new_files();
  if (!cluster || !owned) return cluster ? owned.error() : cluster.error();
  return fmt::format("{0} is now the only node of the new cluster {1}. The recovery is recorded in {0}/recovery.txt",
                     paths[0], *cluster);
}

Result<std::string> recover_own_directory(FileSystem& files, const std::string& path) {
  Survivors survivors{{path}};
  if (const Status compared = survivors.compare(files, [](std::string_view) {}); !compared) return compared.error();
  return survivors.recover(files, replica::Takeover::kOfShard);
}

// The identity goes last. Until then, a crash leaves a member that has lost its log, and the request can be repeated.
Result<std::string> set_data_aside(FileSystem& files, const std::string& path) {
  const Result<wal::DataDirectory> data = wal::DataDirectory::open(files, path);
  if (!data) return data.error();
  const wal::Identity identity = data->identity().value_or(wal::Identity{});
  const std::string aside = fmt::format("{}/discarded-{:016x}-{}", path, identity.incarnation, identity.boot);
  Status moved = files.make_directories(aside);
  for (const char* name : {"/wal", "/snapshot", "/extent", "/vote", "/repair", "/unsynced", "/identity"}) {
    if (moved && files.exists(path + name)) moved = files.rename(path + name, aside + name);
    if (moved) moved = files.sync_directory(path);
  }
  if (!moved) return moved.error();
  return fmt::format("The data of this node was moved to {}. Delete that folder when it is no longer needed", aside);
}

std::string FormerGroup::line() const {
  return fmt::format("{}{} {} {}\n", kFormerGroup, id, voters, fmt::join(addresses, " "));
}

// The line of the former group precedes that of the new one.
std::optional<FormerGroup> FormerGroup::find(std::string_view record, std::string_view recovered_id) {
  const std::size_t end = record.find(fmt::format("\nnew cluster {}\n", recovered_id));
  const std::size_t begin = end == std::string_view::npos ? end : record.rfind(kFormerGroup, end);
  if (begin == std::string_view::npos || record.find('\n', begin) != end) return std::nullopt;
  std::istringstream words(std::string(record.substr(begin, end - begin).substr(kFormerGroup.size())));
  FormerGroup former;
  if (!(words >> former.id >> former.voters)) return std::nullopt;
  for (std::string address; words >> address;) former.addresses.push_back(address);
  return former;
}

std::optional<int> run_offline_tool(std::span<const std::string> arguments) {
  if (arguments.empty()) return std::nullopt;
  const std::string& tool = arguments.front();
  if (tool != "--check" && tool != "--dump-log" && tool != "--recover") return std::nullopt;
  std::vector<std::string> paths(arguments.begin() + 1, arguments.end());
  const bool confirmed = std::erase(paths, kConfirmation) != 0;
  const bool one = paths.size() == 1 && !confirmed;
  if (paths.empty() || (tool != "--recover" && !one)) {
    std::fprintf(stderr, "Usage: redraft-server %s %s\n", tool.c_str(),
                 tool == "--recover" ? "DIR... [--yes-abandon-the-lost-majority]" : "PATH");
    return static_cast<int>(ExitStatus::kConfiguration);
  }
  const std::unique_ptr<FileSystem> files = posix_file_system();
  const int status = tool == "--check"      ? check(*files, paths[0])
                     : tool == "--dump-log" ? dump(*files, paths[0])
                                            : recover(*files, paths, confirmed);
  if (std::fflush(stdout) == 0 && std::ferror(stdout) == 0) return status;
  std::perror("cannot write to standard output");
  return status != 0 ? status : static_cast<int>(ExitStatus::kConfiguration);
}

}  // namespace redraft::tools
