#include "server/tools/restore/archived_node.h"

#include <algorithm>
#include <filesystem>
#include <limits>
#include <optional>
#include <set>
#include <system_error>
#include <tuple>
#include <utility>

#include "base/hex.h"
#include "raft/stored.h"
#include "server/replica/state/entry_payload.h"
#include "server/replica/state/shards/map_changes.h"
#include "server/tools/restore/snapshot_head.h"

namespace redraft::tools {
namespace {

constexpr int kArchiveDepthMax = 3;
constexpr std::uint64_t kEndOfArchive = std::numeric_limits<std::uint64_t>::max();

// Follows the shard map through a log, and ignores all other commands.
struct MapFollower {
  std::unique_ptr<store::Store> head = std::make_unique<store::Store>(store::Options{});
  std::string group = {};
  std::size_t voters = 0;
  std::uint64_t since_index = 0;
  std::uint64_t since_ms = 0;
  std::uint64_t former_cluster = 0;
  bool changed_place = false;

  [[nodiscard]] ArchivedNode::Place place() const { return ArchivedNode::Place::of(head->shards()); }

  void note_configuration(std::string_view bytes) {
    const Result<raft::Configuration> configuration = raft::decode_configuration(bytes);
    if (!configuration || configuration->cluster_id().empty()) return;
    group = configuration->cluster_id();
    voters = count_voters(*configuration);
  }

  Status load(FileSystem& files, const std::string& path) {
    const auto reader = snapshot::SnapshotReader::open(files, path);
    Result<std::unique_ptr<store::Store>> read = reader ? read_snapshot_head(**reader) : reader.error();
    if (!read) return read.error();
    head = std::move(*read);
    note_configuration((*reader)->metadata().membership);
    return Done{};
  }

  void apply(const raft::Entry& entry) {
    if (entry.type == raft::EntryType::kConfiguration) return note_configuration(entry.payload.view());
    const Result<replica::Payload> payload = replica::read_payload(entry.payload.view());
    if (!payload) return;
    head->set_feature_level(payload->header.feature_level);
    replica::CommandReader reader(payload->commands);
    std::vector<std::string_view> arguments;
    for (replica::CommandHeader header; reader.next(header, arguments);) {
      if (header.id != commands::CommandId::kShardMap) continue;
      const ArchivedNode::Place before = place();
      replica::apply_map_change(*head, entry.index.value, arguments);
      if (before == place()) continue;
      changed_place = true;
      former_cluster = before.cluster;
      since_index = before.cluster == 0 ? 0 : entry.index.value;
      since_ms = before.cluster == 0 ? 0 : payload->header.clock_ms;
    }
  }

  // Stops silently at a corrupt file, which `node` notes.
  Status follow(FileSystem& files, ArchivedNode& node, std::uint64_t after, std::uint64_t last) {
    const Status read = node.read_log(files, after, [&](const raft::Entry& entry) {
      apply(entry);
      return entry.index.value < last;
    });
    return read || read.error().code == ErrorCode::kCorrupt ? Done{} : read;
  }
};

// Finds the entry with which the group has taken its place, if that lies before the newest snapshot.
Status find_change_of_place(FileSystem& files, ArchivedNode& node) {
  const std::vector<replica::ArchivedSnapshot> snapshots = node.contents.snapshots;
  const auto first_here = std::ranges::partition_point(snapshots, [&](const replica::ArchivedSnapshot& file) {
    MapFollower probe;
    return probe.load(files, file.path) && probe.place() != node.place;
  });
  if (first_here == snapshots.end()) return Done{};
  MapFollower map;
  const bool has_earlier = first_here != snapshots.begin();
  if (Status loaded = has_earlier ? map.load(files, std::prev(first_here)->path) : Done{}; !loaded) return loaded;
  const std::uint64_t after = has_earlier ? std::prev(first_here)->index : 0;
  if (Status followed = map.follow(files, node, after, first_here->index); !followed) return followed;
  if (map.place() == node.place) {
    node.since_index = map.since_index;
    node.since_ms = map.since_ms;
    node.former_cluster = map.former_cluster;
  } else if (map.place().cluster != 0) {
    node.since_index = first_here->index;
    node.since_ms = first_here->clock_ms;
  }
  return Done{};
}

Status collect_archive_folders(FileSystem& files, const std::string& path, int depth, std::vector<std::string>& found) {
  const Result<std::vector<std::string>> names = files.list(path);
  if (!names) return names.error();
  if (replica::is_archive(files, path)) {
    found.push_back(path);
    return Done{};
  }
  // The snapshots and the log of a data directory are no archive, but its archive-dir may lie inside it.
  const bool of_a_node = files.exists(path + "/wal");
  for (const std::string& name : *names) {
    const std::string child = path + (path.ends_with('/') ? "" : "/") + name;
    std::error_code unknown;
    if (depth == kArchiveDepthMax || !std::filesystem::is_directory(child, unknown)) continue;
    if (name == "lost+found" || (of_a_node && (name == "wal" || name == "snapshot"))) continue;
    if (Status listed = collect_archive_folders(files, child, depth + 1, found); !listed) return listed;
  }
  return Done{};
}

// Returns the span for which `rank` returns the highest value, among those for which it returns any.
template <class Rank>
ArchiveSpan best_span(const std::vector<ArchivedNode*>& nodes, Rank rank) {
  ArchiveSpan best;
  for (ArchivedNode* const node : nodes) {
    for (const replica::RestorableRange& range : node->ranges()) {
      const auto value = rank(*node, range);
      if (value && (best.node == nullptr || value > rank(*best.node, best.range))) best = {node, range};
    }
  }
  return best;
}

}  // namespace

ArchivedNode::Place ArchivedNode::Place::of(const store::ShardState& state) {
  return {replica::cluster_record(state).id, state.self,
          to_hex(replica::find_record(state, replica::map_record::kGroup))};
}

Result<ArchivedNode> ArchivedNode::survey(FileSystem& files, const std::string& folder) {
  // A running node adds files first and updates the manifest last.
  const Result<replica::ArchiveManifest> manifest = replica::ArchiveManifest::read(files, folder);
  Result<replica::ArchiveContents> listed = replica::ArchiveContents::list(files, folder);
  if (!listed) return listed.error();
  ArchivedNode node;
  node.contents = std::move(*listed);
  node.known_last_index = manifest ? node.contents.last_index() : kEndOfArchive;
  node.damage = manifest ? node.contents.missing(*manifest) : std::vector{manifest.error().message};
  for (const replica::ArchiveContents::Unreadable& file : node.contents.unreadable) {
    if (file.error.code == ErrorCode::kUnsupported) return file.error;
    node.damage.push_back(file.error.message);
    node.known_last_index = std::max(node.known_last_index, file.index);
  }
  if (manifest) {
    node.idle_until_ms = manifest->idle_until_ms;
    node.interval_ms = manifest->interval_ms;
    for (const auto& [index, time_ms] : manifest->idle_until_ms) {
      node.known_last_index = std::max(node.known_last_index, index);
    }
  }
  const std::string trimmed = folder.substr(0, folder.find_last_not_of('/') + 1);
  node.timeline = replica::parse_timeline_name(trimmed);
  const std::string name = trimmed.substr(trimmed.rfind('/') + 1);

  MapFollower map{.group = name.substr(0, name.find('-'))};
  while (!node.contents.snapshots.empty()) {
    const Status loaded = map.load(files, node.contents.snapshots.back().path);
    if (loaded) break;
    const Error error = node.discard(node.contents.snapshots.back().path, loaded.error());
    if (error.code != ErrorCode::kCorrupt) return error;
  }
  const std::uint64_t base = node.contents.snapshots.empty() ? 0 : node.contents.snapshots.back().index;
  if (const Status followed = map.follow(files, node, base, kEndOfArchive); !followed) return followed.error();
  const store::ShardState& state = map.head->shards();
  node.group = map.group;
  node.voters = map.voters;
  node.place = map.place();
  node.term_base = replica::term_base(state);
  node.several = state.several;
  node.unjoined = state.active() && node.place.cluster == 0;
  node.since_index = map.since_index;
  node.since_ms = map.since_ms;
  node.former_cluster = map.former_cluster;
  if (node.is_copy()) {
    node.since_index = node.since_ms = 0;
  } else if (node.place.cluster != 0 && !map.changed_place) {
    if (const Status found = find_change_of_place(files, node); !found) return found.error();
  }
  return node;
}

std::vector<replica::RestorableRange> ArchivedNode::ranges() const {
  std::vector<replica::RestorableRange> found = contents.ranges(idle_until_ms);
  std::erase_if(found, [this](const replica::RestorableRange& range) { return range.last_index < since_index; });
  if (!found.empty() && found.front().first_index < since_index) {
    found.front().first_index = since_index;
    found.front().first_ms = since_ms;
  }
  return found;
}

const replica::ArchivedSnapshot* ArchivedNode::base_for(std::uint64_t index, std::uint64_t time_ms) const {
  std::uint64_t first = 0;
  for (const replica::RestorableRange& range : contents.ranges({})) {
    if (range.first_index <= index) first = range.first_index;
  }
  const bool from_origin = first == 1 && contents.origin_ms != 0;
  const replica::ArchivedSnapshot* base = nullptr;
  for (const replica::ArchivedSnapshot& file : contents.snapshots) {
    if (file.index < first || file.index > index) continue;
    if (file.clock_ms <= time_ms || file.index <= since_index || (base == nullptr && !from_origin)) base = &file;
  }
  return base;
}

Status ArchivedNode::read_log(FileSystem& files, std::uint64_t after, const replica::EntryVisitor& visitor) {
  bool wanted = true;
  for (const replica::ArchivedLog& log : contents.logs) {
    if (!wanted || log.first > after + 1) break;
    if (log.last <= after) continue;
    const Status read = replica::read_archived_log(files, log, [&](const raft::Entry& entry) {
      if (entry.index.value <= after) return true;
      after = entry.index.value;
      wanted = visitor(entry);
      return wanted;
    });
    if (!read) return discard(log.path, read.error());
  }
  return Done{};
}

Error ArchivedNode::discard(std::string file, Error error) {
  if (error.code != ErrorCode::kCorrupt && error.code != ErrorCode::kNotFound) return error;
  std::erase_if(contents.snapshots, [&](const replica::ArchivedSnapshot& one) { return one.path == file; });
  std::erase_if(contents.logs, [&](const replica::ArchivedLog& one) { return one.path == file; });
  damage.push_back(error.message);
  return {ErrorCode::kCorrupt, std::move(error.message)};
}

Result<std::vector<std::string>> find_archive_folders(FileSystem& files, const std::vector<std::string>& paths) {
  std::vector<std::string> found;
  for (const std::string& path : paths) {
    const std::size_t before = found.size();
    if (const Status listed = collect_archive_folders(files, path, 0, found); !listed) return listed.error();
    if (found.size() == before) return Error{ErrorCode::kNotFound, path + " is not an archive"};
  }
  std::set<std::string> seen;
  std::erase_if(found, [&seen](const std::string& folder) { return !seen.insert(folder).second; });
  return found;
}

ArchiveSpan span_at_time(const std::vector<ArchivedNode*>& nodes, std::uint64_t time_ms) {
  return best_span(nodes, [time_ms](const ArchivedNode& node, const replica::RestorableRange& range) {
    const std::tuple rank(node.term_base, std::min(range.last_ms, time_ms), node.timeline.number, ~range.first_index,
                          range.last_index);
    return range.first_ms <= time_ms ? std::optional(rank) : std::nullopt;
  });
}

ArchiveSpan span_at_index(const std::vector<ArchivedNode*>& nodes, std::uint64_t index) {
  return best_span(nodes, [index](const ArchivedNode& node, const replica::RestorableRange& range) {
    const std::tuple rank(node.term_base, node.timeline.number, range.last_index);
    return range.first_index <= index && index <= range.last_index ? std::optional(rank) : std::nullopt;
  });
}

ArchiveSpan earliest_span(const std::vector<ArchivedNode*>& nodes) {
  return best_span(nodes, [](const ArchivedNode& /*node*/, const replica::RestorableRange& range) {
    return std::optional(std::pair(~range.first_ms, range.last_ms));
  });
}

Result<std::uint64_t> clock_after(FileSystem& files, const ArchiveSpan& span, std::uint64_t index) {
  std::uint64_t clock_ms = span.range.first_ms;
  const std::uint64_t after = index > span.range.first_index ? index - 1 : index;
  const Status read = span.node->read_log(files, after, [&](const raft::Entry& entry) {
    clock_ms = replica::clock_of(entry, clock_ms);
    return entry.index.value <= index || entry.type == raft::EntryType::kConfiguration;
  });
  if (!read) return read.error();
  return clock_ms;
}

}  // namespace redraft::tools
