#include "server/tools/backup/backup_tool.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <unistd.h>
#include <algorithm>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <filesystem>
#include <thread>
#include <vector>

#include "base/check.h"
#include "base/format_utc.h"
#include "base/hex.h"
#include "resp/number.h"
#include "resp/request.h"
#include "server/net/entropy.h"
#include "server/tools/backup/backup_directory.h"
#include "server/tools/backup/shard_snapshots.h"
#include "server/tools/backup/sync_reply.h"
#include "server/tools/output_file.h"
#include "server/tools/restore/backup_source.h"
#include "server/tools/restore/backup_stream.h"
#include "server/tools/tool_options.h"
#include "snapshot/stream_check.h"

namespace redraft::tools {
namespace {

using std::chrono::steady_clock;

// Limits the transfer rate by sleeping.
class RateLimiter {
 public:
  explicit RateLimiter(std::uint64_t bytes_per_second) : bytes_per_second_(bytes_per_second) {}
  void wait_for_total(std::uint64_t bytes) {
    if (bytes_per_second_ == 0) return;
    const std::chrono::duration<double> due(static_cast<double>(bytes) / static_cast<double>(bytes_per_second_));
    std::this_thread::sleep_until(begin_ + std::chrono::duration_cast<steady_clock::duration>(due));
  }

 private:
  std::uint64_t bytes_per_second_;
  steady_clock::time_point begin_ = steady_clock::now();
};

// Sets the options of the transfer. Fails with kSeveralShards if the node cannot serve the backup alone.
Status configure_backup(client::Client& client, const BackupOptions& options) {
  client::Request words{"REPLCONF", "capa", "pieces", "capa", "progress"};
  if (options.single_shard) words.insert(words.end(), {"capa", "single-shard"});
  words.insert(words.end(), {"snapshot-only", "1"});
  if (options.allow_stale) words.insert(words.end(), {"capa", "stale"});
  const Result<resp::Reply> reply = client.call(words);
  return reply ? Status(Done{}) : client::refusal_of("the backup request (REPLCONF)", reply.error());
}

Result<snapshot::FileKey> receive_snapshot(client::Client& client, std::uint64_t rate_mb, OutputFile& output,
                                           const Progress& progress) {
  RateLimiter limiter(rate_mb << 20);
  const std::uint64_t begin = output.size();
  snapshot::StreamCheck check;
  for (;;) {
    const Result<std::string> piece = receive_piece(client, progress);
    if (!piece) return piece.error();
    if (piece->empty()) break;
    if (Status verified = check.add(*piece); !verified) return verified.error();
    if (Status written = output.write(*piece); !written) return written.error();
    limiter.wait_for_total(output.size() - begin);
  }
  if (Status whole = check.finish(); !whole) return whole.error();
  ensure(output.size() - begin == check.key().size, "the backup has exactly the bytes that were verified");
  return check.key();
}

// Gives the old backup a second name, which the new one does not replace. Hard links need no space.
Status keep_old_backup(FileSystem& files, const std::string& path, const std::string& kept) {
  namespace fs = std::filesystem;
  std::error_code error;
  const fs::path old = fs::canonical(path, error);
  const std::string unfinished = kept + ".tmp";
  std::vector<std::pair<fs::path, fs::path>> copies{{old, unfinished}};
  if (!error) fs::remove_all(unfinished, error);
  if (!error && fs::is_directory(old, error) && fs::create_directory(unfinished, error)) {
    copies.clear();
    for (const fs::directory_entry& entry : fs::directory_iterator(old, error)) {
      const std::string name = entry.path().filename();
      if (shard_in_file_name(name) || entry.path() == BackupManifest::path(old)) {
        copies.emplace_back(entry.path(), fs::path(unfinished) / name);
      }
    }
  }
  for (const auto& [from, to] : copies) {
    if (error) break;
    fs::create_hard_link(from, to, error);
    if (error) fs::copy_file(from, to, error);
  }
  if (error) {
    return Error{ErrorCode::kIo,
                 fmt::format("cannot keep the backup of another cluster as {}: {}. Choose another name, "
                             "or add --replace",
                             kept, error.message())};
  }
  const UniqueFd volume(open(unfinished.c_str(), O_RDONLY | O_CLOEXEC));
  if (!volume.valid() || syncfs(volume.get()) != 0) return Error{ErrorCode::kIo, "cannot sync " + unfinished};
  Status done = files.rename(unfinished, kept);
  return done ? files.sync_directory(fs::absolute(kept, error).parent_path()) : done;
}

// The new files tell the cluster, because the user of a backup need not have the right to run INFO.
Status protect_other_backup(const BackupOptions& options, const std::vector<std::string>& new_files) {
  const std::unique_ptr<FileSystem> files = posix_file_system();
  const auto old_groups = options.replace ? std::vector<BackedUpGroup>() : groups_in_backup(*files, options.path);
  if (old_groups.empty()) return Done{};
  bool has_keys = false;
  for (const std::string& file : new_files) {
    for (const BackedUpGroup& group : groups_in_backup(*files, file)) {
      const auto is_continued = [&group](const BackedUpGroup& old) { return group.continues(old); };
      if (std::ranges::any_of(old_groups, is_continued)) return Done{};
      has_keys = has_keys || group.has_keys;
    }
  }
  const BackedUpGroup& old = old_groups.front();
  const std::string id = old.cluster != 0 ? hex_number(old.cluster) : old.group;
  if (!has_keys) {
    return Error{
        ErrorCode::kInvalid,
        fmt::format("{} has the backup of another cluster ({}, {}), and was not changed, because this cluster "
                    "is empty. If it has lost its data, restore that backup. Otherwise choose another name, or "
                    "add --replace",
                    options.path, id, format_utc(old.time_ms))};
  }
  const std::string stem =
      fmt::format("{}.cluster-{}", options.path.substr(0, options.path.find_last_not_of('/') + 1), id.substr(0, 8));
  std::string kept = stem;
  for (int number = 2; files->exists(kept); ++number) kept = fmt::format("{}-{}", stem, number);
  const Status done = keep_old_backup(*files, options.path, kept);
  if (done) fmt::print(stderr, "Warning: {} had the backup of another cluster, which is now {}\n", options.path, kept);
  return done;
}

Status finish_backup_file(OutputFile& output, const BackupOptions& options) {
  const Status allowed = output.temporary().empty() ? Done{} : protect_other_backup(options, {output.temporary()});
  return allowed ? output.finish() : allowed;
}

// Appends the shards' snapshots to `stream`, or writes each to its own file in `directory`. One of the two is null.
Result<BackupManifest> receive_shards(const client::Login& login, const BackupOptions& options, OutputFile* stream,
                                      BackupDirectory* directory) {
  Result<std::vector<ShardStream>> shards =
      begin_shard_snapshots(login, options.server, {"capa", "single-shard", "snapshot-only", "1"});
  if (!shards) return shards.error();
  if (Status begun = stream != nullptr ? stream->write(kBackupStreamHeading) : Done{}; !begun) return begun.error();
  BackupManifest manifest{.id = net::random_seed() | 1};
  for (ShardStream& shard : *shards) {
    const Progress progress = part_of(options.progress, manifest.shards.size(), shards->size());
    std::optional<OutputFile> file;
    if (Status opened = stream != nullptr ? Done{} : file.emplace(directory->new_shard_path(shard.shard)).open();
        !opened) {
      return opened.error();
    }
    const Result<snapshot::FileKey> key =
        receive_snapshot(shard.client, options.rate_mb, file ? *file : *stream, progress);
    if (!key) return error_of_shard(shard.shard, key.error());
    if (Status finished = file ? file->finish() : Done{}; !finished) return finished.error();
    shard.client.close();
    manifest.shards.push_back({shard.shard, key->index, key->size, to_hex(key->digest), shard.slots});
  }
  return manifest;
}

Result<BackupSummary> write_shards(BackupDirectory& directory, const client::Login& login,
                                   const BackupOptions& options) {
  Result<BackupManifest> manifest = receive_shards(login, options, nullptr, &directory);
  if (!manifest) return manifest.error();
  std::uint64_t bytes = 0;
  std::vector<std::string> new_files;
  for (const BackupManifest::Shard& shard : manifest->shards) {
    bytes += shard.bytes;
    new_files.push_back(directory.new_shard_path(shard.number));
  }
  Status done = protect_other_backup(options, new_files);
  if (done) done = directory.commit(*manifest);
  if (!done) return done.error();
  return BackupSummary{0, bytes, std::move(manifest->shards)};
}

Result<BackupSummary> write_stream_of_shards(const client::Login& login, const BackupOptions& options) {
  OutputFile output(options.path);
  if (Status opened = output.open(); !opened) return opened.error();
  Result<BackupManifest> manifest = receive_shards(login, options, &output, nullptr);
  Status done = manifest ? output.write(backup_stream_end(*manifest)) : manifest.error();
  if (done) done = finish_backup_file(output, options);
  if (!done) return done.error();
  return BackupSummary{0, output.size(), std::move(manifest->shards)};
}

// The end of a date such as 2026.12.31 is no extension.
bool has_file_extension(const std::filesystem::path& path) {
  const std::string extension = path.extension().string();
  return extension.size() > 1 && (extension[1] < '0' || extension[1] > '9');
}

// Release 0.3.0 makes a directory of any new name, and scripts may rely on that. A name with an extension means a file.
Result<BackupSummary> back_up_shards(const client::Login& login, const BackupOptions& options) {
  if (options.allow_stale) return stale_needs_single_shard();
  const std::unique_ptr<FileSystem> files = posix_file_system();
  const bool existed = files->exists(options.path);
  std::error_code unknown;
  const bool is_file =
      existed ? !std::filesystem::is_directory(options.path, unknown) : has_file_extension(options.path);
  if (options.path == "-" || is_file) return write_stream_of_shards(login, options);
  if (Status made = files->make_directories(options.path); !made) return made.error();
  BackupDirectory directory(*files, options.path);
  if (Status opened = directory.open(); !opened) return opened.error();
  Result<BackupSummary> summary = write_shards(directory, login, options);
  if (summary) return summary;
  if (const Status cleaned = directory.clean_up(); !cleaned) {
    return Error{summary.error().code,
                 fmt::format("{}; cannot clean up: {}", summary.error().message, cleaned.error().message)};
  }
  if (!existed) rmdir(options.path.c_str());
  return summary;
}

Result<BackupSummary> back_up_node(client::Client& client, const BackupOptions& options) {
  OutputFile output(options.path);
  Status done = output.open();
  if (done) done = client.send(resp::encode_request({"SYNC"}));
  const Result<snapshot::FileKey> key =
      done ? receive_snapshot(client, options.rate_mb, output, options.progress) : done.error();
  if (done = key ? finish_backup_file(output, options) : key.error(); !done) return done.error();
  return BackupSummary{key->index, key->size};
}

Result<BackupSummary> write_backup(const client::Login& login, const BackupOptions& options) {
  Result<client::Client> client = client::Client::open({options.server, login, client::kTransferTimeout});
  const Status configured = client ? configure_backup(*client, options) : client.error();
  Result<BackupSummary> summary = configured ? back_up_node(*client, options) : configured.error();
  return client::failed_with(summary, ErrorCode::kSeveralShards) ? back_up_shards(login, options) : summary;
}

int fail(const std::string& message) {
  std::fprintf(stderr, "%s\n", message.c_str());
  return 1;
}

}  // namespace

std::string BackupSummary::text() const {
  if (shards.empty()) return fmt::format("Backup complete: Raft index {}, {} bytes, checksums verified", index, bytes);
  std::string lines;
  for (const BackupManifest::Shard& shard : shards) lines += shard.summary() + "\n";
  return lines + fmt::format("Backup complete: {} shards, {} bytes, checksums verified", shards.size(), bytes);
}

Result<BackupSummary> back_up(const client::Login& login, const BackupOptions& options) {
  Result<BackupSummary> summary = write_backup(login, options);
  if (!summary) return Error{summary.error().code, "Backup failed: " + summary.error().message};
  return summary;
}

std::optional<int> run_backup_tool(std::span<const std::string> arguments) {
  if (arguments.empty() || arguments[0] != "--backup") return std::nullopt;
  const Result<client::ServerAddress> server = client::ServerAddress::parse(arguments.size() < 3 ? "" : arguments[1]);
  if (!server) {
    return fail(
        "Usage: redraft-server --backup HOST:PORT FILE|DIR|- [--rate MEGABYTES-A-SECOND] [--user NAME] [--pass "
        "PASSWORD]\n"
        "       [--allow-stale] [--single-shard] [--replace]\n"
        "       [--tls [--cacert FILE] [--cacertdir DIR] [--cert FILE --key FILE]]");
  }
  std::string megabytes = std::to_string(BackupOptions().rate_mb);
  bool allow_stale = false;
  bool single_shard = false;
  bool replace = false;
  const Result<client::Login> options =
      parse_tool_options(arguments.subspan(3), {{"--rate", &megabytes}},
                         {{"--allow-stale", &allow_stale}, {"--single-shard", &single_shard}, {"--replace", &replace}});
  if (!options) return fail(options.error().message);
  const std::optional<std::uint64_t> rate = resp::parse_uint64(megabytes);
  if (!rate || *rate >> 40 != 0) {
    return fail(fmt::format("invalid --rate '{}': expected megabytes per second, or 0 for no limit", megabytes));
  }
  const Result<BackupSummary> summary =
      back_up(*options, {*server, arguments[2], *rate, allow_stale, {}, single_shard, replace});
  if (!summary) return fail(summary.error().message);
  std::fprintf(stderr, "%s\n", summary->text().c_str());
  return 0;
}

}  // namespace redraft::tools
