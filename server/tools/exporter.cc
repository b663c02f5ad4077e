#include "server/tools/exporter.h"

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

namespace redraft::net {
namespace {

// Verifies the checksum at the end of an RDB file, which covers all preceding bytes.
class Checked {
 public:
  void add(std::string_view bytes) {
    last_ += bytes;
    if (last_.size() <= 8) return;
    const std::size_t known = last_.size() - 8;
    crc_ = rdb::crc64(crc_, std::string_view(last_).substr(0, known));
    last_.erase(0, known);
  }
  [[nodiscard]] bool right() const { return last_.size() == 8 && load_little<std::uint64_t>(last_.data()) == crc_; }

 private:
  std::string last_;
  std::uint64_t crc_ = 0;
};

// The node sends empty status replies as keepalives while it takes its snapshot.
Status receive_dump(BlockingClient& client, std::string_view reader, bool allow_stale, OutputFile& target) {
  std::vector<std::string_view> wishes{"REPLCONF", "capa", "pieces", "rdb-only", "1"};
  if (!reader.empty()) wishes.insert(wishes.end(), {"rdb-for", reader});
  if (allow_stale) wishes.insert(wishes.end(), {"capa", "stale"});
  if (Status sent = client.send(resp::encode_request(wishes) + resp::encode_request({"SYNC"})); !sent) return sent;
  Checked checked;
  for (;;) {
    const Result<resp::Reply> reply = client.receive();
    if (!reply) return reply.error();
    if (reply->type == resp::Reply::Type::kError) return sync_error(reply->text);
    if (reply->type != resp::Reply::Type::kBulk) continue;
    if (reply->text.empty()) break;
    checked.add(reply->text);
    if (Status written = target.write(reply->text); !written) return written;
  }
  return checked.right() ? Status(Done{}) : Error{ErrorCode::kCorrupt, "the checksum at the end is wrong"};
}

Status export_to(const ToolOptions& options, const ServerAddress& server, std::string_view reader, bool allow_stale,
                 OutputFile& target) {
  BlockingClient client(options.tls.get());
  if (Status in = options.log_in(client, server); !in) return in;
  if (Status opened = target.open(); !opened) return opened;
  if (Status received = receive_dump(client, reader, allow_stale, target); !received) return received;
  return target.finish();
}

}  // namespace

std::optional<int> run_export_tool(std::span<const std::string> arguments) {
  if (arguments.empty() || arguments[0] != "--export") return std::nullopt;
  const auto fail = [](const std::string& why) {
    std::fprintf(stderr, "%s\n", why.c_str());
    return 1;
  };
  const Result<ServerAddress> server = ServerAddress::parse(arguments.size() < 3 ? "" : arguments[1]);
  if (!server) {
    return fail(
        "Usage: redraft-server --export HOST:PORT FILE|- [--for valkey|redis-7.0] [--user NAME] [--pass PASSWORD]\n"
        "       [--allow-stale] [--tls [--cacert FILE] [--cacertdir DIR] [--cert FILE --key FILE]]");
  }
  std::string reader;
  bool allow_stale = false;
  const Result<ToolOptions> options =
      ToolOptions::read(arguments.subspan(3), {{"--for", &reader}}, {{"--allow-stale", &allow_stale}});
  if (!options) return fail(options.error().message);
  OutputFile target(arguments[2]);
  if (const Status done = export_to(*options, *server, reader, allow_stale, target); !done)
    return fail(done.error().message);
  std::fprintf(stderr, "%llu bytes, checked\n", static_cast<unsigned long long>(target.size()));
  return 0;
}

}  // namespace redraft::net
