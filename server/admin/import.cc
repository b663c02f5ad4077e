// redraft-admin import

#include <fmt/core.h>

#include "server/admin/backups.h"
#include "server/admin/endpoint.h"
#include "server/admin/handlers.h"
#include "server/admin/restore_cluster.h"
#include "server/http/units.h"
#include "server/net/disk_threads.h"
#include "server/replica/settings/settings_file.h"
#include "server/tools/restore/archived_node.h"
#include "server/tools/restore/backup_source.h"
#include "server/tools/restore/drill.h"
#include "server/tools/restore/lazy_source.h"
#include "server/tools/transfer/importer.h"

namespace redraft::admin {
namespace {

using tools::Importer;

constexpr std::uint64_t kKeysShown = 20;

// Returns true for a backup or archives, and false for the files of Redis.
bool is_own_data(const tools::SourceOptions& source) {
  const std::string& path = source.paths.front();
  if (source.target.index || source.target.time_ms || !source.cluster.empty() || path == "-") return true;
  if (tools::is_streamed(path)) return false;
  const std::unique_ptr<FileSystem> files = posix_file_system();
  if (!tools::is_archive_directory(*files, path)) return !tools::groups_in_backup(*files, path).empty();
  const Result<std::vector<std::string>> folders = tools::find_archive_folders(*files, source.paths);
  return folders && !folders->empty();
}

// A user who may not run INFO is asked too, and so is one whose node knows the keys of only one shard.
Status confirm_import(const Endpoint& node, Console& console) {
  Result<Client> client = Client::open(node);
  if (!client) return client.error();
  if (const Result<http::Info> cluster = client->info("cluster"); cluster && cluster->number("cluster_shards") > 1) {
    return console.confirm("The import replaces keys and function libraries of the same name, on all shards.");
  }
  if (const Result<http::Info> keyspace = client->info("keyspace"); keyspace && keyspace->empty()) return Done{};
  return console.confirm("The cluster is not empty. The import replaces keys and function libraries of the same name.");
}

std::string keys_text(std::uint64_t keys) {
  return http::count_text(static_cast<double>(keys), "key", "keys");
}

// Finds out which of the keys exist in the cluster. A dry run lists the first ones.
Result<Importer::Counts> survey_keys(Importer::Options options, bool lists, Console& console) {
  std::uint64_t seen = 0;
  options.action = Importer::Action::kSurvey;
  options.progress = console.progress_bar("Comparing");
  options.surveyed = [&](std::uint64_t db, const std::string& key, bool exists) {
    if (!lists || ++seen > kKeysShown) return;
    console.print(fmt::format("db{} {} {}", db, replica::quoted(key), exists ? "exists" : "is missing"));
  };
  Importer importer(std::move(options));
  if (const Status surveyed = importer.import(); !surveyed) return surveyed.error();
  const Importer::Counts& counts = importer.counts();
  if (counts.refused != 0) return refusal("Nothing was imported: the cluster does not tell which keys exist");
  if (seen > kKeysShown) console.print(fmt::format("and {} more", seen - kKeysShown));
  console.print(fmt::format("Found {}: {} missing in the cluster, {} existing",
                            keys_text(counts.keys + counts.existing), counts.keys, counts.existing));
  console.json().name("missing").number(counts.keys).name("existing").number(counts.existing);
  return counts;
}

Status run_import(Importer::Options options, Console& console) {
  Importer importer(std::move(options));
  Status imported = importer.import();
  const Importer::Counts counts = importer.counts();
  console.print(fmt::format("Imported {} keys and {} function libraries", counts.keys, counts.libraries));
  if (counts.index_commands != 0) console.print(fmt::format("Imported {} index definitions", counts.index_commands));
  if (counts.existing != 0) console.print(fmt::format("Kept {} that the cluster had", keys_text(counts.existing)));
  console.json().name("keys").number(counts.keys).name("libraries").number(counts.libraries);
  console.json().name("refused").number(counts.refused).name("skipped").number(counts.skipped);
  console.json().name("kept").number(counts.existing);
  if (!imported || counts.refused + counts.skipped == 0) return imported;
  return refusal(fmt::format("The import is incomplete: {} refused, {} skipped", counts.refused, counts.skipped));
}

Status import_selected(Importer::Options options, const Arguments& arguments, Console& console) {
  const Result<Importer::Counts> found = survey_keys(options, arguments.has("--dry-run"), console);
  if (!found) return found.error();
  if (found->keys + found->existing == 0) return refusal("Nothing was imported: the source has no matching key");
  if (arguments.has("--dry-run")) {
    console.print("Nothing was changed.");
    return Done{};
  }
  // Without a confirmation, not even a key that a client creates meanwhile is replaced.
  options.action = Importer::Action::kKeepExisting;
  options.bytes = found->bytes;
  options.existing = found->existing;
  options.keeps_functions = true;
  if (found->existing != 0 && !arguments.has("--skip-existing")) {
    Status confirmed = console.confirm(
        fmt::format("This replaces {} in the cluster. --skip-existing keeps them.", keys_text(found->existing)));
    if (!confirmed) return confirmed;
    options.action = Importer::Action::kReplace;
  }
  return run_import(std::move(options), console);
}

}  // namespace

Status import_data(const Arguments& arguments, Console& console) {
  const Result<tools::SourceOptions> source = source_options(arguments, "FILE", console);
  if (!source) return source.error();
  const bool is_own = is_own_data(*source);
  const auto scratch = is_own ? tools::ScratchDirectory::create() : std::unique_ptr<tools::ScratchDirectory>();
  const Result<Endpoint> node = scratch ? answering_node(arguments) : scratch.error();
  if (!node) return node.error();
  Importer::Options options{source->paths,
                            *node,
                            console.progress_bar("Importing"),
                            arguments.has("--partial"),
                            is_own,
                            arguments.list("--match")};
  if (is_own) {
    Result<tools::LazySource> lazy = tools::LazySource::open(*source, **scratch, console);
    const Result<tools::RestoreSource*> data = lazy ? lazy->read() : lazy.error();
    Result<std::vector<std::string>> files =
        data ? tools::convert_to_rdb(**data, (*scratch)->path(), console) : data.error();
    if (!files) return source_error(files.error(), console, "Nothing was imported");
    options.paths = std::move(*files);
  } else if (!arguments.has("--match") && !arguments.has("--dry-run") && !arguments.has("--skip-existing")) {
    const Status confirmed = confirm_import(*node, console);
    return confirmed ? run_import(std::move(options), console) : confirmed;
  }
  return import_selected(std::move(options), arguments, console);
}

}  // namespace redraft::admin
