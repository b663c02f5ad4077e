#include "server/tools/server_usage.h"

#include <fmt/core.h>

#include <algorithm>
#include <string_view>
#include <vector>

#include "server/replica/settings/settings_table.h"

namespace redraft::tools {
namespace {

using replica::Directive;

constexpr std::string_view kServerUsage =
    "Usage: redraft-server [redraft.conf] [--name value ...]\n"
    "       redraft-server -                (read the configuration from standard input)\n"
    "       redraft-server -v | --version\n"
    "       redraft-server -h | --help\n"
    "\n"
    "Directives are written as in redis.conf. A single node:\n"
    "       redraft-server --port 6379 --dir /var/lib/redraft\n"
    "One of three nodes, each with its own id, port and directory, and the same member list:\n"
    "       redraft-server --port 7001 --dir node-1 --node-id 1 \\\n"
    "         --initial-cluster 1=127.0.0.1:7001@17001,2=127.0.0.1:7002@17002,3=127.0.0.1:7003@17003\n"
    "A node that joins a running cluster, through the address of any member:\n"
    "       redraft-server --port 7004 --dir node-4 --join 127.0.0.1:7001\n"
    "A proxy beside the application, which hides the failure of any node (proxy --help has its options):\n"
    "       redraft-server proxy --nodes 127.0.0.1:7001,127.0.0.1:7002 --port 6379\n"
    "\n"
    "redraft-admin operates a cluster. Some of its commands are also modes of this program:\n"
    "       redraft-server --import FILE... HOST:PORT   (load Redis data into a running cluster)\n"
    "       redraft-server --export HOST:PORT dump.rdb   (write a running node's data as an RDB file)\n"
    "       redraft-server --backup HOST:PORT FILE|DIR   (back up a running cluster; with shards, to a directory)\n"
    "       redraft-server --restore FILE|ARCHIVE|- --dir DIR   (create a new cluster's first node)\n"
    "       redraft-server --restore BACKUP --shard N --dir DIR   (restore one shard of a backup of several)\n"
    "       redraft-server --check DIR|FILE (verify a stopped node's directory, a backup or an archive)\n"
    "       redraft-server --dump-log DIR|ARCHIVE   (print the Raft log)\n"
    "       redraft-server --recover DIR... (after quorum is permanently lost)\n";

std::string directive_lines(bool with_effect) {
  std::vector<const Directive*> listed;
  for (const Directive& directive : replica::all_directives()) {
    if (directive.is(Directive::kEffect) == with_effect) listed.push_back(&directive);
  }
  std::ranges::sort(listed, {}, &Directive::name);
  std::string lines;
  for (const Directive* directive : listed) {
    const std::string alias = directive->alias.empty() ? "" : fmt::format(" (also --{})", directive->alias);
    lines += fmt::format("  --{} {}{}\n", directive->name, directive->text.empty() ? "\"\"" : directive->text, alias);
  }
  return lines;
}

}  // namespace

std::string server_usage() {
  return fmt::format(
      "{}\nDirectives and their defaults (docs/reference/configuration.md explains them):\n{}"
      "\nDirectives of redis.conf that are accepted and have no effect:\n{}",
      kServerUsage, directive_lines(true), directive_lines(false));
}

}  // namespace redraft::tools
