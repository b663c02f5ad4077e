#pragma once

#include <fmt/core.h>
#include <string>
#include <utility>

#include "base/result.h"
#include "server/client/blocking_client.h"
#include "server/replica/cluster_errors.h"
#include "server/tools/progress.h"

// Reads a node's reply to SYNC for --backup and --export.

namespace redraft::tools {

// Turns the node's error reply into the tool's message.
[[nodiscard]] inline Error sync_error(const std::string& reply) {
  const char* const advice =
      reply.starts_with("NOMASTERLINK")
          ? "\nUse another node, or add --allow-stale to accept data that may lack recent writes."
          : "";
  return {ErrorCode::kInvalid, fmt::format("the server refused SYNC: {}{}", reply, advice)};
}

// Returns true if the node has refused SYNC because it learned of other shards only while it caught up.
[[nodiscard]] inline bool needs_all_shards(const Error& error) {
  return error.message.ends_with(replica::kSeveralShards);
}

// Returns the next piece of the file, or an empty string at its end. The node sends empty status replies as keepalives
// while it takes its snapshot.
[[nodiscard]] inline Result<std::string> receive_piece(client::BlockingClient& client, const Progress& progress) {
  for (;;) {
    Result<resp::Reply> reply = client.receive();
    if (!reply) return reply.error();
    if (reply->type == resp::Reply::Type::kError) return sync_error(reply->text);
    if (reply->type == resp::Reply::Type::kInteger && progress) progress(reply->integer, 100);
    if (reply->type == resp::Reply::Type::kBulk) return std::move(reply->text);
  }
}

}  // namespace redraft::tools
