#include "server/tools/exporter.h"

#include <fmt/core.h>
#include <cstdint>
#include <cstdio>
#include <string_view>
#include <vector>

#include "base/little_endian.h"
#include "resp/request.h"
#include "server/commands/rdb/crc64.h"
#include "server/tools/output_file.h"
#include "server/tools/sync_error.h"
#include "server/tools/tool_options.h"

namespace redraft::tools {
namespace {

// Verifies the checksum at the end of an RDB file, which covers all preceding bytes.
class RdbChecksum {
 public:
  void add(std::string_view bytes) {
    tail_ += bytes;
    if (tail_.size() <= 8) return;
    const std::size_t known = tail_.size() - 8;
    crc_ = rdb::crc64(crc_, std::string_view(tail_).substr(0, known));
    tail_.erase(0, known);
  }
  [[nodiscard]] bool matches() const { return tail_.size() == 8 && load_little<std::uint64_t>(tail_.data()) == crc_; }

 private:
  std::string tail_;
  std::uint64_t crc_ = 0;
};

// The node sends empty status replies as keepalives while it takes its snapshot.
Status receive_rdb(redis_link::BlockingClient& client, const ExportOptions& options, OutputFile& target) {
  std::vector<std::string_view> replconf{"REPLCONF", "capa", "pieces", "capa", "progress", "rdb-only", "1"};
  if (!options.format_for.empty()) replconf.insert(replconf.end(), {"rdb-for", options.format_for});
  if (options.allow_stale) replconf.insert(replconf.end(), {"capa", "stale"});
  if (Status sent = client.send(resp::encode_request(replconf) + resp::encode_request({"SYNC"})); !sent) return sent;
  RdbChecksum checksum;
  for (;;) {
    const Result<resp::Reply> reply = client.receive();
    if (!reply) return reply.error();
    if (reply->type == resp::Reply::Type::kError) return sync_error(reply->text);
    if (reply->type == resp::Reply::Type::kInteger && options.progress) options.progress(reply->integer, 100);
    if (reply->type != resp::Reply::Type::kBulk) continue;
    if (reply->text.empty()) break;
    checksum.add(reply->text);
    if (Status written = target.write(reply->text); !written) return written;
  }
  if (checksum.matches()) return Done{};
  return Error{ErrorCode::kCorrupt, "the RDB file from the server is corrupt: its checksum is wrong"};
}

}  // namespace

std::string ExportSummary::text() const {
  const std::string text = fmt::format("Export complete: {} bytes, checksum verified", bytes);
  return shards == 1 ? text : fmt::format("{}. The file has the keys of only 1 of the {} shards", text, shards);
}

Result<ExportSummary> export_rdb(const ToolOptions& login, const ExportOptions& options) {
  redis_link::BlockingClient client(login.tls.get());
  OutputFile target(options.path);
  Status done = login.log_in(client, options.server);
  const std::uint64_t shards = done ? count_shards(client) : 1;
  if (done) done = target.open();
  if (done) done = receive_rdb(client, options, target);
  if (done) done = target.finish();
  if (!done) return Error{done.error().code, "Export failed: " + done.error().message};
  return ExportSummary{target.size(), shards};
}

std::optional<int> run_export_tool(std::span<const std::string> arguments) {
  if (arguments.empty() || arguments[0] != "--export") return std::nullopt;
  const auto fail = [](const std::string& message) {
    std::fprintf(stderr, "%s\n", message.c_str());
    return 1;
  };
  const Result<redis_link::ServerAddress> server =
      redis_link::ServerAddress::parse(arguments.size() < 3 ? "" : arguments[1]);
  if (!server) {
    return fail(
        "Usage: redraft-server --export HOST:PORT FILE|- [--for valkey|redis-7.0] [--user NAME] [--pass PASSWORD]\n"
        "       [--allow-stale] [--tls [--cacert FILE] [--cacertdir DIR] [--cert FILE --key FILE]]");
  }
  std::string format_for;
  bool allow_stale = false;
  const Result<ToolOptions> options =
      ToolOptions::parse(arguments.subspan(3), {{"--for", &format_for}}, {{"--allow-stale", &allow_stale}});
  if (!options) return fail(options.error().message);
  const Result<ExportSummary> summary = export_rdb(*options, {*server, arguments[2], format_for, allow_stale});
  if (!summary) return fail(summary.error().message);
  std::fprintf(stderr, "%s\n", summary->text().c_str());
  return 0;
}

}  // namespace redraft::tools
