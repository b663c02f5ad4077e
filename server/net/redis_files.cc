#include "server/net/redis_files.h"

#include <fmt/format.h>

#include <algorithm>
#include <vector>

#include "base/plain_text.h"

namespace redraft::net {

Result<std::string> explain_redis_files(FileSystem& files, const replica::Settings& settings) {
  const std::string& directory = settings.values().dir;
  const Result<std::vector<std::string>> present = files.list(directory);
  if (!present) return present.error();
  // The default names count too, because the node's configuration need not be the one that Redis had.
  const std::vector<std::string> names{*settings.find("appenddirname"),  "appendonlydir",
                                       *settings.find("appendfilename"), "appendonly.aof",
                                       *settings.find("dbfilename"),     "dump.rdb"};
  std::vector<std::string> paths;
  for (const std::string& name : names) {
    const std::string path = directory + "/" + name;
    if (std::ranges::contains(*present, name) && !std::ranges::contains(paths, path)) paths.push_back(path);
  }
  if (paths.empty()) return std::string();
  return plain_text(fmt::format(
      "The data directory has Redis data, which redraft does not load at startup, so this node does not bootstrap an "
      "empty cluster there. Start the node with another dir, or move the files out of this one. When the cluster "
      "runs, load the data with: redraft-admin import {}",
      fmt::join(paths, ", or with: redraft-admin import ")));
}

bool would_bootstrap_at_once(FileSystem& files, const replica::Settings& settings) {
  const replica::Values& values = settings.values();
  return values.join.empty() && values.initial_cluster.size() <= 1 && *settings.find("bootstrap") == "yes" &&
         !files.exists(values.dir + "/identity");
}

}  // namespace redraft::net
