#pragma once

#include <cstddef>
#include <map>
#include <set>
#include <string>
#include <string_view>

#include "server/proxy/routing/shard_directory.h"

namespace redraft::proxy {

// Remembers the scripts that one client has sent with EVAL. Only the shard that runs an EVAL caches its script, but
// libraries go on to use EVALSHA with any key.
class ScriptTexts {
 public:
  // Returns `requests` as they must be sent to `shard`: EVALSHA becomes EVAL if that shard may lack the script.
  [[nodiscard]] std::string prepare(std::string_view requests, ShardId shard);
  // Records that requests which were prepared for this shard have not run there.
  void forget(ShardId shard);

 private:
  struct Script {
    std::string text;
    std::set<ShardId> shards = {};
  };

  void remember(std::string_view text, ShardId shard);
  void clear();

  std::map<std::string, Script> scripts_;  // by SHA-1
  std::size_t bytes_ = 0;
};

}  // namespace redraft::proxy
