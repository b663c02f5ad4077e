#include "server/replica/clients/cross_shard/member_filter.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "server/commands/shards/key_uses.h"
#include "server/replica/clients/cross_shard/cross_shard_plan.h"
#include "server/replica/shards/commit/fetched_values.h"
#include "server/replica/state/shards/borrowed_keys.h"

namespace redraft::replica {

namespace {

constexpr std::size_t kGuidesMax = 4;  // each one that fails costs an attempt
constexpr std::size_t kGuideMembersMax = 20'000;

}  // namespace

bool MemberFilter::choose_next_guide(const commands::Command& command, std::span<const std::string_view> arguments) {
  const std::vector<std::string_view> inputs = commands::limiting_inputs(command, arguments);
  if (guides_tried_ >= std::min(inputs.size(), kGuidesMax)) return false;
  guide_ = inputs[guides_tried_++];
  members_.clear();
  return true;
}

void MemberFilter::narrow(Attempts::Requests& requests, ShardId self) const {
  if (!guide_) return;
  for (auto& [shard, step] : requests) {
    // A lock that fetches is granted only when it is applied, so a guide on this shard cannot change after `check`.
    if (shard == self && step.type == ShardStep::Type::kLock) {
      step.fetch = true;
      step.data = store::encode(FetchRequest());
    }
    std::optional<FetchRequest> fetch = store::decode<FetchRequest>(step.data);
    if (shard == self || !fetch) continue;
    for (const std::string& key : step.keys) {
      // The made-up members keep the stand-in larger than the guide, as the real value is.
      if (key != *guide_) fetch->excerpts[key] = {.head = members_.size(), .names = members_};
    }
    step.data = store::encode(*fetch);
  }
}

MemberFilter::Verdict MemberFilter::check(const Attempts::Attempt& attempt, std::uint32_t db, StateMachine& state) {
  if (!guide_) return Verdict::kComplete;
  std::string unused;
  resp::Writer writer(unused, resp::Writer::Protocol::kResp2);
  Random random(0);
  store::Store& store = *state.store();
  BorrowedKeys borrowed(store, state.context(writer, random).surroundings, state.breather());
  for (const auto& [shard, part] : attempt.parts) {
    if (shard == store.shards().self || !std::ranges::binary_search(part.request.keys, *guide_)) continue;
    if (!borrowed.borrow(part.request.keys, part.answer->data, part.answer->shift_ms)) return Verdict::kStale;
  }
  const store::Key* const key = store.peek(db, *guide_);  // the command may run at a time before it has expired
  if (key == nullptr || (key->type() != store::Type::kSet && key->type() != store::Type::kSortedSet)) {
    return Verdict::kComplete;
  }
  if (key->size() > kGuideMembersMax || key->object()->content_bytes() > cross_shard_max_bytes(store)) {
    return Verdict::kTooLarge;
  }
  std::set<std::string, std::less<>> members;
  const auto add = [&members](std::string_view member, auto... /*score*/) { members.emplace(member); };
  key->type() == store::Type::kSet ? static_cast<const store::Set*>(key->object())->for_each(add)
                                   : static_cast<const store::SortedSet*>(key->object())->for_each(add);
  if (std::ranges::includes(members_, members)) return Verdict::kComplete;
  members_ = std::move(members);
  return Verdict::kStale;
}

}  // namespace redraft::replica
