#include "server/commands/memory/memory_budget.h"

#include <algorithm>
#include <optional>
#include <string>
#include <string_view>

#include "base/check.h"
#include "server/store/codec.h"
#include "server/store/part.h"
#include "server/store/store.h"

namespace redraft::commands {
namespace {

// The result of applying an entry of feature level 3 depends on these constants, so changing one needs a new level.
constexpr std::uint64_t kMarginMin = std::uint64_t{1} << 20;
constexpr std::uint64_t kTransientMin = std::uint64_t{64} << 20;
// maxmemory is capped at this value. No machine has more memory, and sums of sizes below the cap do not overflow.
constexpr std::uint64_t kLimitMax = std::uint64_t{1} << 56;

}  // namespace

MemoryLimit MemoryLimit::of(const store::Store& store) {
  return {store.follows() ? 0 : std::min(store.setting_number("maxmemory", 0), kLimitMax)};
}

std::uint64_t MemoryLimit::margin() const {
  return std::max(bytes / 4, kMarginMin);
}

std::uint64_t MemoryLimit::transient_max() const {
  return std::max(bytes / 2, kTransientMin);
}

MemoryBudget::ExtraMargin::ExtraMargin(MemoryBudget* budget)
    : budget_(budget == nullptr || budget->has_extra_margin() ? nullptr : budget) {
  if (budget_ == nullptr) return;
  budget_->extended_ceiling_ = budget_->ceiling_for(MemoryLimit::kExtraMargin) + budget_->remaining_below_limit();
}

MemoryBudget::ExtraMargin::~ExtraMargin() {
  if (budget_ != nullptr) budget_->extended_ceiling_.reset();
}

void MemoryBudget::load(const store::Store& store) {
  // A transaction can change settings, which loads the budget again. The transaction keeps its extra margin.
  const std::optional<std::int64_t> extended_ceiling = extended_ceiling_;
  *this = {};
  extended_ceiling_ = extended_ceiling;
  limit_ = MemoryLimit::of(store);
  grant_.ceiling = ceiling_for(limit_.with_margin());
  const std::optional<std::string> saved = store.setting(store::Store::kMemoryBudget);
  if (!saved) return;
  std::string_view rest = *saved;
  std::uint64_t for_limit = 0;
  std::uint64_t charged = 0;
  std::uint64_t ceiling = 0;
  ensure(store::take_number(rest, for_limit) && store::take_number(rest, charged) && store::take_number(rest, ceiling),
         "the saved memory budget has three numbers");
  charged_ = static_cast<std::int64_t>(charged);
  grant_.ceiling = for_limit == limit_.bytes ? static_cast<std::int64_t>(ceiling) : ceiling_for(limit_.with_margin());
  if (rest.empty()) return;
  std::uint64_t per_write = 0;
  std::uint64_t refunds_above = 0;
  ensure(store::take_number(rest, per_write) && store::take_number(rest, refunds_above),
         "a saved memory budget of level 4 has five numbers");
  ensure(rest.empty() ||
             store::Decoder(rest)(overhead_, machine_.ceiling, machine_.request_bytes, machine_.inherited_bytes).done(),
         "a saved memory budget of level 6 has nine numbers");
  if (for_limit != limit_.bytes) return;
  grant_.per_write = static_cast<std::int64_t>(per_write);
  grant_.refunds_above = static_cast<std::int64_t>(refunds_above);
}

void MemoryBudget::write(store::Store& store) {
  std::string saved;
  store::put_number(saved, limit_.bytes);
  store::put_number(saved, static_cast<std::uint64_t>(charged_));
  store::put_number(saved, static_cast<std::uint64_t>(grant_.ceiling));
  if (grant_.per_write != 0 || grant_.refunds_above != Grant::kNever || machine_.request_bytes != 0) {
    store::put_number(saved, static_cast<std::uint64_t>(grant_.per_write));
    store::put_number(saved, static_cast<std::uint64_t>(grant_.refunds_above));
  }
  if (machine_.request_bytes != 0) {
    saved += store::Encoder()(overhead_, machine_.ceiling, machine_.request_bytes, machine_.inherited_bytes).take();
  }
  store.set_setting(store::Store::kMemoryBudget, saved);
  changed_ = false;
}

std::int64_t MemoryBudget::remaining_on_machines() const {
  return machine_.request_bytes == 0 ? std::int64_t{kLimitMax}
                                     : std::max<std::int64_t>(machine_.ceiling - machine_charged(), 0);
}

std::int64_t MemoryBudget::remaining_below_limit() const {
  if (limit_.bytes == 0) return kLimitMax;
  if (extended_ceiling_) return std::max<std::int64_t>(*extended_ceiling_ - charged_, 0);
  return std::max(grant_.ceiling - charged_, overdrawn() ? 0 : grant_.per_write);
}

void MemoryBudget::stop_evicting() {
  changed_ = changed_ || grant_.per_write != 0;
  grant_.per_write = 0;
}

void MemoryBudget::charge(std::int64_t bytes, std::uint64_t overhead) {
  if (bytes == 0) return;
  charged_ += bytes;
  if (machine_.request_bytes != 0 && bytes > 0) overhead_ += static_cast<std::int64_t>(overhead);
  changed_ = true;
}

void MemoryBudget::grant(const MachineGrant& grant) {
  machine_ = grant;
  changed_ = true;
}

void MemoryBudget::grant(std::uint64_t for_limit, const Grant& grant) {
  if (for_limit != limit_.bytes) return;
  grant_ = grant;
  changed_ = true;
}

std::int64_t MemoryBudget::ceiling_for(std::uint64_t bytes) const {
  return charged_ + static_cast<std::int64_t>(bytes);
}

}  // namespace redraft::commands
