// The commands that share their work with the modes of redraft-server (server/tools).

#include "server/admin/backups.h"

#include <fmt/core.h>

#include "server/admin/endpoint.h"
#include "server/admin/handlers.h"
#include "server/admin/recover.h"
#include "server/admin/restore_cluster.h"
#include "server/net/disk_threads.h"
#include "server/net/exit_status.h"
#include "server/tools/backup/backup_tool.h"
#include "server/tools/offline_tools.h"
#include "server/tools/read_progress.h"
#include "server/tools/restore/drill.h"
#include "server/tools/restore/restore_tool.h"
#include "server/tools/transfer/exporter.h"

namespace redraft::admin {
namespace {

// Errors about files have the exit statuses that a node has for them.
Error file_error(const Error& error, Console& console) {
  console.set_exit_status(static_cast<int>(net::status_of_start(error)));
  return error;
}

void add_lines(std::string_view name, const std::vector<std::string>& lines, Json& json) {
  json.name(name).begin_array();
  for (const std::string& line : lines) json.text(line);
  json.end_array();
}

void add_restored_point(const tools::RestoreSummary& summary, Json& json) {
  json.name("cluster_id").text(summary.cluster_id).name("index").number(summary.point.index.value);
  json.name("time_ms").number(summary.point.clock_ms).name("committed").boolean(summary.point.certain);
}

}  // namespace

Result<Endpoint> answering_node(const Arguments& arguments) {
  Result<Endpoint> node = endpoint_of_node(arguments);
  Result<Client> client = node ? Client::open(*node) : node.error();
  if (const auto replies = client ? client->call_all({{"PING"}}) : client.error(); !replies) return replies.error();
  return node;
}

Status take_backup(const Arguments& arguments, Console& console) {
  const std::string path = arguments.text("FILE");
  if (path == "-" || path == "/dev/stdout") console.free_standard_output();
  const Result<Endpoint> node = answering_node(arguments);
  if (!node) return node.error();
  const tools::BackupOptions options{node->address,
                                     path,
                                     arguments.number("--rate", tools::BackupOptions().rate_mb),
                                     arguments.has("--allow-stale"),
                                     console.progress_bar("Backing up"),
                                     arguments.has("--single-shard"),
                                     arguments.has("--replace")};
  options.progress(0, 0);
  const Result<tools::BackupSummary> summary = tools::back_up(node->login, options);
  if (!summary) return summary.error();
  console.print(summary->text());
  Json& json = console.json();
  if (summary->shards.empty()) {
    json.name("index").number(summary->index);
  } else {
    json.name("shards").begin_array();
    for (const tools::BackupManifest::Shard& shard : summary->shards) {
      json.begin_object().name("shard").number(std::uint64_t{shard.number}).name("index").number(shard.index);
      json.name("bytes").number(shard.bytes).name("slots").text(shard.slots.text()).end_object();
    }
    json.end_array();
  }
  json.name("bytes").number(summary->bytes);
  return Done{};
}

Status export_data(const Arguments& arguments, Console& console) {
  const std::string path = arguments.text("FILE");
  if (path == "-" || path == "/dev/stdout") console.free_standard_output();
  if (const std::string server = arguments.text("--for", "valkey"); server != "valkey" && server != "redis-7.0") {
    return console.usage_error("--for must be valkey or redis-7.0");
  }
  const Result<Endpoint> node = answering_node(arguments);
  if (!node) return node.error();
  const tools::ExportOptions options{node->address,
                                     path,
                                     arguments.text("--for"),
                                     arguments.has("--allow-stale"),
                                     console.progress_bar("Exporting"),
                                     arguments.has("--single-shard")};
  options.progress(0, 0);
  const Result<tools::ExportSummary> summary = tools::export_rdb(node->login, options);
  if (!summary) return summary.error();
  console.print(summary->text());
  console.json().name("bytes").number(summary->bytes);
  if (summary->shards > 1) console.json().name("shards").number(summary->shards);
  return Done{};
}

Result<tools::SourceOptions> source_options(const Arguments& arguments, std::string_view paths, Console& console) {
  tools::SourceOptions options{arguments.list(paths)};
  for (const std::string name : {"--to-index", "--to-time", "--cluster"}) {
    const Status set = arguments.has(name) ? options.set(name, arguments.text(name)) : Done{};
    if (!set) return console.usage_error(set.error().message);
  }
  return options;
}

Status restore_backup(const Arguments& arguments, Console& console) {
  const Result<tools::SourceOptions> source = source_options(arguments, "SOURCE", console);
  if (!source) return source.error();
  if (arguments.has("--nodes")) return restore_cluster(arguments, *source, console);
  if (!arguments.has("--dir")) return console.usage_error("--nodes or --dir is required");
  tools::RestoreOptions options{*source, {}};
  for (const std::string name : {"--dir", "--node-id", "--shard"}) {
    const Status set = arguments.has(name) ? options.set(name, arguments.text(name)) : Done{};
    if (!set) return console.usage_error(set.error().message);
  }
  if (options.to.directory.empty()) return console.usage_error("--dir must not be empty");
  const Result<tools::OfflineRestore> result =
      tools::restore(*tools::with_read_progress(source->paths.front(), console.progress_bar("Restoring")), options);
  if (!result) return file_error({result.error().code, "Restore failed: " + result.error().message}, console);
  for (const std::string& warning : result->warnings) console.note("Warning: " + warning);
  for (const std::string& line : result->lines) console.print(line);
  Json& json = console.json();
  if (result->groups.size() == 1) add_restored_point(result->groups.front().summary, json);
  json.name("shards").begin_array();
  for (const auto& [shard, directory, summary] : result->groups) {
    if (shard == 0) continue;
    json.begin_object().name("shard").number(std::uint64_t{shard}).name("directory").text(directory);
    add_restored_point(summary, json);
    json.end_object();
  }
  json.end_array();
  add_lines("plan", result->lines, json);
  add_lines("warnings", result->warnings, json);
  return Done{};
}

Status verify_backup(const Arguments& arguments, Console& console) {
  const Result<tools::SourceOptions> options = source_options(arguments, "PATH", console);
  if (!options) return options.error();
  const std::string& path = options->paths.front();
  const std::unique_ptr<FileSystem> files = tools::with_read_progress(path, console.progress_bar("Verifying"));
  if (arguments.has("--restore") && files->exists(path + "/wal")) {
    return console.usage_error("--restore needs a backup or an archive, but this is a node's data directory");
  }
  std::unique_ptr<tools::RestoreSource> source;
  Result<tools::CheckReport> report = tools::check_paths(*files, *options, source);
  if (!report && report.error().code == ErrorCode::kCorrupt) report = tools::CheckReport{{}, {report.error().message}};
  if (!report) return file_error(report.error(), console);
  for (const std::string& line : tools::lines_of(*report)) console.print(line);
  add_lines("contents", report->lines, console.json());
  add_lines("damage", report->damage, console.json());
  if (!report->damage.empty()) {
    console.set_exit_status(static_cast<int>(net::ExitStatus::kDirectoryCorrupt));
    return Done{};
  }
  if (!arguments.has("--restore")) return Done{};
  return source != nullptr ? tools::run_drill(*source, console) : refusal("--restore needs a backup or an archive");
}

Status recover_cluster(const Arguments& arguments, Console& console) {
  if (!arguments.has("DIR")) return recover_running_group(arguments, console);
  const std::unique_ptr<FileSystem> files = posix_file_system();
  tools::Survivors survivors{arguments.list("DIR")};
  if (const Status compared = survivors.compare(*files, [&](std::string_view line) { console.print(line); });
      !compared) {
    return file_error(compared.error(), console);
  }
  Json& json = console.json();
  json.name("directories").begin_array();
  for (std::size_t i = 0; i < survivors.paths.size(); ++i) {
    const replica::DirectoryReport& report = survivors.reports[i];
    json.begin_object().name("path").text(survivors.paths[i]);
    json.name("last_term").number(report.last_term.value).name("last_index").number(report.last_index.value);
    add_lines("damage", report.damage, json);
    json.end_object();
  }
  const std::string& best = survivors.paths[survivors.best];
  json.end_array().name("most_recent").text(best);
  if (arguments.has("--dry-run")) {
    console.print(fmt::format("{} has the most recent log. Nothing was changed.", best));
    return Done{};
  }
  if (survivors.best != 0)
    return refusal(fmt::format("Nothing was changed. {} has a more recent log: name it first", best));
  const Status confirmed = console.confirm(fmt::format(
      "This makes {} a new single-node cluster. Acknowledged writes that only the lost nodes had are lost, and writes "
      "that were never acknowledged may appear.",
      best));
  if (!confirmed) return confirmed;
  const Result<std::string> recovered =
      survivors.recover(*files, arguments.has("--detached") ? replica::Takeover::kNone : replica::Takeover::kOfShard);
  if (!recovered) return file_error(recovered.error(), console);
  console.print(*recovered);
  console.note(fmt::format("Start this node, and the others with empty data directories. A shard {}",
                           arguments.has("--detached") ? "stays detached" : "then reattaches itself"));
  return Done{};
}

}  // namespace redraft::admin
