#pragma once

#include <memory>
#include <string>

#include "server/replica/local/node_view.h"

namespace redraft::net {

// Reports the size of a data directory and the free space in its file system, up to a few seconds old. A separate
// thread measures them, because a hanging disk would block the caller; querying this object costs nothing.
class DiskUse {
 public:
  explicit DiskUse(const std::string& directory);

  // Fills in the disk fields of `view`. They are zero until the first measurement.
  void show(replica::local::ProcessView& view) const;

 private:
  struct Shared;

  void refresh() const;

  std::shared_ptr<Shared> shared_;  // shared with the measuring thread
};

}  // namespace redraft::net
