#include "server/replica/group/audit.h"

#include <utility>

#include "base/check.h"
#include "server/store/store.h"

namespace redraft::replica {

// ---- Every node

void Audit::digested(std::uint64_t index, const AuditRange& range, const std::string& digest, bool ours,
                     std::uint64_t now_us) {
  own_[index] = digest;
  if (own_.size() > kRemembered) own_.erase(own_.begin());
  ++ranges;
  if (range.kind == AuditRange::Kind::kKeys) {
    in_pass_ = true;
    position_ = range.end;
  } else if (range.kind == AuditRange::Kind::kRest) {
    in_pass_ = false;
    position_ = {};
    pass_over_us_ = now_us;
    ++passes;
  }
  if (!ours || !open_ || open_->index != 0 || open_->range != range) return;
  open_->index = index;
  open_->since_us = now_us;
}

const std::string* Audit::digest_at(std::uint64_t index) const {
  const auto found = own_.find(index);
  return found == own_.end() ? nullptr : &found->second;
}

void Audit::decided(const AuditVerdict& verdict, std::uint64_t now_us) {
  const AuditVerdict::Outcome outcome = verdict.outcome();
  if (outcome == AuditVerdict::Outcome::kTooFew) ++undecided;
  if (outcome == AuditVerdict::Outcome::kMinority) {
    for (const AuditReport& report : verdict.reports) {
      if (report.digest == *verdict.truth()) continue;
      ++differences;
      last_differed = report.node;
    }
  }
  reports_.erase(reports_.begin(), reports_.upper_bound(verdict.index));
  if (!open_ || open_->index != verdict.index) return;
  open_.reset();
  next_at_us_ = now_us + (outcome == AuditVerdict::Outcome::kDisputed ? kRetry_us : kPause_us);
}

// ---- The leader

void Audit::stand_down() {
  open_.reset();
  parts_.clear();
  reports_.clear();
}

void Audit::report(std::uint64_t node, std::uint64_t index, std::string digest) {
  reports_[index][node] = std::move(digest);
  if (reports_.size() > kRemembered) reports_.erase(reports_.begin());
}

AuditVerdict Audit::take_verdict(std::span<const std::pair<std::uint64_t, bool>> members) {
  ensure(open_ && open_->index != 0, "a verdict follows an applied audit entry");
  open_->decided = true;
  AuditVerdict verdict{.index = open_->index, .voters = 0, .range = open_->range, .reports = {}};
  const auto& came = reports_[open_->index];
  for (const auto& [node, voter] : members) {
    verdict.voters += voter ? 1 : 0;
    if (const auto digest = came.find(node); digest != came.end()) {
      verdict.reports.push_back({node, voter, digest->second});
    }
  }
  return verdict;
}

std::optional<AuditRange> Audit::next(std::uint64_t now_us, std::uint64_t interval_us, const store::Store& store,
                                      const std::optional<AuditRange>& disputed) {
  if (open_ && now_us < open_->since_us + kGiveUp_us) return std::nullopt;
  const bool due = wanted_ || in_pass_ || (interval_us != 0 && now_us >= pass_over_us_ + interval_us);
  if (now_us < next_at_us_ || !(due || disputed)) return std::nullopt;
  AuditRange range;
  if (disputed) {
    range = *disputed;
  } else if (!parts_.empty()) {
    range = std::move(parts_.front());
    parts_.pop_front();
  } else if (position_ < store.audit_end()) {
    wanted_ = false;
    const store::AuditPlan plan = store.plan_audit(position_, kRangeUnits);
    range.kind = AuditRange::Kind::kKeys;
    range.from = position_;
    range.end = plan.end;
    for (const store::LargeValue& value : plan.large) {
      for (std::uint64_t first = 0; first < value.units; first += kRangeUnits) {
        AuditRange& part = parts_.emplace_back();
        part.kind = AuditRange::Kind::kPart;
        part.db = value.db;
        part.name = value.name;
        part.first = first;
        part.count = kRangeUnits;
      }
    }
  }
  open_ = Open{.range = range, .index = 0, .decided = false, .since_us = now_us};
  return range;
}

}  // namespace redraft::replica
