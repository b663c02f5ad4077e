#include "server/replica/disk/snapshot_files.h"

#include <algorithm>
#include <utility>

#include "raft/stored.h"
#include "server/replica/disk/graph_files.h"
#include "server/replica/disk/skipped_command_file.h"
#include "server/replica/state/entry_payload.h"
#include "server/store/restorer.h"
#include "snapshot/snapshot_directory.h"

namespace redraft::replica {

snapshot::Metadata file_metadata(const raft::SnapshotMetadata& metadata, std::uint64_t clock_ms,
                                 std::uint8_t feature_level) {
  snapshot::Metadata file;
  file.index = metadata.index.value;
  file.term = metadata.term.value;
  file.clock_ms = clock_ms;
  file.feature_level = feature_level;
  file.membership = raft::encode_configuration(metadata.configuration);
  return file;
}

// A fragment is stored like a command of its origin, with the bytes as the only argument.
Result<LoadedSnapshot> load_snapshot(snapshot::SnapshotReader& reader, const LoadProgress& progress,
                                     bool only_verifies) {
  Result<raft::Configuration> configuration = raft::decode_configuration(reader.metadata().membership);
  if (!configuration) return configuration.error();
  LoadedSnapshot loaded;
  loaded.metadata = {raft::LogIndex{reader.metadata().index}, raft::Term{reader.metadata().term},
                     std::move(*configuration)};
  store::Restorer restorer;
  while (true) {
    Result<std::optional<snapshot::Chunk>> chunk = reader.next_chunk();
    if (!chunk) return chunk.error();
    if (!*chunk) break;
    progress(reader.progress(), reader.key().size);
    if (only_verifies) continue;
    const std::string_view bytes = (*chunk)->bytes;
    if ((*chunk)->kind == kStoreChunk) {
      if (Status added = restorer.add(bytes); !added) return added.error();
      continue;
    }
    CommandReader commands(bytes);
    CommandHeader header;
    std::vector<std::string_view> arguments;
    if ((*chunk)->kind != kFragmentChunk || !commands.next(header, arguments) || arguments.size() != 1) {
      return Error{ErrorCode::kCorrupt, reader.path() + " has a chunk that this version cannot read"};
    }
    loaded.fragments.append({header.details[0], header.connection, header.number}, arguments.front());
  }
  if (only_verifies) return loaded;
  Result<std::unique_ptr<store::Store>> store = restorer.finish();
  if (!store) return store.error();
  loaded.store = std::move(*store);
  loaded.store->set_feature_level(static_cast<std::uint8_t>(reader.metadata().feature_level));
  return loaded;
}

BulkDone SnapshotFiles::execute(BulkRequest request) {
  BulkDone done{.kind = request.kind, .node = request.node, .index = request.index, .offset = request.offset};
  done.key = request.key;
  Status status = Done{};
  switch (request.kind) {
    case BulkRequest::Kind::kCreate:
      status = create(request);
      break;
    case BulkRequest::Kind::kChunk:
      done.size = request.bytes.size();
      if (writer_ != nullptr) status = writer_->add_chunk(request.chunk_kind, request.bytes.view());
      break;
    case BulkRequest::Kind::kFinish:
      status = finish(done);
      break;
    case BulkRequest::Kind::kAbort:
      writer_.reset();
      break;
    case BulkRequest::Kind::kRead:
      status = read(request, done);
      break;
    case BulkRequest::Kind::kReadNoMore:
      reader_.reset();
      break;
    case BulkRequest::Kind::kReceive:
      status = receive(request, done);
      break;
    case BulkRequest::Kind::kLoad:
    case BulkRequest::Kind::kVerify:
    case BulkRequest::Kind::kLoadKeys:
      status = load(done);
      break;
    case BulkRequest::Kind::kDiscard:
      if (receiver_ != nullptr) receiver_->discard();
      receiver_.reset();
      break;
    case BulkRequest::Kind::kFreeStore:
      request.old_store.reset();
      break;
    case BulkRequest::Kind::kDump:
      status = dump(request, done);
      break;
    case BulkRequest::Kind::kDumpNoMore:
      dumps_.erase(request.node);
      if (request.bytes.size() != 0) {  // the path of an RDB file that is abandoned
        dump_file_.reset();
        static_cast<void>(files_.remove(std::string(request.bytes.view()) + ".tmp"));
      }
      break;
    case BulkRequest::Kind::kDumpFile:
      status = dump_to_file(request, done);
      break;
    case BulkRequest::Kind::kKeepSkipped:
      status = keep_skipped_command(files_, data_directory(), {request.index, request.offset}, request.command);
      break;
    case BulkRequest::Kind::kIncoming:
      status = incoming_.execute(request.incoming);
      break;
    case BulkRequest::Kind::kReadGraph:
      status = read_graph(request, done);
      break;
    case BulkRequest::Kind::kWriteGraph:
      status = write_graph_file(files_, data_directory(), request.command, request.offset, request.bytes.view());
      break;
    case BulkRequest::Kind::kKeepGraphs:
      status = keep_graph_files(files_, data_directory(), request.command);
      break;
  }
  if (!status) {
    done.error = status.error();
    const bool writing = request.kind == BulkRequest::Kind::kChunk || request.kind == BulkRequest::Kind::kFinish;
    if (writing) writer_.reset();
    // The older of two snapshots is a reserve of another kind: the next attempt has its room.
    if (done.error->code == ErrorCode::kNoSpace && request.kind != BulkRequest::Kind::kWriteGraph)
      drop_older_snapshot();
  }
  return done;
}

Status SnapshotFiles::create(const BulkRequest& request) {
  Result<std::unique_ptr<snapshot::SnapshotWriter>> writer =
      snapshot::SnapshotWriter::create(files_, directory_, request.metadata, {});
  if (!writer) return writer.error();
  writer_ = std::move(*writer);
  writing_index_ = request.metadata.index;
  return Done{};
}

Status SnapshotFiles::finish(BulkDone& done) {
  if (writer_ == nullptr) return Error{ErrorCode::kIo, "an earlier write to the snapshot file failed"};
  Result<snapshot::FileKey> key = writer_->finish();
  if (!key) return key.error();
  writer_.reset();
  done.key = *key;
  return snapshot::clean_directory(files_, directory_);
}

void SnapshotFiles::drop_older_snapshot() {
  if (!files_.sync_directory(directory_).ok()) return;  // the newest may have its name in the cache only
  static_cast<void>(snapshot::clean_directory(files_, directory_, 1, writer_ == nullptr ? 0 : writing_index_));
}

Result<std::string> SnapshotFiles::path_of(std::uint64_t index) {
  Result<std::vector<snapshot::SnapshotFile>> files = snapshot::list_snapshots(files_, directory_);
  if (!files) return files.error();
  const auto found = std::ranges::find(*files, index, &snapshot::SnapshotFile::index);
  if (found == files->end())
    return Error{ErrorCode::kNotFound, "the snapshot file was deleted before it could be read"};
  return found->path;
}

Status SnapshotFiles::read(const BulkRequest& request, BulkDone& done) {
  if (reader_ == nullptr || reader_->key().index != request.index) {
    const Result<std::string> path = path_of(request.index);
    if (!path) return path.error();
    Result<std::unique_ptr<snapshot::SnapshotReader>> reader = snapshot::SnapshotReader::open(files_, *path);
    if (!reader) return reader.error();
    reader_ = std::move(*reader);
  }
  done.key = reader_->key();
  if (request.offset >= reader_->key().size) return Done{};
  SharedBytesBuilder bytes;
  const std::uint64_t size = std::min(request.size, reader_->key().size - request.offset);
  char* const into = bytes.extend(size);
  if (Status filled = reader_->read_range(request.offset, std::span(into, size)); !filled) return filled;
  done.bytes = bytes.finish();
  return Done{};
}

Status SnapshotFiles::dump(const BulkRequest& request, BulkDone& done) {
  std::unique_ptr<SnapshotDump>& dump = dumps_[request.node];
  if (dump == nullptr) {
    Result<std::unique_ptr<SnapshotDump>> opened =
        SnapshotDump::open(files_, directory_, request.index, request.dump_form);
    if (!opened) return opened.error();
    dump = std::move(*opened);
  }
  if (dump->value_bytes() > request.memory_max / 3) {
    dumps_.erase(request.node);
    return Error{ErrorCode::kUnsupported, "a value is too large to be converted in this node's free memory"};
  }
  Result<std::string> bytes = dump->next(request.size);
  if (!bytes) return bytes.error();
  done.bytes = SharedBytes::copy_of(*bytes);
  done.last = dump->ended();
  done.percent = dump->percent();
  done.extras = dump->extras();
  if (done.last) dumps_.erase(request.node);
  return Done{};
}

Status SnapshotFiles::dump_to_file(const BulkRequest& request, BulkDone& done) {
  const std::string path(request.bytes.view());
  Status status = dump(request, done);
  if (status) status = write_dump(path, done);
  done.bytes = {};
  if (status && !done.last) return status;
  dumps_.erase(request.node);
  dump_file_.reset();
  if (!status && files_.exists(path + ".tmp")) static_cast<void>(files_.remove(path + ".tmp"));
  return status;
}

Status SnapshotFiles::write_dump(const std::string& path, const BulkDone& piece) {
  if (dump_file_ == nullptr) {
    Result<std::unique_ptr<File>> file = files_.open(path + ".tmp", OpenMode::kCreateOrTruncate);
    if (!file) return file.error();
    dump_file_ = std::move(*file);
    dump_size_ = 0;
  }
  const std::string_view bytes = piece.bytes.view();
  if (Status written = dump_file_->write_at(dump_size_, std::span(&bytes, 1)); !written) return written;
  dump_size_ += bytes.size();
  if (Status synced = dump_file_->sync_data(); !synced || !piece.last) return synced;
  if (Status named = files_.rename(path + ".tmp", path); !named) return named;
  return files_.sync_directory(path.substr(0, path.rfind('/')));
}

Status SnapshotFiles::read_graph(const BulkRequest& request, BulkDone& done) {
  const Result<std::string> bytes =
      read_graph_file(files_, data_directory(), request.command, request.offset, request.size);
  if (!bytes) return bytes.error();
  done.bytes = SharedBytes::copy_of(*bytes);
  return Done{};
}

Status SnapshotFiles::receive(const BulkRequest& request, BulkDone& done) {
  if (receiver_ == nullptr || receiver_->key() != request.key) {
    Result<std::unique_ptr<snapshot::SnapshotReceiver>> receiver =
        snapshot::SnapshotReceiver::open(files_, directory_, request.key);
    if (!receiver) return receiver.error();
    receiver_ = std::move(*receiver);
  }
  Result<std::uint64_t> received = receiver_->write(request.offset, request.bytes.view());
  if (!received) {
    if (received.error().code != ErrorCode::kCorrupt) return received.error();
    done.received = receiver_->received();  // damaged on the way: sent again from there
    return Done{};
  }
  done.received = *received;
  return Done{};
}

Status SnapshotFiles::load(BulkDone& done) {
  const bool is_new = done.kind != BulkRequest::Kind::kLoadKeys;
  if (is_new && receiver_ == nullptr) return Error{ErrorCode::kNotFound, "no snapshot was received"};
  Result<std::string> path = is_new ? receiver_->finish() : path_of(done.index);
  if (!path) return path.error();
  if (is_new) receiver_.reset();
  Result<std::unique_ptr<snapshot::SnapshotReader>> reader = snapshot::SnapshotReader::open(files_, *path);
  if (!reader) return reader.error();
  Result<LoadedSnapshot> loaded =
      load_snapshot(**reader, [](std::uint64_t, std::uint64_t) {}, done.kind == BulkRequest::Kind::kVerify);
  if (!loaded) return loaded.error();
  done.loaded = std::make_unique<LoadedSnapshot>(std::move(*loaded));
  return Done{};
}

}  // namespace redraft::replica
