#include "server/tools/restore/snapshot_head.h"

#include <algorithm>
#include <string>
#include <string_view>

#include "server/replica/disk/snapshot_files.h"
#include "server/store/record_splitter.h"
#include "server/store/restorer.h"

namespace redraft::tools {

Result<std::unique_ptr<store::Store>> read_snapshot_head(snapshot::SnapshotReader& reader) {
  store::RecordSplitter splitter;
  std::string records;
  const auto append = [&records](store::Record record, std::string_view body) {
    records.push_back(static_cast<char>(record));
    store::put_bytes(records, body);
  };
  const auto keep_first = [&](store::Record record, std::string_view body) -> Status {
    if (records.empty()) append(record, body);
    return Done{};
  };
  for (reader.rewind(); records.empty();) {
    const Result<std::optional<snapshot::Chunk>> chunk = reader.next_chunk();
    if (!chunk) return chunk.error();
    if (!*chunk) return Error{ErrorCode::kCorrupt, reader.path() + " has no data"};
    if ((*chunk)->kind != replica::kStoreChunk) continue;
    if (const Status split = splitter.add((*chunk)->bytes, keep_first); !split) return split.error();
  }
  reader.rewind();
  append(store::Record::kEnd, {});
  store::Restorer restorer;
  if (const Status added = restorer.add(records); !added) return added.error();
  return restorer.finish();
}

bool may_have_keys(snapshot::SnapshotReader& reader) {
  constexpr std::size_t kKeylessMax = std::size_t{16} << 20;
  store::Restorer restorer;
  reader.rewind();
  for (std::size_t bytes = 0;;) {
    const Result<std::optional<snapshot::Chunk>> chunk = reader.next_chunk();
    if (!chunk || !*chunk) break;
    if ((*chunk)->kind != replica::kStoreChunk) continue;
    bytes += (*chunk)->bytes.size();
    if (bytes > kKeylessMax || !restorer.add((*chunk)->bytes)) break;
  }
  reader.rewind();
  const Result<std::unique_ptr<store::Store>> whole = restorer.finish();
  for (std::uint32_t db = 0; whole && db < (*whole)->database_count(); ++db) {
    if ((*whole)->counts(db).keys != 0) return true;
  }
  return !whole;
}

std::size_t count_voters(const raft::Configuration& members) {
  return static_cast<std::size_t>(std::ranges::count_if(members.members(), &raft::Member::voter));
}

}  // namespace redraft::tools
