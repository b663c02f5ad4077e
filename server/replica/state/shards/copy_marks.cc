#include "server/replica/state/shards/copy_marks.h"

#include "base/hex.h"
#include "server/replica/state/shards/map_records.h"

namespace redraft::replica {
namespace {

constexpr std::string_view kRecoveredMark = "recovered";
constexpr std::string_view kReturnsMark = "returns";
constexpr std::string_view kGaveUpMark = "gave-up";
constexpr std::string_view kWitnessMark = "witness/";

std::string prefix_of_marks(std::string_view group) {
  return std::string(CopyMarks::kPrefix) + to_hex(group) + "/";
}

}  // namespace

CopyMarks CopyMarks::read(const store::ShardState& state, std::string_view group) {
  CopyMarks marks;
  const std::string prefix = prefix_of_marks(group);
  for (auto record = state.records.lower_bound(prefix);
       record != state.records.end() && record->first.starts_with(prefix); ++record) {
    const std::string_view mark = std::string_view(record->first).substr(prefix.size());
    marks.recovered = marks.recovered || mark == kRecoveredMark;
    marks.returns = marks.returns || mark == kReturnsMark;
    marks.gave_up = marks.gave_up || mark == kGaveUpMark;
    if (mark.starts_with(kWitnessMark)) marks.witnesses.emplace_back(mark.substr(kWitnessMark.size()));
  }
  return marks;
}

std::vector<std::string> CopyMarks::notes(std::string_view group) const {
  const std::string prefix = prefix_of_marks(group).substr(map_record::kMet.size());
  std::vector<std::string> all;
  if (recovered) all.push_back(prefix + std::string(kRecoveredMark));
  if (returns) all.push_back(prefix + std::string(kReturnsMark));
  if (gave_up) all.push_back(prefix + std::string(kGaveUpMark));
  for (const std::string& address : witnesses) all.push_back(std::string(prefix).append(kWitnessMark).append(address));
  return all;
}

}  // namespace redraft::replica
