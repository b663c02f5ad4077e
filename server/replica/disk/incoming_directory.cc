#include "server/replica/disk/incoming_directory.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <vector>

#include "server/replica/cluster_id.h"
#include "server/replica/disk/directory_report.h"

namespace redraft::replica {
namespace {

// The two stages of an installation. In the first the node's own files are deleted, and in the second the received
// files take their place.
constexpr const char* kClearingRecord = "/incoming/clearing";
constexpr const char* kMovingRecord = "/incoming/moving";
constexpr std::array kIncomingFolders{"/wal", "/snapshot"};
constexpr std::uint64_t kIncomingSyncInterval_bytes = std::uint64_t{32} << 20;

bool is_name_of_data_file(std::string_view name) {
  if (name == "identity" || name == "vote") return true;
  if (!name.starts_with("wal/") && !name.starts_with("snapshot/")) return false;
  name.remove_prefix(name.find('/') + 1);
  const auto is_plain = [](char c) { return (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || c == '-' || c == '.'; };
  return !name.empty() && name.size() <= 100 && name.front() != '.' && std::ranges::all_of(name, is_plain);
}

}  // namespace

Status IncomingDirectory::execute(const Step& step) {
  Status done = Done{};
  switch (step.kind) {
    case Step::Kind::kBegin:
      return begin(step.number);
    case Step::Kind::kInstall:
      return install(step.bytes);
    case Step::Kind::kFinish:
      return files_.exists(path_ + kInstalledRecord) ? rename_record(kInstalledRecord, kFinishedRecord) : done;
    case Step::Kind::kDiscard:
      return discard();
    case Step::Kind::kWrite:
    case Step::Kind::kVerify:
      if (!receiving_) return invalid_input("no transfer is in progress");
      done = step.kind == Step::Kind::kWrite ? write(step) : verify(step.number, step.bytes);
      break;
  }
  // The next transfer deletes whatever this leaves behind, and the first error is the one to report.
  if (!done) static_cast<void>(discard());
  return done;
}

Status IncomingDirectory::begin(std::uint64_t bytes) {
  if (Status discarded = discard(); !discarded) return discarded;
  const Result<std::uint64_t> free = files_.free_bytes(path_);
  if (!free) return free.error();
  if (*free < bytes) {
    return Error{ErrorCode::kNoSpace,
                 fmt::format("the disk is too full: the data needs {} bytes, and {} has {} free", bytes, path_, *free)};
  }
  for (const char* folder : kIncomingFolders) {
    if (Status made = files_.make_directories(incoming() + folder); !made) return made;
  }
  receiving_ = true;
  missing_bytes_ = bytes;
  return Done{};
}

Status IncomingDirectory::write(const Step& step) {
  if (!is_name_of_data_file(step.name)) return invalid_input("a data directory has no file of that name");
  if (step.bytes.size() > missing_bytes_) return invalid_input("the files are larger than announced");
  if (step.name != file_name_) {
    if (Status closed = close_file(); !closed) return closed;
    Result<std::unique_ptr<File>> file = files_.open(incoming() + "/" + step.name, OpenMode::kCreateNew);
    if (!file) return file.error();
    file_ = std::move(*file);
    file_name_ = step.name;
    file_bytes_ = 0;
  }
  if (step.number != file_bytes_) {
    return invalid_input(fmt::format("{} continues at offset {}, not at {}", step.name, file_bytes_, step.number));
  }
  if (Status written = file_->write_at(file_bytes_, std::array{std::string_view(step.bytes)}); !written) return written;
  file_bytes_ += step.bytes.size();
  missing_bytes_ -= step.bytes.size();
  unsynced_bytes_ += step.bytes.size();
  if (unsynced_bytes_ < kIncomingSyncInterval_bytes) return Done{};
  unsynced_bytes_ = 0;
  return file_->sync_data();
}

Status IncomingDirectory::close_file() {
  file_name_.clear();
  unsynced_bytes_ = 0;
  const std::unique_ptr<File> file = std::move(file_);
  return file == nullptr ? Status(Done{}) : file->sync_data();
}

Status IncomingDirectory::verify(std::uint64_t node, std::string_view record) {
  receiving_ = false;
  if (missing_bytes_ != 0) return invalid_input(fmt::format("{} bytes have not arrived", missing_bytes_));
  if (Status closed = close_file(); !closed) return closed;
  const std::string folder = incoming();
  const Result<DirectoryReport> report = report_directory(files_, folder);
  if (!report) return report.error();
  if (!report->damage.empty()) return Error{ErrorCode::kCorrupt, report->damage.front()};
  const wal::Identity identity = report->identity.value_or(wal::Identity{});
  const raft::Configuration& members = report->configuration;
  if (identity.cluster_id == ClusterId{} || identity.node_id != node || members.members().size() != 1 ||
      !members.is_recorded(raft::NodeId{node}, raft::Incarnation{identity.incarnation})) {
    return invalid_input(fmt::format("the files are not the directory of a cluster whose only node is {}", node));
  }
  Result<std::unique_ptr<File>> file = files_.open(folder + "/record.tmp", OpenMode::kCreateNew);
  Status done = file ? (*file)->write_at(0, std::array{record}) : file.error();
  if (done) done = (*file)->sync_data();
  for (const char* part : {"/wal", "/snapshot", ""}) {
    if (done) done = files_.sync_directory(folder + part);
  }
  return done ? rename_record("/incoming/record.tmp", kVerifiedRecord) : done;
}

Status IncomingDirectory::install(std::string_view record) {
  std::string stored(record.size() + 1, '\0');
  const Result<std::unique_ptr<File>> file = files_.open(path_ + kVerifiedRecord, OpenMode::kRead);
  const Result<std::size_t> size = file ? (*file)->read_at(0, stored) : file.error();
  if (!size && size.error().code != ErrorCode::kNotFound) return invalid_input(size.error().message);
  if (!size || stored.substr(0, *size) != record) return invalid_input("this node has not received that restore");
  return rename_record(kVerifiedRecord, kClearingRecord);
}

Status IncomingDirectory::discard() {
  receiving_ = false;
  file_.reset();
  file_name_.clear();
  if (!files_.exists(incoming())) return Done{};
  // The record is deleted first, so that it never describes incomplete files.
  Status done = Done{};
  for (const char* name : {kVerifiedRecord, "/incoming/record.tmp", "/incoming/identity", "/incoming/vote"}) {
    if (!done || !files_.exists(path_ + name)) continue;
    done = files_.remove(path_ + name);
    if (done) done = files_.sync_directory(incoming());
  }
  for (const char* folder : kIncomingFolders) {
    if (done) done = remove_files_in(incoming() + folder);
  }
  return done;
}

Status IncomingDirectory::settle(wal::DataDirectory& directory) {
  if (!files_.exists(incoming())) return Done{};
  // The last process may have renamed the record without making that durable.
  Status done = files_.sync_directory(incoming());
  if (done && files_.exists(path_ + kClearingRecord)) {
    done = remove_own_files();
    if (done) done = rename_record(kClearingRecord, kMovingRecord);
  }
  if (done && files_.exists(path_ + kMovingRecord)) {
    // After a power failure, a rename between two folders may have left both names.
    done = files_.exists(path_ + kInstalledRecord) ? files_.remove(path_ + kMovingRecord) : move_files(directory);
    if (done) done = files_.sync_directory(incoming());
  }
  const bool has_cluster = directory.identity() && directory.identity()->cluster_id != ClusterId{};
  return done && has_cluster ? discard() : done;
}

Status IncomingDirectory::remove_own_files() {
  for (const char* folder : kIncomingFolders) {
    if (Status removed = remove_files_in(path_ + folder); !removed) return removed;
  }
  for (const char* name : {"/vote", "/extent", "/repair", "/unsynced", kInstalledRecord, kFinishedRecord}) {
    if (!files_.exists(path_ + name)) continue;
    if (Status removed = files_.remove(path_ + name); !removed) return removed;
  }
  return files_.sync_directory(path_);
}

Status IncomingDirectory::move_files(wal::DataDirectory& directory) {
  const Result<wal::TwoSlotFile::Look> stored = wal::TwoSlotFile::look(files_, incoming() + "/identity");
  const Result<wal::Identity> identity = stored ? wal::decode_identity(stored->value.value_or("")) : stored.error();
  if (!identity) return Error{identity.error().code, incoming() + "/identity: " + identity.error().message};
  for (const char* folder : kIncomingFolders) {
    const Result<std::vector<std::string>> names = files_.list(incoming() + folder);
    Status done = names ? files_.make_directories(path_ + folder) : names.error();
    if (!done) return done;
    for (const std::string& name : *names) {
      if (done) done = files_.rename(incoming() + folder + "/" + name, path_ + folder + "/" + name);
    }
    if (done) done = files_.sync_directory(path_ + folder);
    if (!done) return done;
  }
  Status done = files_.exists(incoming() + "/vote") ? files_.rename(incoming() + "/vote", path_ + "/vote") : Done{};
  if (done) done = files_.sync_directory(path_);
  if (done) done = directory.set_identity(*identity);
  return done ? rename_record(kMovingRecord, kInstalledRecord) : done;
}

Status IncomingDirectory::remove_files_in(const std::string& folder) {
  if (!files_.exists(folder)) return Done{};
  const Result<std::vector<std::string>> names = files_.list(folder);
  if (!names) return names.error();
  for (const std::string& name : *names) {
    if (Status removed = files_.remove(folder + "/" + name); !removed) return removed;
  }
  return files_.sync_directory(folder);
}

Status IncomingDirectory::rename_record(const char* from, const char* to) {
  const std::string target = path_ + to;
  const Status renamed = files_.rename(path_ + from, target);
  return renamed ? files_.sync_directory(target.substr(0, target.rfind('/'))) : renamed;
}

}  // namespace redraft::replica
