#include <fmt/core.h>

#include <algorithm>

#include "base/planted.h"
#include "server/replica/group/group.h"

// The audit is a consistency check. The leader logs which part of the state to compare, every node reports its digest
// of that part at that entry, and the leader logs the collected digests. A node that disagrees with the majority stops
// serving and fetches the state from a peer (architecture, section 6; docs/internals/decisions/0009-audit.md).

namespace redraft::replica {

// The leader's side of the audit. Runs in every event loop iteration.
void Group::audit() {
  const bool able = leading() && log_.takes_writes() && raft()->configuration().members().size() > 1;
  if (!able) {
    audit_.stand_down();
    return;
  }
  if (!may_close()) return;
  const auto expected = [this] {
    std::vector<std::uint64_t> nodes{self_.node};
    for (const raft::Progress& peer : raft()->progress()) {
      const bool comes = peers_.view(peer.node.value).up && peer.state != raft::ProgressState::kSnapshot;
      if (peer.node.value != self_.node && comes) nodes.push_back(peer.node.value);
    }
    return nodes;
  };
  if (audit_.collected(now_.monotonic_us, expected) != 0) {
    std::vector<std::pair<std::uint64_t, bool>> members;
    for (const raft::Member& member : raft()->configuration().members()) {
      members.emplace_back(member.id.value, member.voter || member.outgoing_voter);
    }
    log(commands::CommandId::kAuditResult, audit_.take_verdict(members).words());
    return;
  }
  const std::uint64_t interval_us = settings_.values().audit_interval_s * 1'000'000;
  const auto range = audit_.next(now_.monotonic_us, interval_us, *state_.store(), state_.disputed());
  if (!range) return;
  std::vector<std::string> words;
  range->append_words(words);
  log(commands::CommandId::kAudit, words);
}

void Group::report_digest(const StateMachine::Effects::Digest& found) {
  const std::uint64_t index = state_.applied().value;
  audit_.digested(index, found.range, found.digest, found.from == self_.node && raft_leads(), now_.monotonic_us);
  if (raft_leads()) {
    audit_.report(self_.node, index, found.digest);
  } else if (raft()->leader().value != 0) {
    peers_.report_audit(raft()->leader().value, index, found.digest);
  }
}

void Group::audit_reported(std::uint64_t node, std::uint64_t index, std::string digest) {
  if (raft_leads()) audit_.report(node, index, std::move(digest));
}

void Group::follow_verdict(const StateMachine::Effects::Verdict& decided) {
  const AuditVerdict& verdict = decided.verdict;
  audit_.decided(verdict, now_.monotonic_us);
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
  // Compare the digest that this process computed, not the logged report, which may describe a state that has since
  // been replaced.
  const std::string* own = audit_.digest_at(verdict.index);
  if (own != nullptr && *own != *truth) {
    start_anew(fmt::format("Audit: this node's data has diverged from the majority's at index {} in {}", verdict.index,
                           verdict.range.describe()));
  }
}

// ---- A node that has diverged

// Marks the state as diverged. From now on this node applies nothing and serves no clients; its log and vote stay
// valid.
void Group::start_anew(const std::string& why) {
  if (condemned_) return;
  condemned_ = true;
  host_.log(LogLevel::kWarning, fmt::format("{}. The node stops serving clients and exits; when it is restarted, it "
                                            "discards its data and fetches a snapshot from a peer",
                                            why));
  DiskRequest request;
  request.condemn_state = true;
  host_.submit(std::move(request));
}

}  // namespace redraft::replica
