#include "server/replica/disk/directory_report.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <map>
#include <utility>

#include "base/crc32c.h"
#include "base/little_endian.h"
#include "raft/stored.h"
#include "server/commands/feature_level.h"
#include "server/replica/cluster_id.h"
#include "server/replica/disk/log_contents.h"
#include "server/replica/disk/new_cluster.h"
#include "server/replica/state/entry_payload.h"
#include "server/replica/state/shards/copy_marks.h"
#include "server/replica/state/shards/map_changes.h"
#include "server/replica/state/shards/replaced_groups.h"
#include "snapshot/snapshot_directory.h"
#include "wal/inspect.h"

namespace redraft::replica {
namespace {

// Only if there is one: a lock would have to be created otherwise.
Result<std::unique_ptr<FileLock>> lock_if_any(FileSystem& files, const std::string& path) {
  if (!files.exists(path)) return Error{ErrorCode::kNotFound, path + ": no such directory"};
  if (!files.exists(path + "/lock")) return std::unique_ptr<FileLock>();
  return files.lock(path + "/lock");
}

class Reporter {
 public:
  Reporter(FileSystem& files, const std::string& path) : files_(files), path_(path) {}

  Result<DirectoryReport> run() {
    Result<std::unique_ptr<FileLock>> lock = lock_if_any(files_, path_);
    if (!lock) return lock.error();
    Status done = look_at_identity();
    if (done) done = look_at_snapshots();
    if (done) done = look_at_log();
    if (done) done = look_at_vote();
    if (done) done = look_at_mark();
    if (!done) return done.error();
    return std::move(out_);
  }

 private:
  void say(std::string line) { out_.lines.push_back(std::move(line)); }
  void blame(std::string line) { out_.damage.push_back(std::move(line)); }

  // Nothing: the file does not exist, or is damaged, which has been noted.
  Result<std::optional<std::string>> two_slots(const std::string& name) {
    const std::string path = path_ + "/" + name;
    auto look = wal::TwoSlotFile::look(files_, path);
    if (!look && look.error().code == ErrorCode::kNotFound) return std::optional<std::string>();
    if (!look) return look.error();
    if (look->damaged_slots == 2) blame(path + ": both copies are corrupt");
    if (look->damaged_slots == 1) say(path + ": one of two copies is corrupt; the next start repairs it");
    return std::move(look->value);
  }

  Status look_at_identity() {
    auto value = two_slots("identity");
    if (!value) return value.error();
    if (!*value) {
      if (out_.damage.empty()) say("No identity file: this is not a data directory, or no node has started in it yet");
      return Done{};
    }
    auto identity = wal::decode_identity(**value);
    if (!identity) return identity.error();
    out_.identity = *identity;
    say(fmt::format("Node {} of cluster {}, incarnation {}, started {} times", identity->node_id,
                    to_hex(identity->cluster_id), identity->incarnation, identity->boot));
    return Done{};
  }

  Status look_at_snapshots() {
    const std::string directory = path_ + "/snapshot";
    if (!files_.exists(directory)) return Done{};
    auto found = snapshot::list_snapshots(files_, directory);
    if (!found) return found.error();
    for (const snapshot::SnapshotFile& file : *found) {
      auto reader = snapshot::SnapshotReader::open(files_, file.path);
      Status verified = reader ? (*reader)->verify() : Status(reader.error());
      if (!verified && verified.error().code == ErrorCode::kUnsupported) return verified;
      if (!verified) {
        blame(verified.error().message);
        continue;
      }
      const snapshot::FileKey& key = (*reader)->key();
      say(fmt::format("Snapshot {}: up to entry {} of term {}, {} bytes, checksums match", file.path, key.index,
                      key.term, key.size));
      if (raft::LogIndex{key.index} <= out_.snapshot_index) continue;
      Result<raft::Configuration> members = raft::decode_configuration((*reader)->metadata().membership);
      if (!members) return members.error();
      out_.snapshot_index = raft::LogIndex{key.index};
      out_.last_term = raft::Term{key.term};
      out_.configuration = std::move(*members);
      out_.feature_level = static_cast<std::uint8_t>((*reader)->metadata().feature_level);
    }
    return Done{};
  }

  Status look_at_log() {
    LogContents contents(out_.snapshot_index, out_.last_term);
    const std::string directory = path_ + "/wal";
    if (files_.exists(directory)) {
      auto log = wal::inspect(files_, directory, [&](const wal::RecordView& record) { contents.add(record); });
      if (!log) return log.error();
      contents.finish(log->recovery);
      describe(*log);
      if (Status looked = look_at_extent(*log, contents); !looked) return looked;
      judge_damage(*log, contents);
      if (contents.malformed()) blame(directory + ": the log has records that this version cannot read");
    }
    for (const raft::Entry& entry : contents.entries) {
      if (entry.type != raft::EntryType::kConfiguration) {
        const Result<Payload> payload = read_payload(entry.payload.view());
        if (payload) out_.feature_level = payload->header.feature_level;
        continue;
      }
      Result<raft::Configuration> members = raft::decode_configuration(entry.payload.view());
      if (members) out_.configuration = std::move(*members);
    }
    if (!contents.entries.empty()) out_.last_term = contents.entries.back().term;
    out_.last_index = contents.last_index();
    out_.commit_index = std::max(contents.commit_index, out_.snapshot_index);
    out_.hard_state = contents.hard_state;
    say(fmt::format("Last entry: index {}, term {}; known committed up to index {}", out_.last_index.value,
                    out_.last_term.value, out_.commit_index.value));
    return Done{};
  }

  void describe(const wal::Inspection& log) {
    say(fmt::format("Log: {} segments, records {} to {}, known durable up to {}", log.segments,
                    log.recovery.first.value, log.recovery.last.value, log.recovery.watermark.value));
    if (!log.end_file.empty()) {
      say(fmt::format("The live records end at offset {} of {}", log.end_offset, log.end_file));
    }
    if (const auto& cut = log.recovery.cut) {
      say(
          fmt::format("A torn write at offset {} of {}, from record {} on: it was never acknowledged, and the next "
                      "start truncates it",
                      cut->offset, cut->file, cut->first_dropped.value));
    }
  }

  // What peers have brought back, or a snapshot covers, stays damaged where it was and harms nobody.
  void judge_damage(const wal::Inspection& log, const LogContents& contents) {
    log_has_vote_ = contents.hard_state_known();
    for (const wal::Damage& damage : log.recovery.damaged) {
      if (contents.hole()) {
        blame(damage.describe());
      } else {
        say(damage.describe() + "; no data is missing, because a snapshot or a repair has replaced it");
      }
    }
    if (contents.hole()) blame(contents.hole()->describe());
  }

  Status look_at_extent(const wal::Inspection& log, LogContents& contents) {
    auto value = two_slots("extent");
    if (!value) return value.error();
    if (!*value || (*value)->size() != 8) return Done{};
    const auto newest = load_little<std::uint64_t>((*value)->data());
    if (log.newest_segment < newest) {
      contents.lost_end(fmt::format("{}/wal: the newest segment, number {}, is missing", path_, newest));
    }
    return Done{};
  }

  Status look_at_vote() {
    const std::size_t before = out_.damage.size();
    auto value = two_slots("vote");
    if (!value) return value.error();
    if (*value) {
      Result<raft::HardState> state = raft::decode_hard_state(**value);
      if (!state) return state.error();
      if (state->term >= out_.hard_state.term) out_.hard_state = *state;
    }
    if (!*value && !log_has_vote_) blame("The current term and vote are lost");
    if (out_.damage.size() == before) {
      const raft::HardState& state = out_.hard_state;
      say(state.voted_for.value == 0
              ? fmt::format("Term {}, no vote", state.term.value)
              : fmt::format("Term {}, voted for node {}", state.term.value, state.voted_for.value));
    }
    return Done{};
  }

  Status look_at_mark() {
    auto value = two_slots("repair");
    if (!value) return value.error();
    if (!*value || (*value)->size() != 2) return Done{};
    out_.repair = static_cast<Repair>((**value)[1]);
    if (out_.repair != Repair::kNone)
      blame(fmt::format("The node is non-voting until it is repaired: {}", to_string(out_.repair)));
    return Done{};
  }

  FileSystem& files_;
  const std::string& path_;
  bool log_has_vote_ = true;
  DirectoryReport out_;
};

std::string meaning_of(const wal::RecordView& record) {
  switch (record.kind) {
    case kEntryRecord: {
      raft::LogIndex commit;
      const std::optional<raft::Entry> entry = decode_entry(record, commit);
      if (!entry) return ": an entry that cannot be read";
      const char* type = entry->type == raft::EntryType::kCommand     ? "commands"
                         : entry->type == raft::EntryType::kTermStart ? "term start"
                                                                      : "configuration";
      return fmt::format(": entry {} of term {}, {}, committed {}", entry->index.value, entry->term.value, type,
                         commit.value);
    }
    case kHardStateRecord: {
      Result<raft::HardState> state = raft::decode_hard_state(record.header);
      if (!state) return ": a vote that cannot be read";
      return fmt::format(": term {}, vote for {}", state->term.value, state->voted_for.value);
    }
    case kRestartRecord: {
      const std::string_view bytes = record.payload.view();
      Result<raft::SnapshotMetadata> behind =
          raft::decode_snapshot_metadata(bytes.substr(0, bytes.empty() ? 0 : bytes.size() - 1));
      if (!behind) return ": a restart that cannot be read";
      return fmt::format(": the log restarts after snapshot {}", behind->index.value);
    }
    case kRepairRecord:
      if (record.header.size() != 16) break;
      return fmt::format(": a repair begins after entry {}", load_little<std::uint64_t>(record.header.data()));
    default:
      break;
  }
  return ": unknown";
}

Status note_decision(FileSystem& files, const std::string& path, const std::string& decision) {
  const std::string name = path + "/recovery.txt";
  auto file = files.open(name, files.exists(name) ? OpenMode::kReadWrite : OpenMode::kCreateNew);
  if (!file) return file.error();
  auto size = (*file)->size();
  if (!size) return size.error();
  const std::string_view bytes = decision;
  Status done = (*file)->write_at(*size, std::span(&bytes, 1));
  if (done) done = (*file)->sync_data();
  if (done) done = files.sync_directory(path);
  return done;
}

// The entry that makes this node the only member, and everything before it committed. `report` then ends with it.
Status append_configuration(FileSystem& files, wal::DataDirectory& data, DirectoryReport& report,
                            const raft::Configuration& alone, std::uint64_t salt_seed) {
  Result<std::string> directory = data.log_directory();
  if (!directory) return directory.error();
  auto log = wal::Log::open(files, *directory, {.salt_seed = salt_seed}, [](const wal::RecordView&) {});
  if (!log) return log.error();
  const raft::Term term{std::max(report.hard_state.term, report.last_term).value + 1};
  const std::string behind = encode_repair(report.last_index, report.last_term);
  const std::string state = raft::encode_hard_state({term, raft::NodeId{}});
  const SharedBytes payload = SharedBytes::copy_of(raft::encode_configuration(alone));
  const std::uint32_t crc = crc32c(payload.view());
  std::string header(raft::kEntryHeaderSize, '\0');
  raft::encode_entry_header({report.last_index + 1, term, raft::EntryType::kConfiguration, crc, report.commit_index},
                            header.data());
  const std::vector<wal::Record> records = {
      {kRepairRecord, behind, {}, 0}, {kHardStateRecord, state, {}, 0}, {kEntryRecord, header, payload, crc}};
  if (auto written = (*log)->append(records); !written) return written.error();
  if (Status synced = (*log)->sync(); !synced) return synced;
  report.last_index = report.last_index + 1;
  report.last_term = term;
  auto vote = data.open_vote();
  if (!vote && vote.error().code != ErrorCode::kCorrupt) return vote.error();
  wal::TwoSlotFile file = vote ? std::move(*vote) : data.new_vote();
  return file.write(state);
}

// Appends an entry with the marks of the copy after the entry `last`.
Status append_marks(FileSystem& files, wal::DataDirectory& data, const DirectoryReport& last,
                    const wal::Identity& identity, const CopyMarks& marks, std::string_view replaced) {
  PayloadWriter writer;
  const std::string group(identity.cluster_id.begin(), identity.cluster_id.end());
  for (const std::string& note : marks.notes(group)) {
    const std::string change = encode_map_change(map_change::NoteMet{note});
    if (has(Feature::kShards, last.feature_level)) {
      writer.add({.id = commands::CommandId::kShardMap}, std::array{std::string_view(change)});
    }
  }
  if (!replaced.empty()) {
    writer.add({.id = commands::CommandId::kSetSetting},
               std::array<std::string_view, 3>{"0", kGroupsToReplace, replaced});
  }
  if (writer.empty()) return Done{};
  Result<std::string> directory = data.log_directory();
  if (!directory) return directory.error();
  auto log = wal::Log::open(files, *directory, {.salt_seed = identity.incarnation + 1}, [](const wal::RecordView&) {});
  if (!log) return log.error();
  const SharedBytes payload = writer.finish({.feature_level = last.feature_level, .seed = identity.incarnation});
  const std::uint32_t crc = crc32c(payload.view());
  std::string header(raft::kEntryHeaderSize, '\0');
  raft::encode_entry_header({last.last_index + 1, last.last_term, raft::EntryType::kCommand, crc, last.commit_index},
                            header.data());
  const wal::Record record{kEntryRecord, header, payload, crc};
  if (auto written = (*log)->append(std::span(&record, 1)); !written) return written.error();
  return (*log)->sync();
}

}  // namespace

Result<DirectoryReport> report_directory(FileSystem& files, const std::string& path) {
  return Reporter(files, path).run();
}

Status dump_directory(FileSystem& files, const std::string& path, const std::function<void(std::string_view)>& line) {
  Result<std::unique_ptr<FileLock>> lock = lock_if_any(files, path);
  if (!lock) return lock.error();
  std::map<wal::Sequence, std::string> meanings;
  auto log = wal::inspect(files, path + "/wal",
                          [&](const wal::RecordView& record) { meanings[record.sequence] = meaning_of(record); });
  if (!log) return log.error();
  return wal::dump(files, path + "/wal", line, [&meanings](wal::Sequence sequence) {
    const auto found = meanings.find(sequence);
    return found == meanings.end() ? std::string(": not part of the log any more") : found->second;
  });
}

Result<std::string> force_new_cluster(FileSystem& files, const std::string& path, const std::string& decision,
                                      const NewNames& random, Takeover takeover) {
  Result<DirectoryReport> report = report_directory(files, path);
  if (!report) return report.error();
  if (!report->identity) return Error{ErrorCode::kCorrupt, path + ": the identity file is missing or corrupt"};
  if (report->identity->node_id == 0) {
    return Error{ErrorCode::kInvalid, path + " never became a member of a cluster: it has no data to recover"};
  }
  Result<wal::DataDirectory> data = wal::DataDirectory::open(files, path);
  if (!data) return data.error();
  // A lone member leaves nobody behind. An interrupted recovery has already written the configuration of a new group.
  const std::string former = to_hex(report->identity->cluster_id);
  const bool has_others = report->configuration.members().size() > 1 || report->configuration.cluster_id() != former;
  const std::string replaced = has_others && takeover != Takeover::kNone ? former + " " : "";
  wal::Identity identity = *data->identity();
  assign_new_identity(identity, random);
  raft::Member self;
  self.id = raft::NodeId{identity.node_id};
  self.incarnation = raft::Incarnation{identity.incarnation};
  if (const raft::Member* known = report->configuration.find(self.id)) self.address = known->address;
  self.voter = true;
  const std::string cluster = to_hex(identity.cluster_id);
  const raft::Configuration alone(cluster, {self}, report->configuration.highest_id());
  Status done = append_configuration(files, *data, *report, alone, identity.incarnation);
  const CopyMarks marks{.recovered = true, .returns = takeover == Takeover::kOfShard};
  if (done) done = append_marks(files, *data, *report, identity, marks, replaced);
  if (done) {
    Result<RepairMark> mark = RepairMark::open(files, data->group_path());
    if (!mark) return mark.error();
    // A new incarnation has promised nothing, and what is missing is missing for good.
    done = mark->forget();
  }
  if (done) done = data->set_identity(identity);
  if (done) done = note_decision(files, path, decision + "new cluster " + cluster + "\n");
  if (!done) return done.error();
  return cluster;
}

}  // namespace redraft::replica
