#pragma once

#include <fmt/core.h>
#include <string>
#include <utility>

#include "base/result.h"
#include "server/client/client.h"
#include "server/tools/progress.h"

// Reads a node's reply to SYNC for --backup and --export.

namespace redraft::tools {

// Returns the next piece of the file, or an empty string at its end. The node sends empty status replies as keepalives
// while it takes its snapshot. The error is kSeveralShards if the node learned of other shards while it caught up.
[[nodiscard]] inline Result<std::string> receive_piece(client::Client& client, const Progress& progress) {
  for (;;) {
    Result<resp::Reply> reply = client.receive();
    if (!reply && !client.connected()) return reply.error();
    if (!reply) {
      const char* const advice =
          reply.error().message.starts_with("NOMASTERLINK")
              ? "\nUse another node, or add --allow-stale to accept data that may lack recent writes."
              : "";
      return Error{reply.error().code, fmt::format("the server refused SYNC: {}{}", reply.error().message, advice)};
    }
    if (reply->type == resp::Reply::Type::kInteger && progress) progress(reply->integer, 100);
    if (reply->type == resp::Reply::Type::kBulk) return std::move(reply->text);
  }
}

}  // namespace redraft::tools
