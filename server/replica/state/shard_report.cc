#include "server/replica/state/shard_report.h"

#include "server/store/slot.h"

namespace redraft::replica {

void ShardReport::encode(store::Encoder& to) const {
  to.number(keys).number(data_bytes).number(locks).number(oldest_lock_ms).number(oldest_lock_coordinator);
  to.number(moves.size());
  for (const auto& [target, slots] : moves) to.number(target).number(slots);
  to.flag(last_job_failed).bytes(machine).flag(wants_transfer);
}

ShardReport ShardReport::decode(store::Decoder& from) {
  ShardReport report{from.number(), from.number(), from.number(), from.number(), from.number32()};
  for (std::size_t count = from.count(); count > 0 && from.ok(); --count) {
    const store::ShardId target = from.number32();
    report.moves[target] = from.number32(store::kSlotCount);
  }
  report.last_job_failed = from.flag();
  report.machine = from.bytes().substr(0, kMachineMax);
  report.wants_transfer = from.flag();
  return report;
}

}  // namespace redraft::replica
