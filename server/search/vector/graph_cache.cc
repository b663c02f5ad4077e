#include "server/search/vector/graph_cache.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "base/crc32c.h"
#include "base/little_endian.h"

namespace redraft::search {
namespace {

constexpr std::uint64_t kGraphCacheMagic = 0x3148504152474452;  // "RDGRAPH1"
constexpr std::size_t kGraphBlockHead = 8;
constexpr std::size_t kGraphBlockMax = std::size_t{1} << 20;
constexpr VectorSlot kSlotsPerNodeBlock = 256;
constexpr std::size_t kLinkBlockBytes = 4096;
constexpr std::uint8_t kStoredPending = 0x80;  // added to the number of levels

// Returns zeros after the end of the block, which `ok` then reports.
class GraphBlockFields {
 public:
  explicit GraphBlockFields(std::string_view block) : rest_(block) {}

  template <class Number>
  Number take() {
    ok_ = ok_ && rest_.size() >= sizeof(Number);
    if (!ok_) return 0;
    const auto number = load_little<Number>(rest_.data());
    rest_.remove_prefix(sizeof(Number));
    return number;
  }
  [[nodiscard]] bool ok() const { return ok_; }
  [[nodiscard]] bool more() const { return ok_ && !rest_.empty(); }

 private:
  std::string_view rest_;
  bool ok_ = true;
};

std::uint64_t shape_of_graph(const GraphNodes& nodes) {
  const VectorSpace& space = nodes.vectors().space();
  return std::uint64_t{space.dimension} << 32 | nodes.degree() << 16 | static_cast<std::uint64_t>(space.type) << 8 |
         static_cast<std::uint64_t>(space.metric);
}

void append_stored_links(const GraphNodes& nodes, VectorSlot slot, std::string& bytes) {
  if (nodes.state(slot) < GraphNodes::State::kLinked) return bytes.push_back(0);
  append_little(bytes,
                static_cast<std::uint8_t>(nodes.level(slot) + 1 + (nodes.is_pending(slot) ? kStoredPending : 0)));
  for (std::size_t level = 0; level <= nodes.level(slot); ++level) {
    const std::span<const VectorSlot> links = nodes.links(slot, level);
    append_little(bytes, static_cast<std::uint16_t>(links.size()));
    bytes.append(reinterpret_cast<const char*>(links.data()), links.size_bytes());
  }
}

}  // namespace

bool GraphWriter::write_block(std::string& bytes) {
  const GraphNodes& nodes = graph_.nodes();
  const std::size_t head = bytes.size();
  bytes.append(kGraphBlockHead, '\0');
  if (part_ == Part::kHeader) {
    end_ = nodes.slot_end();
    append_little(bytes, kGraphCacheMagic);
    append_little(bytes, shape_of_graph(nodes));
    append_little(bytes, end_);
    append_little(bytes, std::uint64_t{graph_.untuned_});
    append_little(bytes, graph_.tuning_ ? graph_.tuning_->margin : -1.0);
    append_little(bytes, graph_.tuning_ ? graph_.tuning_->estimates : 0.0);
    part_ = Part::kNodes;
  } else if (part_ == Part::kNodes) {
    for (const VectorSlot end = std::min(end_, next_ + kSlotsPerNodeBlock); next_ < end; ++next_) {
      append_little(bytes, nodes.state(next_) >= GraphNodes::State::kLinked ? nodes.fingerprint(next_) : 0);
    }
    if (next_ == end_) {
      next_ = 0;
      part_ = Part::kLinks;
    }
  } else {
    for (; next_ < end_ && bytes.size() - head < kLinkBlockBytes; ++next_) append_stored_links(nodes, next_, bytes);
  }
  const std::string_view block = std::string_view(bytes).substr(head + kGraphBlockHead);
  store_little(bytes.data() + head, static_cast<std::uint32_t>(block.size()));
  store_little(bytes.data() + head + 4, crc32c(block));
  return part_ != Part::kLinks || next_ < end_;
}

void GraphReader::feed(std::string_view bytes) {
  bytes_.erase(0, std::exchange(consumed_, 0)).append(bytes);
}

GraphReader::Outcome GraphReader::read_block() {
  if (part_ == Part::kCheck) return check_some() ? Outcome::kMore : Outcome::kDone;
  const std::string_view rest = std::string_view(bytes_).substr(consumed_);
  if (rest.size() < kGraphBlockHead) return Outcome::kNeedsBytes;
  const std::size_t size = load_little<std::uint32_t>(rest.data());
  if (size == 0 || size > kGraphBlockMax) return Outcome::kUnusable;
  if (rest.size() < kGraphBlockHead + size) return Outcome::kNeedsBytes;
  const std::string_view block = rest.substr(kGraphBlockHead, size);
  consumed_ += kGraphBlockHead + size;
  if (crc32c(block) != load_little<std::uint32_t>(rest.data() + 4)) return Outcome::kUnusable;
  const bool is_usable = part_ == Part::kHeader  ? read_header(block)
                         : part_ == Part::kNodes ? read_nodes(block)
                                                 : read_links(block);
  return is_usable ? Outcome::kMore : Outcome::kUnusable;
}

void GraphReader::abandon() {
  graph_.begin_pass(Graph::Pass::kClear);
}

bool GraphReader::read_header(std::string_view block) {
  GraphBlockFields fields(block);
  if (fields.take<std::uint64_t>() != kGraphCacheMagic || fields.take<std::uint64_t>() != shape_of_graph(nodes_)) {
    return false;
  }
  stored_end_ = fields.take<VectorSlot>();
  untuned_ = fields.take<std::uint64_t>();
  const GraphTuning tuning{fields.take<double>(), fields.take<double>()};
  if (tuning.margin >= 0 && tuning.margin <= GraphTuning::kMarginMax) tuning_ = tuning;
  part_ = Part::kNodes;
  return fields.ok() && nodes_.linked_count() == 0 && graph_.is_between_jobs();
}

bool GraphReader::read_nodes(std::string_view block) {
  if (block.size() % 8 != 0 || slots_.size() + block.size() / 8 > stored_end_) return false;
  for (GraphBlockFields fields(block); fields.more();) {
    const auto fingerprint = fields.take<std::uint64_t>();
    if (fingerprint != 0) ++stored_count_;
    const VectorSlot slot = fingerprint == 0 ? kNoVectorSlot : nodes_.find(fingerprint);
    const bool is_found = nodes_.state(slot) == GraphNodes::State::kUnlinked;
    slots_.push_back(is_found ? slot : kNoVectorSlot);
    if (!is_found) continue;
    nodes_.set_state(slot, GraphNodes::State::kLinked);
    if (entry_ == kNoVectorSlot || nodes_.level(slot) > nodes_.level(entry_)) entry_ = slot;
  }
  if (slots_.size() < stored_end_) return true;
  part_ = Part::kLinks;
  return 2 * nodes_.linked_count() > stored_count_;
}

bool GraphReader::read_links(std::string_view block) {
  std::vector<VectorSlot> links;
  GraphBlockFields fields(block);
  for (; fields.more() && next_ < stored_end_; ++next_) {
    const VectorSlot slot = slots_[next_];
    const auto head = fields.take<std::uint8_t>();
    const std::size_t levels = head % kStoredPending;
    if (slot != kNoVectorSlot && levels != nodes_.level(slot) + 1) return false;
    bool is_weak = head >= kStoredPending;
    for (std::size_t level = 0; level < levels; ++level) {
      const std::size_t count = fields.take<std::uint16_t>();
      if (count > nodes_.links_max(level)) return false;
      links.clear();
      for (std::size_t i = 0; i < count; ++i) {
        const auto stored = fields.take<VectorSlot>();
        if (stored >= stored_end_) return false;
        if (slots_[stored] == kNoVectorSlot) continue;
        if (level > 0 && nodes_.level(slots_[stored]) < level) return false;
        links.push_back(slots_[stored]);
      }
      is_weak = is_weak || 3 * links.size() < 2 * count;
      if (slot != kNoVectorSlot) nodes_.set_links(slot, level, links);
    }
    if (slot != kNoVectorSlot && !is_weak) nodes_.set_pending(slot, false);
  }
  if (next_ == stored_end_) {
    next_ = 0;
    part_ = Part::kCheck;
  }
  return fields.ok() && !fields.more();
}

// Queues the nodes to which only vanished nodes had links. Returns false when the graph is complete.
bool GraphReader::check_some() {
  const std::size_t vanished = stored_count_ - nodes_.linked_count();
  for (int i = 0; i < 1024 && vanished > 0 && next_ < nodes_.slot_end(); ++i, ++next_) {
    const auto slot = static_cast<VectorSlot>(next_);
    if (nodes_.state(slot) == GraphNodes::State::kLinked && nodes_.in_degree(slot) == 0) nodes_.set_pending(slot, true);
  }
  if (vanished > 0 && next_ < nodes_.slot_end()) return true;
  nodes_.set_entry(entry_);
  // The stored measurement does not hold for a graph with many holes.
  if (vanished <= stored_count_ / 16) graph_.tuning_ = tuning_;
  graph_.untuned_ = untuned_;
  graph_.note_changes(vanished);
  return false;
}

}  // namespace redraft::search
