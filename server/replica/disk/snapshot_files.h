#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "base/file_system.h"
#include "raft/message.h"
#include "server/replica/disk/incoming_directory.h"
#include "server/replica/disk/snapshot_dump.h"
#include "server/replica/state/fragments.h"
#include "server/store/store.h"
#include "snapshot/snapshot_reader.h"
#include "snapshot/snapshot_receiver.h"
#include "snapshot/snapshot_writer.h"

namespace redraft::replica {

// The state a snapshot file holds.
struct LoadedSnapshot {
  raft::SnapshotMetadata metadata;
  std::unique_ptr<store::Store> store;
  Fragments fragments;
};

// Builds the state beside whatever is live; everything is verified before it is returned (storage-faults row 9).
using LoadProgress = std::function<void(std::uint64_t bytes_read, std::uint64_t bytes_total)>;
[[nodiscard]] Result<LoadedSnapshot> load_snapshot(snapshot::SnapshotReader& reader, const LoadProgress& progress,
                                                   bool only_verifies = false);

// Chunk kinds inside a snapshot file; never renumbered.
enum SnapshotChunk : std::uint32_t { kStoreChunk = 1, kFragmentChunk = 2 };
[[nodiscard]] snapshot::Metadata file_metadata(const raft::SnapshotMetadata& metadata, std::uint64_t clock_ms,
                                               std::uint8_t feature_level);

// One piece of work for the bulk thread: everything about snapshot files, none of it in the way of the log.
struct BulkRequest {
  enum class Kind : std::uint8_t {
    kCreate,       // begin our own snapshot: `metadata`. Here and in the next two, `node` numbers the attempt
    kChunk,        // one more chunk of it: `chunk_kind`, `bytes`
    kFinish,       // make it durable under its name
    kAbort,        // forget it
    kRead,         // for a follower `node`: up to `size` bytes of the snapshot `index` from `offset`
    kReadNoMore,   // nobody is sent any
    kReceive,      // from a leader: `bytes` at `offset` of the file `key`
    kLoad,         // the received file `key` is complete: finish it and load it
    kVerify,       // as kLoad, but the result has only the metadata
    kLoadKeys,     // load the snapshot `index`, which was verified
    kDiscard,      // forget what is being received
    kFreeStore,    // `old_store` was replaced
    kDump,         // for the client `node`: the next `size` bytes of the snapshot `index` in the form `dump_form`
    kDumpNoMore,   // it takes no more of them
    kDumpFile,     // as an RDB file into the file `bytes`, which gets its name when it is whole and durable
    kKeepSkipped,  // write `command`, which was skipped at `index` and position `offset`, to its file
    kIncoming,     // for the client `node`: the step `incoming` of a restore
    kReadGraph,    // `size` bytes from `offset` of the graph's cache file `command` (graph_files.h)
    kWriteGraph,   // `bytes` at `offset` of a new cache file; the last piece has its name in `command`
    kKeepGraphs,   // delete the cache files that `command` does not list
  };
  Kind kind;
  snapshot::Metadata metadata = {};
  std::uint32_t chunk_kind = 0;
  SharedBytes bytes = {};
  std::uint64_t node = 0;
  std::uint64_t index = 0;
  std::uint64_t offset = 0;
  std::uint64_t size = 0;
  SnapshotDump::Form dump_form = SnapshotDump::Form::kRdbAlone;
  std::uint64_t memory_max = ~std::uint64_t{0};  // for a dump
  snapshot::FileKey key = {};
  std::unique_ptr<store::Store> old_store = {};
  std::string command = {};
  IncomingDirectory::Step incoming = {};
};

struct BulkDone {
  BulkRequest::Kind kind;
  std::optional<Error> error = {};  // never fatal: a snapshot that fails is made or sent anew
  std::uint64_t node = 0;
  std::uint64_t index = 0;
  std::uint64_t offset = 0;
  std::size_t size = 0;  // kChunk: its bytes are no longer held
  snapshot::FileKey key = {};
  SharedBytes bytes = {};                       // kRead, kDump, kReadGraph
  bool last = false;                            // kDump, kDumpFile: no more follow
  std::uint64_t percent = 0;                    // kDump: the progress
  rdb::Extras extras = 0;                       // kDump: with `last`, see SnapshotDump::extras
  std::uint64_t received = 0;                   // kReceive
  std::unique_ptr<LoadedSnapshot> loaded = {};  // kLoad
};

// Carries BulkRequests out. Owned by the bulk thread (the simulator calls it inline).
class SnapshotFiles {
 public:
  SnapshotFiles(FileSystem& files, std::string directory) : files_(files), directory_(std::move(directory)) {}
  [[nodiscard]] BulkDone execute(BulkRequest request);

 private:
  [[nodiscard]] Status create(const BulkRequest& request);
  [[nodiscard]] Status finish(BulkDone& done);
  void drop_older_snapshot();
  [[nodiscard]] Status read(const BulkRequest& request, BulkDone& done);
  [[nodiscard]] Status receive(const BulkRequest& request, BulkDone& done);
  [[nodiscard]] Result<std::string> path_of(std::uint64_t index);
  [[nodiscard]] Status load(BulkDone& done);
  [[nodiscard]] Status dump(const BulkRequest& request, BulkDone& done);
  [[nodiscard]] Status dump_to_file(const BulkRequest& request, BulkDone& done);
  [[nodiscard]] Status read_graph(const BulkRequest& request, BulkDone& done);
  [[nodiscard]] std::string data_directory() const { return directory_.substr(0, directory_.rfind('/')); }
  [[nodiscard]] Status write_dump(const std::string& path, const BulkDone& piece);

  FileSystem& files_;
  std::string directory_;
  std::unique_ptr<snapshot::SnapshotWriter> writer_;
  std::uint64_t writing_index_ = 0;
  std::unique_ptr<snapshot::SnapshotReader> reader_;  // the snapshot being sent
  std::unique_ptr<snapshot::SnapshotReceiver> receiver_;
  std::map<std::uint64_t, std::unique_ptr<SnapshotDump>> dumps_;  // by client; 0: the file
  std::unique_ptr<File> dump_file_;
  std::uint64_t dump_size_ = 0;
  IncomingDirectory incoming_{files_, data_directory()};
};

}  // namespace redraft::replica
