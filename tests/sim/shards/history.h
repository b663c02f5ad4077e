#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "tests/sim/history.h"
#include "tests/sim/shards/model.h"

namespace redraft::sim::shards {

// A command, transaction or script as its client saw it.
struct Request {
  enum class Form : std::uint8_t { kCommand, kTransaction, kScript, kWatch };

  Form form = Form::kCommand;
  std::vector<Command> commands = {};
  std::uint64_t client = 0;
  std::uint64_t begin_us = 0;
  std::uint64_t end_us = kNever;  // set only if the fate is kDone
  Fate fate = Fate::kUnknown;
  std::vector<std::string> replies = {};  // one for each command, or none if they are not known
  // The position in the history of a request that preceded this one in a pipeline, and that has run.
  std::optional<std::size_t> after = {};
  bool watched = false;                     // a transaction that follows the client's WATCH
  std::optional<std::uint64_t> token = {};  // from CLIENT LASTINDEX
  std::uint64_t may_expire_us = 0;          // the earliest true time at which a TTL that it sets may end

  [[nodiscard]] bool writes() const;
  [[nodiscard]] std::string describe() const;
};

// All requests for one group of keys, in the order in which they began. No request uses the keys of two groups, so the
// cluster is strictly serializable if the history of each group is linearizable.
struct GroupHistory {
  static constexpr std::size_t kRequestsMax = 128;

  GroupKeys keys;
  std::vector<Request> requests = {};

  // Searches for an order of the requests that respects real time and pipelines, and in which the model gives the same
  // replies, WATCH holds, each key's fencing tokens grow and no key expires early. Refused requests are left out, and
  // those with an unknown outcome may be. The time is exponential in the number of the latter.
  [[nodiscard]] Verdict check() const;
};

}  // namespace redraft::sim::shards
