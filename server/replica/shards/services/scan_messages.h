#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "server/replica/shards/link/shard_calls.h"
#include "server/replica/state/shards/shard_steps.h"
#include "server/store/slot_set.h"

namespace redraft::replica {

// The calls on ShardChannel::kSearch (docs/internals/shards.md, "Searches"). The enumerators' numbers are part of the
// peer protocol.

struct ScanRequest {
  static constexpr RequestId kId{ShardChannel::kSearch};
  enum class Kind : std::uint8_t {
    kFetch,  // starts the scan unless it is running, and asks for its result from `offset` on
    kRenew,  // keeps the scan, and extends the pause of slot moves if there is one
    kEnd,    // drops the scan and ends its pauses
    // The other kinds need kPausesForReads.
    kFetchIfUnchanged,  // as kFetch, unless the shard's state differs from `stamp`; it lets a prepared scan end
    kPrepare,           // starts a scan that stays open; the response is kReady
    kPause,             // holds back new locks until the prepared scan has ended; the response is kPaused
  };

  Kind kind = Kind::kFetch;
  std::string search = {};    // identifies the search in the whole cluster
  std::uint64_t scan = 0;     // counts the scans of one search; a later scan replaces an earlier one
  bool pauses_moves = false;  // the shard hands over no slots until the search ends
  // If `offset` is not 0, `term` and `serial` repeat those of the earlier responses, and the other fields are empty.
  std::uint64_t offset = 0;
  std::uint64_t term = 0;
  std::uint64_t serial = 0;
  std::uint64_t definition = 0;  // the digest of the definition with which the coordinator has parsed the command
  std::vector<std::string> arguments = {};
  std::string statistics = {};  // see commands::prepare_search
  std::string stamp = {};       // from an earlier search; a prepared scan uses that of its own pause

  void fields(auto& codec) {
    codec(store::at_most(kind, Kind::kPause), search, scan, pauses_moves, offset, term, serial, definition, arguments,
          BothIfSet<std::string, std::string>{statistics, stamp});
  }
};

struct ScanResponse {
  enum class Kind : std::uint8_t {
    kRunning,          // ask again
    kLost,             // this node does not have the scan and cannot start it
    kPiece,            // `data` is the next part of the result
    kNoSlots,          // the shard serves no slots and lacks the definition, so it has no result
    kOtherDefinition,  // the shard lacks the definition
    kFailed,           // `data` is the error for the client
    kChanged,          // the state differs from the stamp, or the locks have outlasted the pause
    kReady,            // the prepared scan has caught up; `slots` are those that the shard serves now
    kPaused,           // the shard holds no lock, and `data` is the stamp of that state
  };

  Kind kind = Kind::kRunning;
  // The next four fields belong to kPiece. The leader's term and the serial number identify one result.
  std::uint64_t term = 0;
  std::uint64_t serial = 0;
  std::uint64_t size = 0;     // of the whole result
  store::SlotSet slots = {};  // that the shard served during the last slice of the scan
  std::string_view data = {};

  void fields(auto& codec) { codec(store::at_most(kind, Kind::kPaused), term, serial, size, slots, data); }
};

}  // namespace redraft::replica
