#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "server/replica/shards/commit/participant.h"

namespace redraft::replica {

// Holds back a leader's new writes for a moment, so that a read of all shards finds one state of the cluster under any
// write load (docs/internals/shards.md, "Reads of all shards"). A reader must pause the shards in ascending order, as
// attempts lock them, and wait at each for its locks to end. It then cannot deadlock with a write or another reader.
//
// Readers cannot starve writes: once a write waits, no further reader joins, and the writes then get as much time as
// the pause has taken.
class WritePauses {
 public:
  enum class Scope : std::uint8_t {
    kLocks,      // the writes that span shards
    kAllWrites,  // also the writes on this shard alone
  };

  // All arguments must outlive this object.
  WritePauses(Group& group, const StepChannel& channel, Participant& participant)
      : group_(group), channel_(channel), participant_(participant) {}

  // Begins the reader's pause unless it has one. Returns false if the reader must try again in a later iteration.
  bool try_begin(std::string_view reader, Scope scope);
  // Returns false once the pause has ended or timed out.
  [[nodiscard]] bool has(std::string_view reader) const { return pauses_.contains(reader); }
  // Returns true if the reader has a pause, and what was proposed before it has been applied. Locks may still be held.
  [[nodiscard]] bool is_settled(std::string_view reader) const;
  // Starts the timeout of the reader's pause again.
  void extend(std::string_view reader);
  void end(std::string_view reader);

  [[nodiscard]] bool holds_all_writes() const { return holds_all_writes_; }
  // Call it when a write has to wait because of `holds_all_writes`.
  void note_waiting_write() { is_contended_ = true; }
  // Returns a number that changes whenever such writes may continue.
  [[nodiscard]] std::uint64_t releases() const { return releases_; }

  void turn();
  // Returns the time at which a reader that was turned away should try again, or UINT64_MAX.
  [[nodiscard]] std::uint64_t next_step_us() const { return rest_until_us_ == 0 ? ~std::uint64_t{0} : rest_until_us_; }
  // Drops what belongs to a term as the leader.
  void reset();

 private:
  struct Pause {
    Scope scope = Scope::kLocks;
    std::uint64_t until_us = 0;
    std::uint64_t batch = 0;  // with kAllWrites, no write is in a later batch
  };

  void follow_pauses();

  Group& group_;
  const StepChannel& channel_;
  Participant& participant_;
  std::map<std::string, Pause, std::less<>> pauses_;
  std::uint64_t began_us_ = 0;       // since when there have been pauses without a break
  std::uint64_t rest_until_us_ = 0;  // no pause begins before this time; 0 once it has passed
  bool is_contended_ = false;        // a write has waited since `began_us_`
  bool holds_all_writes_ = false;
  std::uint64_t releases_ = 0;
};

}  // namespace redraft::replica
