#pragma once

#include <algorithm>
#include <cstdint>
#include <limits>
#include <optional>

namespace redraft::store {
class Store;
}

namespace redraft::commands {

// maxmemory and the bounds that follow from it (docs/reference/configuration.md, "Memory").
struct MemoryLimit {
  // How much more than a single command a script or transaction may add. Redis would let it finish, so ending and
  // undoing it is only the last defence against running out of memory.
  static constexpr std::uint64_t kExtraMargin = std::uint64_t{64} << 20;

  std::uint64_t bytes = 0;  // 0: no limit

  // Returns the cluster's maxmemory. There is no limit while the cluster replicates from another server, as with
  // Redis's replica-ignore-maxmemory.
  [[nodiscard]] static MemoryLimit of(const store::Store& store);

  // How far a single command may take the data past the limit.
  [[nodiscard]] std::uint64_t margin() const;
  [[nodiscard]] std::uint64_t with_margin() const { return bytes + margin(); }
  // How much a single command may add to a data set of `used` bytes, if nothing is evicted.
  [[nodiscard]] std::uint64_t headroom(std::uint64_t used) const {
    return margin() + (used < bytes ? bytes - used : 0);
  }
  // Returns the maximum size of a reply or of working memory, for commands that can need more than the size of the
  // data.
  [[nodiscard]] std::uint64_t transient_max() const;
};

// How many bytes commands may still add at apply. This is replicated state, so every node refuses the same command.
//
// A node's measured memory use cannot decide which command is refused, because it depends on when that node freed
// expired and deleted values. So commands are charged their nominal size (memory_claims.h), which depends on the live
// data only, and the leader logs the ceiling that the sum of all charges may reach. Commands that were in flight when
// the leader measured its memory are charged against the same ceiling.
class MemoryBudget {
 public:
  // The values of a kGrantMemory command. The last two exist with kNetGrowthBudget.
  struct Grant {
    static constexpr std::int64_t kNever = std::numeric_limits<std::int64_t>::max();
    std::int64_t ceiling = 0;
    // If it is not 0, the policy evicts, and each write may add this many bytes whatever the others have added.
    std::int64_t per_write = 0;
    // While the sum of all charges is above this value, ordinary writes are measured too (`refunds_ordinary_writes`).
    std::int64_t refunds_above = kNever;
  };

  // The values of a kGrantMemory command about the machines, which needs kMachineBudget. They hold whatever maxmemory
  // is.
  struct MachineGrant {
    std::int64_t ceiling = 0;           // for `machine_charged`
    std::uint64_t request_bytes = 0;    // for the reply and the working memory of one request; 0 before the first grant
    std::uint64_t inherited_bytes = 0;  // the data may keep this size, which they had before there was a limit
  };

  // While an object of this class exists, one script or transaction may add MemoryLimit::kExtraMargin more than
  // remained when it began. A nested object, for a script in a transaction, has no effect.
  class ExtraMargin {
   public:
    // `budget` may be null.
    explicit ExtraMargin(MemoryBudget* budget);
    ~ExtraMargin();
    ExtraMargin(const ExtraMargin&) = delete;
    ExtraMargin& operator=(const ExtraMargin&) = delete;

   private:
    MemoryBudget* budget_;
  };

  // Reads maxmemory and the budget from the store. If maxmemory has changed since the budget was saved, the budget is
  // reset as if the data set were empty, until the leader logs a new ceiling.
  void load(const store::Store& store);
  // Writes the budget into the store, for snapshots. Must be called after each entry, and before `load`.
  void save(store::Store& store) {
    if (changed_) write(store);
  }

  [[nodiscard]] const MemoryLimit& limit() const { return limit_; }
  [[nodiscard]] std::int64_t charged() const { return charged_; }
  // Returns how many bytes the running command may add.
  [[nodiscard]] std::int64_t remaining() const { return std::min(remaining_below_limit(), remaining_on_machines()); }
  [[nodiscard]] std::int64_t remaining_below_limit() const;
  [[nodiscard]] std::int64_t remaining_on_machines() const;
  [[nodiscard]] bool active() const { return limit_.bytes != 0 || machine_.request_bytes != 0; }
  [[nodiscard]] const MachineGrant& machine() const { return machine_; }
  [[nodiscard]] std::int64_t machine_charged() const { return charged_ + overhead_; }
  [[nodiscard]] std::uint64_t request_bytes() const {
    return machine_.request_bytes != 0 ? machine_.request_bytes : active() ? limit_.transient_max() : ~std::uint64_t{0};
  }
  // Returns true if earlier writes have added more than the leader expected, so that a new write must not begin.
  [[nodiscard]] bool overdrawn() const { return charged_ > grant_.ceiling && !extended_ceiling_ && limit_.bytes != 0; }
  // Returns true while open-ended writes have added a noticeable amount that the leader had not seen at its last grant.
  // A DEL or LTRIM that frees it again must then be refunded. Otherwise ordinary writes save the cost of measuring.
  [[nodiscard]] bool refunds_ordinary_writes() const { return charged_ > grant_.refunds_above; }
  [[nodiscard]] bool has_extra_margin() const { return extended_ceiling_.has_value(); }
  // Returns true if an overdraft is paid back by evicting keys at apply (evict.h), and not by refusing writes.
  [[nodiscard]] bool evicts() const { return grant_.per_write != 0; }
  // Call it when no key is left to evict. Writes are then refused until the next grant.
  void stop_evicting();

  // Charges `bytes` to the budget. A negative value is a refund. Only the machines are charged the `overhead`, by which
  // the real size may exceed the nominal one.
  void charge(std::int64_t bytes, std::uint64_t overhead = 0);
  void grant(const MachineGrant& grant);
  // Adopts a logged grant, unless the leader computed it for a different maxmemory.
  void grant(std::uint64_t for_limit, const Grant& grant);
  // Returns the ceiling at which commands may add `bytes` to what has been charged so far.
  [[nodiscard]] std::int64_t ceiling_for(std::uint64_t bytes) const;

 private:
  void write(store::Store& store);

  MemoryLimit limit_;
  std::int64_t charged_ = 0;
  Grant grant_;
  MachineGrant machine_;
  std::int64_t overhead_ = 0;
  std::optional<std::int64_t> extended_ceiling_;  // set only during a command, by ExtraMargin
  bool changed_ = false;
};

}  // namespace redraft::commands
