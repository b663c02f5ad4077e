#include "server/replica/group/consistency_check.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "base/planted.h"

namespace redraft::replica {

std::optional<ConsistencyCheck::Command> ConsistencyCheck::next_command(Time now) {
  const std::uint64_t self = log_.raft()->id().value;
  const auto expected = [this, self] {
    std::vector<std::uint64_t> nodes{self};
    for (const raft::Progress& peer : log_.raft()->progress()) {
      const bool will_report = peers_.view(peer.node.value).up && peer.state != raft::ProgressState::kSnapshot;
      if (peer.node.value != self && will_report) nodes.push_back(peer.node.value);
    }
    return nodes;
  };
  if (audit_.collected(now.monotonic_us, expected) != 0) {
    std::vector<std::pair<std::uint64_t, bool>> members;
    for (const raft::Member& member : log_.raft()->configuration().members()) {
      members.emplace_back(member.id.value, member.voter || member.outgoing_voter);
    }
    return Command{commands::CommandId::kAuditResult, audit_.take_verdict(members).words()};
  }
  const std::uint64_t interval_us = settings_.values().audit_interval_s * 1'000'000;
  const auto range = audit_.next(now.monotonic_us, interval_us, *state_.store(), state_.disputed());
  if (!range) return std::nullopt;
  std::vector<std::string> words;
  range->append_words(words);
  return Command{commands::CommandId::kAudit, std::move(words)};
}

void ConsistencyCheck::report_digest(const StateMachine::Effects::Digest& found, bool is_leader, Time now) {
  const std::uint64_t self = log_.raft()->id().value;
  const std::uint64_t index = state_.applied().value;
  audit_.digested(index, found.range, found.digest, found.from == self && is_leader, now.monotonic_us);
  if (is_leader) {
    audit_.report(self, index, found.digest);
  } else if (log_.raft()->leader().value != 0) {
    peers_.report_audit(log_.raft()->leader().value, index, found.digest);
  }
}

void ConsistencyCheck::apply_verdict(const StateMachine::Effects::Verdict& decided, Time now) {
  const AuditVerdict& verdict = decided.verdict;
  audit_.decided(verdict, now.monotonic_us);
  if (decided.disputed) {
    host_.log(LogLevel::kWarning,
              fmt::format("Audit: the nodes' data has diverged at index {} in {}, and no quorum agrees. Writes are "
                          "refused until one does. See docs/operate/recovery.md, \"Diverged data\".",
                          verdict.index, verdict.range.describe()));
  } else if (decided.settled) {
    host_.log(LogLevel::kWarning,
              fmt::format("Audit: a quorum agrees on {} again: accepting writes", verdict.range.describe()));
  }
  std::optional<std::string> truth = verdict.truth();
  if (planted::is(planted::Bug::kLeaderDigestAsTruth)) {
    const auto leader = std::ranges::find(verdict.reports, decided.from, &AuditReport::node);
    if (leader != verdict.reports.end()) truth = leader->digest;
  }
  if (!truth) return;
  for (const AuditReport& report : verdict.reports) {
    if (report.digest == *truth || state_.replaying()) continue;
    host_.log(LogLevel::kWarning,
              fmt::format("Audit: the data of node {} differs from the majority's at index {} in {}", report.node,
                          verdict.index, verdict.range.describe()));
  }
  // Judge this node by the digest that this process computed. The node's report in the log may describe a state that
  // has since been replaced.
  const std::string* own = audit_.digest_at(verdict.index);
  if (own != nullptr && *own != *truth) {
    mark_diverged(fmt::format("Audit: this node's data has diverged from the majority's at index {} in {}",
                              verdict.index, verdict.range.describe()));
  }
}

void ConsistencyCheck::mark_diverged(const std::string& why) {
  if (diverged_) return;
  diverged_ = true;
  host_.log(LogLevel::kWarning, fmt::format("{}. The node stops serving clients, restarts itself, "
                                            "discards its data and fetches a snapshot from a peer",
                                            why));
  DiskRequest request;
  request.mark_diverged = true;
  host_.submit(std::move(request));
}

}  // namespace redraft::replica
