#include "server/tools/transfer/exporter.h"

#include <fmt/core.h>
#include <algorithm>
#include <cstdint>
#include <cstdio>
#include <iterator>
#include <utility>
#include <vector>

#include "resp/request.h"
#include "server/tools/backup/shard_snapshots.h"
#include "server/tools/backup/sync_reply.h"
#include "server/tools/output_file.h"
#include "server/tools/tool_options.h"
#include "server/tools/transfer/module_notes.h"
#include "server/tools/transfer/rdb_joiner.h"

namespace redraft::tools {
namespace {

client::Request format_options(const ExportOptions& options) {
  client::Request words{"rdb-only", "1"};
  if (!options.format_for.empty()) words.insert(words.end(), {"rdb-for", options.format_for});
  return words;
}

// Returns the pieces of a node's RDB file, and verifies the checksum before it reports the end.
RdbPieces verified_pieces(client::Client& client, const Progress& progress) {
  return [&client, progress, checksum = RdbChecksum()]() mutable -> Result<std::string> {
    Result<std::string> piece = receive_piece(client, progress);
    if (!piece) return piece;
    checksum.add(*piece);
    if (!piece->empty() || checksum.matches()) return piece;
    return Error{ErrorCode::kCorrupt, "the RDB file from the server is corrupt: its checksum is wrong"};
  };
}

// Fails with kSeveralShards if the node cannot serve the export alone.
Status export_node(client::Client& client, const ExportOptions& options, OutputFile& target, ModuleNotes& notes) {
  client::Request words{"REPLCONF", "capa", "pieces", "capa", "progress"};
  std::ranges::copy(format_options(options), std::back_inserter(words));
  if (options.allow_stale) words.insert(words.end(), {"capa", "stale"});
  if (!options.single_shard) words.insert(words.end(), {"capa", "all-shards"});
  if (const Result<resp::Reply> reply = client.call(words); !reply) return client::refusal_of("SYNC", reply.error());
  if (Status sent = client.send(resp::encode_request({"SYNC"})); !sent) return sent;
  for (const RdbPieces next = notes.watch(verified_pieces(client, options.progress));;) {
    const Result<std::string> piece = next();
    if (!piece) return piece.error();
    if (piece->empty()) return Done{};
    if (Status written = target.write(*piece); !written) return written;
  }
}

Status export_shards(const client::Login& login, const ExportOptions& options, OutputFile& target, ModuleNotes& notes,
                     std::uint64_t& shards) {
  if (options.allow_stale) return stale_needs_single_shard();
  Result<std::vector<ShardStream>> streams = begin_shard_snapshots(login, options.server, format_options(options));
  if (!streams) return streams.error();
  shards = streams->size();
  std::vector<RdbPieces> files;
  for (ShardStream& stream : *streams) {
    // The first pieces of all files are read before the rest of the first file, and do not count as progress.
    const Progress whole = part_of(options.progress, files.size(), shards);
    const Progress progress = [whole, first = true](std::uint64_t done, std::uint64_t total) mutable {
      if (!std::exchange(first, false) && whole) whole(done, total);
    };
    files.emplace_back(
        [shard = stream.shard, next = notes.watch(verified_pieces(stream.client, progress))]() -> Result<std::string> {
          Result<std::string> piece = next();
          return piece ? std::move(piece) : error_of_shard(shard, piece.error());
        });
  }
  return join_rdb_files(files, target);
}

}  // namespace

std::string ExportSummary::text() const {
  std::string lines = shards == 1
                          ? fmt::format("Export complete: {} bytes, checksum verified", bytes)
                          : fmt::format("Export complete: {} shards, {} bytes, checksums verified", shards, bytes);
  for (const std::string& note : notes) lines.append("\n").append(note);
  return lines;
}

Result<ExportSummary> export_rdb(const client::Login& login, const ExportOptions& options) {
  Result<client::Client> client = client::Client::open({options.server, login, client::kTransferTimeout});
  OutputFile target(options.path);
  ModuleNotes notes;
  std::uint64_t shards = 1;
  Status done = client ? target.open() : client.error();
  if (done) done = export_node(*client, options, target, notes);
  if (client::failed_with(done, ErrorCode::kSeveralShards)) done = export_shards(login, options, target, notes, shards);
  if (done) done = target.finish();
  const Result<std::vector<std::string>> sentences = done ? notes.finish(options.path) : done.error();
  if (!sentences) return Error{sentences.error().code, "Export failed: " + sentences.error().message};
  return ExportSummary{target.size(), shards, *sentences};
}

std::optional<int> run_export_tool(std::span<const std::string> arguments) {
  if (arguments.empty() || arguments[0] != "--export") return std::nullopt;
  const auto fail = [](const std::string& message) {
    std::fprintf(stderr, "%s\n", message.c_str());
    return 1;
  };
  const Result<client::ServerAddress> server = client::ServerAddress::parse(arguments.size() < 3 ? "" : arguments[1]);
  if (!server) {
    return fail(
        "Usage: redraft-server --export HOST:PORT FILE|- [--for valkey|redis-7.0] [--user NAME] [--pass PASSWORD]\n"
        "       [--allow-stale] [--single-shard] [--tls [--cacert FILE] [--cacertdir DIR] [--cert FILE --key FILE]]");
  }
  std::string format_for;
  bool allow_stale = false;
  bool single_shard = false;
  const Result<client::Login> options =
      parse_tool_options(arguments.subspan(3), {{"--for", &format_for}},
                         {{"--allow-stale", &allow_stale}, {"--single-shard", &single_shard}});
  if (!options) return fail(options.error().message);
  const Result<ExportSummary> summary =
      export_rdb(*options, {*server, arguments[2], format_for, allow_stale, {}, single_shard});
  if (!summary) return fail(summary.error().message);
  std::fprintf(stderr, "%s\n", summary->text().c_str());
  return 0;
}

}  // namespace redraft::tools
