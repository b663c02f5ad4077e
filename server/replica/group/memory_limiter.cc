#include "server/replica/group/memory_limiter.h"

#include <algorithm>
#include <string>
#include <vector>

#include "server/commands/memory/memory_claims.h"
#include "server/replica/slice.h"

namespace redraft::replica {
namespace {

constexpr std::size_t kFreeBeforeEvicting = 4096;  // elements per slice, which takes about a millisecond
constexpr int kFreeSlicesMax = 8;
constexpr std::uint64_t kSmallWriteBytes = 4096;
// An upper bound on the memory that empty databases use. A limit below it leaves no space for any key.
constexpr std::uint64_t kEmptyBytes = 1024;

// Returns how far the data and the writes in flight may exceed maxmemory before further writes wait. This is only half
// of MemoryLimit::margin, because the size of the writes in flight is an estimate.
std::uint64_t slack_of(const commands::MemoryLimit& limit) {
  return limit.bytes / 8;
}

}  // namespace

void MemoryLimiter::adopt_settings() {
  const Values& values = settings_.values();
  const std::uint64_t before = eviction_.limit().bytes;
  eviction_.adopt(*state_.store(), values.maxmemory_samples);
  if (eviction_.limit().bytes != before) reset_budget();
  state_.store()->access_clock().set_frequency_rules(values.lfu_log_factor, values.lfu_decay_minutes);
}

void MemoryLimiter::reset_budget() {
  reservations_.reset(slack_of(eviction_.limit()) / 4);
  granted_.reset();
  data_limit_.forget_grant();
}

// Proposes evictions until the data and `wanted` more bytes will fit the limit. Deleted values that are not freed yet
// are freed first, also on followers: under a stream of large overwrites, the usual one slice per event loop iteration
// does not keep up.
void MemoryLimiter::make_room(std::uint64_t wanted) {
  store::Store& store = *state_.store();
  constexpr std::uint64_t kGrowthPerByteMax = 32;  // of small elements, with room for the requests of one turn
  const std::uint64_t data_max = data_limit_.bytes();
  const std::uint64_t headroom = std::min(excess(data_max, store.used_memory()), machine_.free_budget());
  unchecked_bytes_ = excess(headroom / kGrowthPerByteMax, kPayloadMax);
  eviction_.stay_below(excess(data_max, data_limit_.margin()));
  for (int slice = 0; slice < kFreeSlicesMax && store.garbage() > 0 && unchecked_bytes_ == 0; ++slice) {
    store.free_some(kFreeBeforeEvicting);
  }
  if (!eviction_.limits() && reservations_.expected_bytes() == 0) return;
  // Nothing is in flight, so clear what lost batches have left behind: they are never reported as applied.
  if (!group_.applying() && group_.settled()) {
    reservations_.release_all();
    if (eviction_.under_way()) eviction_.forget();
  }
  // Once no open-ended write is in flight, a new grant spares the ordinary writes from being measured.
  if (state_.memory_budget().refunds_ordinary_writes() && !reservations_.has_open_ended() && !group_.applying() &&
      !eviction_is_suspended() && !group_.disk_full()) {
    grant(0);
  }
  for (int slice = 0; slice < kFreeSlicesMax && store.garbage() > 0 && eviction_.over(store, wanted); ++slice) {
    store.free_some(kFreeBeforeEvicting);
  }
  if (!eviction_.over(store, wanted) || group_.disk_full() || eviction_is_suspended() || store.garbage() > 0) return;
  const Slice slice(host_);
  do {
    const std::vector<std::string> words = eviction_.choose(store, state_.applied().value, wanted);
    if (words.empty()) return;
    group_.log(commands::CommandId::kEvict, words);
  } while (!slice.over());
}

// Returns true if memory is full and no key can be evicted. Whether a script needs memory is not known in advance, so
// while memory is full each script is first tried as a read, and its first write is refused if that write needs memory.
// A script whose first write needs none is logged, and then only the memory budget bounds it. For scripts in a
// transaction, the transaction's entry carries a flag that memory is full.
bool MemoryLimiter::lacks_memory() const {
  const store::Store& store = *state_.store();
  if (!group_.leading() || store.garbage() != 0 || eviction_.under_way()) return false;
  if (!eviction_.limits()) return exceeds_data_limit();
  if (writes_paused_ || (eviction_.evicts() && eviction_is_suspended())) return false;
  if (store.used_memory() < kEmptyBytes && eviction_.limit().bytes < kEmptyBytes) return true;
  return (eviction_.over(store) || exceeds_data_limit()) && eviction_.evictable_bytes(store) == 0;
}

bool MemoryLimiter::exceeds_data_limit(std::uint64_t bytes) const {
  return data_limit_.headroom() <= excess(bytes, data_limit_.margin());
}

// Returns true if a grant would be much too small, because deleted values are not freed yet.
bool MemoryLimiter::awaits_garbage() const {
  const store::Store& store = *state_.store();
  return store.garbage() != 0 &&
         data_limit_.headroom() < std::min(store.used_memory(), machine_.process().reserve_bytes());
}

bool MemoryLimiter::has_memory_for(const commands::MemoryDemand& demand, std::uint64_t unproposed) const {
  const std::uint64_t expected = reservations_.expected_bytes() + unproposed + reservations_.expected_bytes(demand);
  if (demand.open_ended != 0 && awaits_garbage()) return false;
  if (expected >= std::min(data_limit_.headroom(), machine_.free_with_quarters(1))) return false;
  return !eviction_.limits() ||
         state_.store()->used_memory() + expected <= eviction_.limit().bytes + slack_of(eviction_.limit());
}

MemoryLimiter::Admission MemoryLimiter::admit(std::uint64_t bytes, std::uint64_t unproposed) {
  const store::Store& store = *state_.store();
  const commands::MemoryLimit& limit = eviction_.limit();
  // Evicting everything would not help.
  if (eviction_.limits() && bytes > limit.with_margin()) return Admission::kRefuse;
  const std::uint64_t wanted = exceeds_data_limit(bytes) ? bytes : excess(bytes, slack_of(limit));
  make_room(wanted);
  if (reservations_.expected_bytes() + unproposed != 0 || eviction_.under_way() || awaits_garbage())
    return Admission::kWait;
  const bool will_free = store.garbage() != 0 || (eviction_.evicts() && eviction_is_suspended());
  if (will_free && eviction_.over(store, wanted)) return Admission::kWait;
  if (bytes != 0 && exceeds_data_limit(bytes)) return store.garbage() != 0 ? Admission::kWait : Admission::kRefuse;
  // Clients or a snapshot may hold the memory. A small write waits only while ClientBudget closes clients at once.
  if (machine_.is_automatic() && bytes > machine_.free_with_quarters(bytes < kSmallWriteBytes ? 2 : 1)) {
    machine_.sample();
    return Admission::kWait;
  }
  return !eviction_.limits() || bytes <= limit.headroom(store.used_memory()) ? Admission::kPropose : Admission::kRefuse;
}

// Logs a new ceiling for the memory budget, if it differs noticeably from the last one. Memory that eviction can free
// counts as available, up to maxmemory, because a full cache must be able to run SUNIONSTORE.
void MemoryLimiter::grant(std::uint64_t uncharged) {
  grant_for_machines();
  if (!eviction_.limits() || !group_.leading()) return;
  const store::Store& store = *state_.store();
  const commands::MemoryLimit& limit = eviction_.limit();
  const std::uint64_t kept = store.used_memory() - eviction_.evictable_bytes(store);
  const std::uint64_t available =
      std::max(limit.headroom(store.used_memory()), limit.bytes - std::min(kept, limit.bytes));
  const std::uint64_t bytes = available - std::min(available, reservations_.uncharged_bytes() + uncharged);
  const std::int64_t ceiling = state_.memory_budget().ceiling_for(bytes);
  const auto tolerance = static_cast<std::int64_t>(limit.margin() / 16);
  const Grant wanted{.ceiling = ceiling,
                     .per_write = eviction_.evicts() ? static_cast<std::int64_t>(available) : 0,
                     .refunds_above = state_.memory_budget().charged() + tolerance};
  // A grant is half the tolerance below the wanted values, so that it stays valid while they vary.
  const auto is_close = [&](std::int64_t Grant::* value) {
    return (*granted_).*value <= wanted.*value && (*granted_).*value >= wanted.*value - tolerance;
  };
  if (granted_ && is_close(&Grant::ceiling) && is_close(&Grant::per_write) && is_close(&Grant::refunds_above)) return;
  granted_ = Grant{.ceiling = wanted.ceiling - tolerance / 2,
                   .per_write = std::max<std::int64_t>(wanted.per_write - tolerance / 2, 0),
                   .refunds_above = wanted.refunds_above - tolerance / 2};
  group_.log(commands::CommandId::kGrantMemory,
             {"grant", std::to_string(limit.bytes), std::to_string(granted_->ceiling),
              std::to_string(granted_->per_write), std::to_string(granted_->refunds_above)});
}

void MemoryLimiter::grant_for_machines() {
  if (!machine_.known() || !group_.leading()) return;
  const std::optional<DataLimit::Grant> grant = data_limit_.next_grant(reservations_.uncharged_bytes());
  if (!grant) return;
  group_.log(commands::CommandId::kGrantMemory,
             {std::string(commands::kMachineGrant), std::to_string(grant->ceiling),
              std::to_string(grant->request_bytes), std::to_string(grant->inherited_bytes)});
}

bool MemoryLimiter::eviction_is_suspended() const {
  return writes_paused_ || !group_.may_close();
}

}  // namespace redraft::replica
