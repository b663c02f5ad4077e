#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <tuple>
#include <vector>

#include "raft/types.h"
#include "server/replica/state/entry_payload.h"
#include "server/replica/state/once.h"
#include "server/replica/state/skipped_commands.h"
#include "server/store/idempotency_table.h"
#include "tests/sim/history.h"
#include "tests/sim/ledger.h"
#include "tests/sim/model.h"
#include "tests/sim/reference.h"

namespace redraft::sim {

// Strict serializability over all keys: the committed log is the one order; a model that runs every command alone, in
// that order and each read at the state that it saw, must give every client the reply that it got. No operation that
// began after another was answered may stand before it. What was definitely refused must not be in the log, what was
// answered must be there once. Linear in the number of operations.
class Replay {
 public:
  // Store::watch_place of database 0.
  using WatchPlace = std::function<std::size_t(std::string_view)>;
  Replay(Ledger& ledger, const WatchPlace& watch_place);

  // Before `entry`, for all committed entries: a later one may decide that a command is skipped.
  void look_ahead(raft::EntryType type, const SharedBytes& payload);
  // The committed entries, from index 1 on without a gap. All return what is broken, or nothing.
  [[nodiscard]] Verdict entry(std::uint64_t index, raft::EntryType type, std::string_view payload,
                              raft::Term term = raft::Term{1});
  // After the last.
  [[nodiscard]] Verdict finish();

  [[nodiscard]] std::uint64_t settled() const { return settled_; }

 private:
  struct Waiter {
    Record* record;
    std::uint64_t node;
    std::uint64_t connection;
    std::uint64_t number;
  };
  struct Read {
    replica::ReadPlace place;
    Ledger::Connection* connection;
    std::size_t number;
    Record* record;
  };
  using Arguments = std::vector<std::string_view>;

  void gather_reads();
  void find_collisions(const WatchPlace& watch_place);
  // Reads that saw entry `index_` after so many of its commands.
  [[nodiscard]] Verdict run_reads(std::uint64_t commands);
  [[nodiscard]] Verdict run_read(const Read& read);
  [[nodiscard]] Verdict run_unlogged_script(const Read& read);
  [[nodiscard]] bool is_left_out(replica::CommandPlace place, const replica::CommandHeader& header,
                                 const Arguments& arguments);
  [[nodiscard]] Verdict apply(replica::CommandHeader& header, Arguments& arguments, std::uint64_t node);
  // Removes the mark of a proxy's session. Returns true if that session has ended, so that the command must not run.
  [[nodiscard]] bool is_in_ended_session(replica::CommandHeader& header) const;
  void end_session(std::uint64_t connection, const Arguments& arguments);
  [[nodiscard]] Verdict execute_once(Record& record, std::string_view id);
  [[nodiscard]] bool is_answered_by_id(const Command& previous, const resp::Reply& reply) const;
  [[nodiscard]] Verdict apply_fragment(const replica::CommandHeader& header, const Arguments& arguments,
                                       std::uint64_t node);
  [[nodiscard]] Verdict unblock(const Arguments& arguments);
  [[nodiscard]] Verdict execute(std::uint64_t node, std::uint64_t connection, std::uint64_t number);
  [[nodiscard]] resp::Reply run_transaction(Ledger::Connection& connection, std::size_t exec);
  [[nodiscard]] bool may_be_nil(const std::vector<const Record*>& watches, bool is_logged);
  [[nodiscard]] bool watch_broken(const std::vector<const Record*>& watches);
  [[nodiscard]] Verdict serve_waiters();
  // The operation took effect here and this is its only possible reply.
  [[nodiscard]] Verdict settle(Record& record, const resp::Reply& expected);
  [[nodiscard]] std::string here() const;

  Ledger& ledger_;
  Model model_;
  Reference reference_;
  std::uint64_t seed_ = 0;                    // of the command that is applied
  std::vector<Read> reads_;                   // in the order of their places
  std::map<std::string, std::string> tried_;  // scripts that were sent, by their digests
  std::size_t next_read_ = 0;
  std::deque<Waiter> waiters_;
  std::map<std::tuple<std::uint64_t, std::uint64_t, std::uint64_t>, std::string> fragments_;    // bytes that arrived
  store::IdempotencyTable answers_;                                                             // of INCR with an id
  std::map<std::string, resp::Reply> answered_;                                                 // by id
  std::map<replica::CommandPlace, bool> skips_;           // whether an operator has decided it
  std::map<replica::CommandPlace, std::string> skipped_;  // the queued commands of each skipped transaction
  std::set<std::string, std::less<>> refused_;
  std::set<std::uint64_t> closed_sessions_;  // the connections of the present term whose sessions are closed
  std::uint64_t term_ = 0;
  std::uint8_t level_ = 1;
  std::uint64_t index_ = 0;
  std::uint64_t clock_ms_ = 0;
  std::uint64_t latest_begin_us_ = 0;  // of all operations so far
  std::string latest_;
  std::set<std::string, std::less<>> colliding_;  // keys that share their watch slot with another one
  bool undecided_ = false;                        // from here on the order does not tell what happened
  std::uint64_t settled_ = 0;
};

}  // namespace redraft::sim
