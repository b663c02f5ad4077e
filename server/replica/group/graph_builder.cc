#include "server/replica/group/graph_builder.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>

#include "base/out_of_memory.h"
#include "server/replica/disk/graph_files.h"
#include "server/search/syntax.h"
#include "server/store/codec.h"

namespace redraft::replica {
namespace {

// The clock is read after this many steps, about 50 microseconds. The number of such pieces in a slice is limited too,
// because the simulator's clock does not advance within one.
constexpr std::size_t kGraphPieceSteps = 1000;
constexpr std::size_t kGraphPiecesPerTurn = 32;
constexpr std::uint64_t kGraphSlice_us = 200;
// While every event loop iteration serves clients, the graphs get a quarter of the time.
constexpr std::uint64_t kGraphRest_us = 3 * kGraphSlice_us;
constexpr std::size_t kGraphChecksPerTurn = 64;
constexpr std::size_t kGraphFilePieceBytes = std::size_t{128} << 10;

// FT.ALTER keeps the name, and so does an index that is created again in the same way.
std::string graph_file_name(const search::Definition& definition, const search::Field& field,
                            const search::GraphOptions& options) {
  const std::string key = store::encode(definition.name, field.name, field.vector.type, field.vector.dimensions,
                                        field.vector.metric, options.degree, options.build_width);
  return fmt::format("{:016x}.hnsw", store::hash_of(0, key));
}

}  // namespace

// The pointers to the graphs are valid for one version of the indexes.
void GraphBuilder::list_fields() {
  if (std::exchange(version_, indexes_.version()) == indexes_.version()) return;
  std::optional<Field::Id> transferred;
  if (transfer_) transferred = fields_[transfer_->field].id;
  std::map<Field::Id, Field> before;
  for (Field& field : std::exchange(fields_, {})) before.emplace(field.id, std::move(field));
  for (const std::string_view name : indexes_.names()) {
    const Result<search::Indexes::View> view = indexes_.find(name);
    if (!view) continue;
    const search::Definition& definition = view->index->definition();
    for (std::size_t i = 0; definition.has_graphs && i < definition.fields.size(); ++i) {
      search::Graph* const graph = view->index->graph(i);
      if (graph == nullptr) continue;
      if (auto same = before.extract({view->index_id, i})) {
        fields_.push_back(std::move(same.mapped()));
        continue;
      }
      const search::Field& field = definition.fields[i];
      const std::string title =
          "field " + search::quoted_excerpt(field.name) + " of index " + search::quoted_excerpt(name);
      fields_.push_back({{view->index_id, i}, graph, title, graph_file_name(definition, field, graph->options())});
    }
  }
  if (transferred) {
    transfer_->field = static_cast<std::size_t>(std::ranges::find(fields_, *transferred, &Field::id) - fields_.begin());
    if (transfer_->field == fields_.size()) transfer_.reset();
  }
  has_stale_files_ = has_stale_files_ || !before.empty();
  unchecked_ = fields_.size();
}

bool GraphBuilder::yields_to_clients() {
  const std::uint64_t activity = group_.state().applied().value + group_.reads().passed();
  if (std::exchange(activity_, activity) == activity) return false;
  unchecked_ = fields_.size();
  return host_.monotonic_us() < rests_until_us_;
}

void GraphBuilder::turn(bool is_current) {
  // A failed allocation would leave a graph half changed.
  const OnOutOfMemory no_recovery(OnOutOfMemory::kAbort);
  list_fields();
  if (reply_) handle_reply(*std::exchange(reply_, std::nullopt));
  if (has_stale_files_ && is_current && !transfer_ && !awaits_reply_) {
    has_stale_files_ = false;
    BulkRequest keep{.kind = BulkRequest::Kind::kKeepGraphs};
    for (const Field& field : fields_) keep.command.append(field.file).append(" ");
    submit(std::move(keep));
  }
  // Searches wait for the indexes, so those come first.
  if (fields_.empty() || indexes_.work_is_left() || yields_to_clients()) return;
  const std::uint64_t end_us = host_.monotonic_us() + kGraphSlice_us;
  for (std::size_t idle = 0, pieces = 0; idle < std::min(fields_.size(), kGraphChecksPerTurn);) {
    if (!work_on(next_field_++ % fields_.size(), is_current)) {
      ++idle;
      unchecked_ -= std::min<std::size_t>(unchecked_, 1);
      continue;
    }
    idle = 0;
    unchecked_ = fields_.size();
    const std::uint64_t now_us = host_.monotonic_us();
    rests_until_us_ = now_us + kGraphRest_us;
    if (++pieces == kGraphPiecesPerTurn || now_us >= end_us) return;
  }
}

bool GraphBuilder::work_on(std::size_t position, bool is_current) {
  Field& field = fields_[position];
  field.graph->set_vectors_min(settings_.values().search_graph_min_vectors);
  if (transfer_ && transfer_->field == position) {
    if (awaits_reply_) return false;
    transfer_->reader ? continue_loading() : continue_saving();
    return true;
  }
  const bool can_transfer = !transfer_ && !awaits_reply_;
  if (!field.is_loaded) {
    if (!can_transfer || !is_current || !field.graph->is_large()) return false;
    transfer_.emplace(Transfer()).field = position;
    transfer_->reader.emplace(*field.graph);
  } else if (can_transfer && field.graph->is_worth_saving()) {
    transfer_.emplace(Transfer()).field = position;
    transfer_->writer.emplace(*field.graph);
    field.graph->note_saved();  // a failed save is not repeated until the graph has changed again
  } else if (field.graph->work_is_left()) {
    field.graph->work(kGraphPieceSteps);
  } else {
    return false;
  }
  return true;
}

// ---- Cache files

void GraphBuilder::submit(BulkRequest request) {
  awaits_reply_ = true;
  host_.submit(std::move(request));
}

void GraphBuilder::continue_loading() {
  using Outcome = search::GraphReader::Outcome;
  const Outcome outcome = transfer_->reader->read_block();
  if (outcome == Outcome::kMore) return;
  if (outcome == Outcome::kDone) return end_loading({});
  if (outcome == Outcome::kUnusable) return end_loading("it is corrupt, or most of its vectors are gone");
  if (transfer_->is_at_end) return end_loading("it is truncated");
  BulkRequest read{.kind = BulkRequest::Kind::kReadGraph, .offset = transfer_->offset, .size = kGraphFilePieceBytes};
  read.command = fields_[transfer_->field].file;
  submit(std::move(read));
}

void GraphBuilder::end_loading(std::string_view failure) {
  Field& field = fields_[transfer_->field];
  const search::GraphNodes& nodes = field.graph->nodes();
  if (failure.empty()) {
    host_.log(LogLevel::kNotice,
              fmt::format("Loaded the HNSW graph for {} from {}/{}; {} of {} vectors remain to be added", field.title,
                          kGraphFolder, field.file, nodes.pending_count(), nodes.live_count()));
  } else {
    transfer_->reader->abandon();
    host_.log(LogLevel::kNotice, fmt::format("Building the HNSW graph for {} without the cache file {}/{}: {}",
                                             field.title, kGraphFolder, field.file, failure));
  }
  field.is_loaded = true;
  transfer_.reset();
}

void GraphBuilder::continue_saving() {
  transfer_->is_at_end = !transfer_->writer->write_block(transfer_->piece);
  if (!transfer_->is_at_end && transfer_->piece.size() < kGraphFilePieceBytes) return;
  BulkRequest write{.kind = BulkRequest::Kind::kWriteGraph, .offset = transfer_->offset};
  write.bytes = SharedBytes::copy_of(transfer_->piece);
  if (transfer_->is_at_end) write.command = fields_[transfer_->field].file;
  transfer_->offset += transfer_->piece.size();
  transfer_->piece.clear();
  submit(std::move(write));
}

// A transfer begins only while no request is in flight, so a reply belongs to the current transfer, if there is one.
void GraphBuilder::handle_reply(const BulkDone& reply) {
  awaits_reply_ = false;
  unchecked_ = fields_.size();
  if (!transfer_) return;
  if (transfer_->reader) {
    if (reply.error)
      return end_loading(reply.error->code == ErrorCode::kNotFound ? "there is none" : reply.error->message);
    transfer_->reader->feed(reply.bytes.view());
    transfer_->offset += reply.bytes.size();
    transfer_->is_at_end = reply.bytes.size() < kGraphFilePieceBytes;
    return;
  }
  if (reply.error) {
    host_.log(LogLevel::kWarning,
              fmt::format("Cannot save the HNSW graph for {}, so a restart will rebuild more of it: {}",
                          fields_[transfer_->field].title, reply.error->message));
  }
  if (reply.error || transfer_->is_at_end) transfer_.reset();
}

GraphBuilder::Totals GraphBuilder::totals() {
  Totals totals;
  list_fields();
  for (std::size_t i = 0; i < fields_.size(); ++i) {
    search::Graph& graph = *fields_[i].graph;
    graph.set_vectors_min(settings_.values().search_graph_min_vectors);
    totals.vectors += graph.nodes().live_count() - graph.nodes().pending_count();
    totals.backlog += graph.backlog();
    totals.busy += graph.work_is_left() || graph.is_worth_saving() || (transfer_ && transfer_->field == i) ? 1 : 0;
    totals.insertions += graph.insertions();
    totals.searches += graph.searches();
  }
  return totals;
}

}  // namespace redraft::replica
