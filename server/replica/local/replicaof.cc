#include <string>
#include <utility>
#include <vector>

#include "resp/number.h"
#include "server/commands/feature_level.h"
#include "server/commands/letter_case.h"
#include "server/commands/table/server.h"
#include "server/replica/local/handlers.h"
#include "server/replica/local/shard_commands.h"
#include "server/store/store.h"

namespace redraft::replica::local {

// REPLICAOF (redis.io/commands/replicaof) applies to the whole cluster: the source is a replicated setting in the log.
void replicaof(LocalContext& context) {
  const std::string_view host = context.arguments[1];
  const std::string_view port = context.arguments[2];
  std::string source;
  if (!commands::equals_ignoring_case(host, "no") || !commands::equals_ignoring_case(port, "one")) {
    const std::optional<std::int64_t> number = resp::parse_int64(port);
    if (!number || *number < 0 || *number > 65535) return context.reply.error("ERR Invalid master port");
    source = std::string(host) + " " + std::to_string(*number);
  }
  if (context.in_transaction) return context.reply.error("ERR Command not allowed inside a transaction");
  const std::string present = context.actions.cluster_setting(store::Store::kSource).value_or("");
  if (source == present) {
    return source.empty() ? context.reply.ok() : context.reply.simple("OK Already connected to specified master");
  }
  if (has_several_shards(context.actions)) {
    return context.reply.error("ERR REPLICAOF is not supported with several shards: replicate first, then add shards");
  }
  const std::vector<std::pair<std::string, std::string>> change{{std::string(store::Store::kSource), source}};
  context.actions.set_cluster_settings(context.session, change);
}

}  // namespace redraft::replica::local
