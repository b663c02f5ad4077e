#pragma once

#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "server/tools/transfer/rdb_joiner.h"

namespace redraft::tools {

// Collects what the user of an export must know about JSON documents, Bloom filters and search indexes. A node states
// these facts in the auxiliary fields of its RDB file, so they describe the same instant as the keys.
class ModuleNotes {
 public:
  // Returns pieces that are the same as those of `file`, and reads their auxiliary fields. The result must not outlive
  // this object. With several files, the first one that has indexes provides them.
  [[nodiscard]] RdbPieces watch(RdbPieces file);

  // Writes the commands that create the indexes, one per line as redis-cli reads them, to `dump_path` + ".indexes".
  // Returns sentences for the user. If the dump is not a regular file, the sentences include the commands.
  [[nodiscard]] Result<std::vector<std::string>> finish(const std::string& dump_path) const;

 private:
  // Returns false if `bytes` end within the auxiliary fields.
  bool read_head(std::string_view bytes);

  std::set<std::string> modules_;
  std::string index_lines_;
};

}  // namespace redraft::tools
