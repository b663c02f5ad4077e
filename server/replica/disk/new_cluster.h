#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/file_system.h"
#include "base/result.h"
#include "raft/configuration.h"
#include "raft/types.h"
#include "server/replica/state/user_changes.h"
#include "snapshot/snapshot_reader.h"
#include "wal/data_directory.h"
#include "wal/log.h"

namespace redraft::replica {

// Random bytes for a new cluster id and a new incarnation.
using NewNames = std::array<std::uint8_t, 28>;
void assign_new_identity(wal::Identity& identity, const NewNames& random);

// Builds the data directory of a new cluster's only node from a restored state. The log is created first and the
// identity last, so a node refuses to start on an unfinished directory. The destructor removes the files unless
// finish() has succeeded.
class NewCluster {
 public:
  ~NewCluster();
  NewCluster(const NewCluster&) = delete;
  NewCluster& operator=(const NewCluster&) = delete;

  // Returns kInvalid if the directory already has a node's data, and kInUse if another process has locked it.
  [[nodiscard]] static Result<std::unique_ptr<NewCluster>> begin(FileSystem& files, const std::string& directory,
                                                                 const NewNames& random, raft::NodeId node = {1});

  // Adds the initial snapshot, which is verified while it is copied. Without one, the first entry has index 1.
  [[nodiscard]] Status add(snapshot::SnapshotReader& snapshot);
  // Appends the next entry.
  [[nodiscard]] Status add(const raft::Entry& entry);
  // Makes everything durable, and returns the new cluster's id in hex.
  [[nodiscard]] Result<std::string> finish();

  [[nodiscard]] raft::LogIndex last_index() const { return last_index_; }
  [[nodiscard]] raft::Term last_term() const { return last_term_; }
  // Returns the feature level of the state after the last entry.
  [[nodiscard]] std::uint8_t feature_level() const;
  [[nodiscard]] const auto& id() const { return identity_.cluster_id; }
  // Returns the id of the group whose state was added, in hex. It is empty if that group had no other members.
  [[nodiscard]] const std::string& former_group() const { return former_group_; }
  // Returns the changes of users in the entries, and the path of the snapshot, which is empty if there is none.
  [[nodiscard]] const std::vector<UserChange>& user_changes() const { return user_changes_; }
  [[nodiscard]] const std::string& snapshot_path() const { return snapshot_path_; }

 private:
  void remove_all();
  NewCluster(FileSystem& files, wal::DataDirectory data, const NewNames& random, raft::NodeId node);
  [[nodiscard]] raft::Configuration replacement_for(std::string_view old_configuration);
  [[nodiscard]] Status open_log();
  [[nodiscard]] Status write_entries();

  FileSystem& files_;
  wal::DataDirectory data_;
  wal::Identity identity_;
  std::unique_ptr<wal::Log> log_;
  std::vector<raft::Entry> entries_;  // entries that are not written to the log yet
  std::size_t bytes_ = 0;             // total size of `entries_`, including their headers
  raft::LogIndex last_index_;
  raft::Term last_term_;
  std::uint8_t snapshot_level_ = 0;
  std::string former_group_;
  std::vector<UserChange> user_changes_;
  std::string snapshot_path_;
  SharedBytes last_command_;  // the payload of the newest entry with commands
  bool finished_ = false;
};

}  // namespace redraft::replica
