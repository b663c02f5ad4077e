#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "server/replica/shards/commit/step_channel.h"

namespace redraft::replica {

class IndexMemory;

// Makes the checks for another shard's request that this shard makes for the writes of its own clients. They all come
// before the grant, because a participant cannot refuse a part that has committed.
class LockChecks {
 public:
  struct Verdict {
    StepOutcome outcome = StepOutcome::kOk;  // kBusy: the request has to wait
    std::string reply = {};                  // for the client, with kUnacceptable
  };
  // Returns the error with which this leader refuses writes now, or an empty string.
  using WriteError = std::function<std::string_view()>;

  // `proposed` has the locks that are not applied yet.
  LockChecks(Group& group, StepChannel& channel, const store::LockTable& proposed)
      : group_(group), channel_(channel), proposed_(proposed) {}

  void set_write_error(WriteError write_error) { write_error_ = std::move(write_error); }
  // `memory` must outlive the last request.
  void use_index_memory(const IndexMemory& memory) { index_memory_ = &memory; }

  // Checks a kLock before it is logged. If it passes, its memory is reserved for as long as it is proposed or held.
  [[nodiscard]] Verdict admit(const ShardStep& request);
  // The same for a kImport.
  [[nodiscard]] Verdict admit_import(const ShardStep& request);
  // Completes the grant of a lock. Turns it into a refusal if the request's CLIENT ONCE id has been used.
  void complete(const ShardStep& request, ShardStep& grant);

 private:
  [[nodiscard]] bool lacks_memory(std::uint64_t wanted);
  [[nodiscard]] Verdict admit_bytes(const ShardStep& request, const LockConditions& conditions);
  // Returns the memory that is reserved for the locks of other attempts.
  [[nodiscard]] std::uint64_t reserved_bytes(const AttemptId& except);

  Group& group_;
  StepChannel& channel_;
  const store::LockTable& proposed_;
  WriteError write_error_;
  const IndexMemory* index_memory_ = nullptr;
  std::map<AttemptId, std::uint64_t> reserved_;
};

}  // namespace redraft::replica
