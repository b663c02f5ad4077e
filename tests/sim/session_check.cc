#include "tests/sim/session_check.h"

#include <algorithm>
#include <map>
#include <memory>

#include "server/commands/read_meter.h"
#include "server/commands/short_reads.h"

namespace redraft::sim {
namespace {

// A reply's framing is charged less than its size.
constexpr std::size_t kSessionBytesMax = store::SessionTable::kSessionBudget / 8 * 9;

raft::Entry entry_at(std::uint64_t index, const Observer::Committed& committed) {
  raft::Entry entry;
  entry.index = raft::LogIndex{index};
  entry.term = committed.term;
  entry.type = committed.type;
  entry.payload = committed.payload;
  return entry;
}

}  // namespace

Verdict SessionCheck::run(const std::vector<Observer::Committed>& entries) {
  std::map<replica::CommandPlace, replica::SkipDecision> decisions;
  for (const Observer::Committed& committed : entries) {
    if (const auto decision = replica::SkipDecision::in_entry(entry_at(0, committed))) {
      decisions.emplace(decision->place, *decision);
    }
  }
  state_.use_record(record_);
  state_.start(std::make_unique<store::Store>(store::Options{}), {}, {}, {}, {});
  for (std::uint64_t index = 1; index <= entries.size() && !broken_; ++index) {
    const raft::Entry entry = entry_at(index, entries[index - 1]);
    std::vector<replica::SkipDecision> skips;
    for (const auto& [place, decision] : decisions) {
      if (place.index == index) skips.push_back(decision);
    }
    const Result<replica::Payload> payload = replica::read_payload(entry.payload.view());
    const bool has_commands = entry.type != raft::EntryType::kConfiguration && payload;
    state_.apply(entry, has_commands ? &*payload : nullptr, skips);
  }
  return broken_;
}

resp::Writer& SessionCheck::open(const replica::Applied&) {
  reply_.clear();
  return writer_;
}

void SessionCheck::close(const replica::Applied& command, const replica::Ran& ran) {
  if (ran.is_deferred) {
    Ledger::at(*ledger_.find_logged(command.node, command.header.connection), command.header.number)->deferred = true;
  }
  if (!ran.request || command.level < commands::kFifthLevel) return;
  const std::string where = " at index " + std::to_string(state_.applied().value);
  if (ran.is_read && reply_.size() > (command.is_measured ? commands::ReadMeter::kBytes : commands::kShortReadMax)) {
    broken_ = "every node runs a read with a reply of " + std::to_string(reply_.size()) + " bytes" + where;
  }
  const store::SessionTable::Session* const session = state_.store()->session_table().find(ran.request->session);
  if (session != nullptr && session->bytes > kSessionBytesMax + reply_.size()) {
    broken_ = "a session stores " + std::to_string(session->bytes) + " bytes of replies" + where;
  }
}

}  // namespace redraft::sim
