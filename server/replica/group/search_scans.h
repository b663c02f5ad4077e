#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "base/result.h"

namespace redraft::replica {

// Runs the first phase of searches (search/request.h) on this node, leader or follower, in slices of the event loop.
class SearchScans {
 public:
  using Id = std::uint64_t;
  // Receives the partial result, or an error line. It is called directly after the last slice, so the store and its
  // slot table are still as the result describes them. It may start and cancel scans.
  using Done = std::function<void(Result<std::string>)>;

  // Waits for a read barrier and for the index to be complete, scans, and calls `done` once, never from inside `start`.
  // `command` is a whole FT.SEARCH, FT.AGGREGATE, FT.TAGVALS or FT.INFO. Permissions are not checked.
  Id start(std::vector<std::string> command, Done done);
  // Ends a scan without calling its `done`. Does nothing if the scan has ended.
  void cancel(Id id);
};

}  // namespace redraft::replica
