#include "server/replica/shards/commit/lock_checks.h"

#include <algorithm>

#include "base/planted.h"
#include "server/commands/memory/memory_claims.h"
#include "server/replica/group/index_memory.h"
#include "server/replica/shards/commit/fetched_values.h"
#include "server/replica/state/once.h"
#include "server/replica/state/shards/split_replies.h"

namespace redraft::replica {

namespace {

// A request is copied on its way through the log, and its keys take more memory than their serialized form.
constexpr std::uint64_t kMemoryPerImportedByte = 4;

LockChecks::Verdict refusal_with(std::string_view error) {
  return {StepOutcome::kUnacceptable, '-' + std::string(error) + "\r\n"};
}

// Returns true if the request has committed here before, and its reply is about to be stored.
bool awaits_stored_reply(const LockConditions& conditions, const store::ShardState& shards) {
  const std::optional<store::IdempotencyTable::Id> id = store::IdempotencyTable::read(conditions.once_id);
  return id && awaits_parts(shards, *id);
}

}  // namespace

LockChecks::Verdict LockChecks::admit(const ShardStep& request) {
  if (group_.takes_writes() && group_.has_replayed_log()) group_.grant_machine_memory();
  if (request.needs_memory && lacks_memory(0)) return {StepOutcome::kOutOfMemory};
  const auto adds_to_full_index = [&](const std::string& key) { return index_memory_->refuses_key(request.db, key); };
  if (request.needs_memory && index_memory_ != nullptr && std::ranges::any_of(request.keys, adds_to_full_index)) {
    return refusal_with(IndexMemory::kError);
  }
  const std::optional<LockConditions> conditions = request.conditions();
  if (!conditions) return {};
  if (const auto* const skipped = group_.state().skipped().refusal(conditions->fingerprint, group_.clock_ms())) {
    return refusal_with(skipped->error());
  }
  if (awaits_stored_reply(*conditions, channel_.shards())) return {StepOutcome::kBusy};
  if (planted::is(planted::Bug::kConsentUnchecked)) return {};
  // Even a request that only reads needs log entries for its lock.
  const bool may_refuse = conditions->writes || !group_.takes_writes() || group_.state().disputed();
  if (const std::string_view error = may_refuse ? write_error_() : ""; !error.empty()) return refusal_with(error);
  // The coordinator holds its own clients during CLIENT PAUSE.
  if (conditions->writes && group_.pause_holds_expiry() && request.id.shard != channel_.shards().self) {
    return {StepOutcome::kBusy};
  }
  return conditions->bytes != 0 && (group_.limits_memory() || conditions->bytes > kPayloadMax)
             ? admit_bytes(request, *conditions)
             : Verdict();
}

LockChecks::Verdict LockChecks::admit_bytes(const ShardStep& request, const LockConditions& conditions) {
  const std::uint64_t reserved = reserved_bytes(request.id);
  if (!group_.has_memory_for({.bytes = conditions.bytes}, reserved)) {
    std::uint64_t freed = 0;
    if (conditions.replaces) {
      for (const std::string& key : request.keys) freed += memory_of_key(channel_.store(), request.db, key);
    }
    const Group::Admission admission =
        group_.admit(conditions.required_bytes - std::min(conditions.required_bytes, freed), reserved);
    if (admission == Group::Admission::kWait) return {StepOutcome::kBusy};
    if (admission == Group::Admission::kRefuse)
      return refusal_with(group_.exceeds_data_limit(conditions.required_bytes) ? commands::kOverDataMax
                                                                               : commands::kOverBudget);
  }
  reserved_[request.id] = conditions.bytes;
  return {};
}

LockChecks::Verdict LockChecks::admit_import(const ShardStep& request) {
  if (group_.state().skipped().refusal(import_fingerprint(request.id.shard), group_.clock_ms()) != nullptr) {
    return {StepOutcome::kUnacceptable,
            "slots from this shard have crashed the target's nodes within the last hour: see their logs, and run "
            "CLUSTER POISON ALLOW there"};
  }
  if (request.data.empty()) return {};
  const bool is_full = lacks_memory(request.data.size());
  if (group_.exceeds_data_limit(request.data.size() * kMemoryPerImportedByte)) {
    return {StepOutcome::kUnacceptable, "the target lacks memory: " + group_.machine_memory().describe_shortage()};
  }
  if (is_full) return {StepOutcome::kOutOfMemory};
  return {};
}

bool LockChecks::lacks_memory(std::uint64_t wanted) {
  if (!group_.limits_memory()) return false;
  group_.make_room(wanted);
  return group_.lacks_memory();
}

std::uint64_t LockChecks::reserved_bytes(const AttemptId& except) {
  std::erase_if(reserved_, [this](const auto& one) {
    return proposed_.find(one.first) == nullptr && channel_.shards().locks.find(one.first) == nullptr;
  });
  std::uint64_t bytes = 0;
  for (const auto& [id, size] : reserved_) bytes += id == except ? 0 : size;
  return bytes;
}

// Every run of a request locks or uses its first key, which is served here. So the id cannot be used between this
// lookup and the Unlock that stores it.
void LockChecks::complete(const ShardStep& request, ShardStep& grant) {
  const std::optional<LockConditions> conditions = request.conditions();
  if (!conditions) return;
  const store::Store& store = channel_.store();
  if (awaits_stored_reply(*conditions, store.shards())) {
    grant.outcome = StepOutcome::kBusy;
    return;
  }
  if (const auto id = store::IdempotencyTable::read(conditions->once_id)) {
    using Use = store::IdempotencyTable::Use;
    store::IdempotencyTable::Answer answer;
    if (const Use use = group_.state().look_up_id(*id, answer); use != Use::kNever) {
      grant.outcome = StepOutcome::kUnacceptable;
      grant.token = answer.index;
      grant.data.clear();
      resp::Writer reply(grant.data,
                         conditions->resp3 ? resp::Writer::Protocol::kResp3 : resp::Writer::Protocol::kResp2);
      if (use == Use::kAnswered) return repeat_reply(answer, reply);
      return reply.error(use == Use::kForgotten ? kIdTooOldError : kIdTooNewError);
    }
  }
  grant.max_bytes = group_.state().shard_entries().rehearsed_reply_bytes(request.id);
  grant.consent = channel_.consent_for(request.id.shard);
  if (!grant.consent.given) return;
  const auto is_missing = [&](const std::string& name) { return store.scripts().function(name).function == nullptr; };
  const store::Lock* const lock = store.shards().locks.find(request.id);
  const bool is_rehearsed = conditions->rehearsal.empty() || (lock != nullptr && lock->clock_ms != 0);
  grant.consent.rejects_scripts = !is_rehearsed || std::ranges::any_of(conditions->functions, is_missing);
  grant.consent.free_bytes = Consent::kUnlimited;
  if (!group_.limits_memory() || planted::is(planted::Bug::kConsentUnchecked)) return;
  const commands::MemoryLimit& limit = group_.memory_limit();
  if (group_.machine_memory().known())
    grant.consent.free_bytes = group_.data_limit().headroom() + group_.data_limit().margin();
  if (limit.bytes == 0) return;
  const bool evicts = store.setting("maxmemory-policy").value_or("").starts_with("allkeys-");
  const std::uint64_t kept = (evicts ? 0 : store.used_memory()) + reserved_bytes(request.id);
  grant.consent.free_bytes = std::min(grant.consent.free_bytes, excess(limit.with_margin(), kept));
}

}  // namespace redraft::replica
