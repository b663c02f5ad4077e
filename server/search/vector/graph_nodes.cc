#include "server/search/vector/graph_nodes.h"

#include <algorithm>
#include <bit>
#include <cmath>
#include <limits>
#include <utility>

#include "base/check.h"
#include "base/random.h"

namespace redraft::search {
namespace {

constexpr std::size_t kGraphLevelMax = 15;
// Fingerprints have no seed, because cache files store them. A client can therefore fill a bucket, and further vectors
// then stay out of the table. They are only not recognized when they are written again.
constexpr std::size_t kBucketNodesMax = 32;

std::uint64_t fingerprint_of_vector(const Vector& vector) {
  using Lanes = std::array<std::uint64_t, sizeof(VectorBlock) / 8>;
  Lanes lanes{};
  for (const VectorBlock& block : vector.blocks()) {
    const auto words = std::bit_cast<Lanes>(block);
    for (std::size_t i = 0; i < lanes.size(); ++i) lanes[i] = mix(lanes[i] + words[i] + 1);
  }
  std::uint64_t fingerprint = 0;
  for (const std::uint64_t lane : lanes) fingerprint = mix(fingerprint + lane + 1);
  return fingerprint;
}

}  // namespace

GraphNodes::GraphNodes(VectorStore& vectors, std::size_t degree)
    : vectors_(vectors), degree_(degree), buckets_(1, kNoVectorSlot) {
  ensure(vectors.size() == 0 && degree >= 2, "a graph begins without vectors, and its levels get thinner");
}

std::size_t GraphNodes::page_bytes() const {
  return sizeof(Page) + kPageSlots * (2 * degree_ + 1) * sizeof(VectorSlot);
}

std::size_t GraphNodes::upper_bytes(std::size_t level) const {
  return level * (degree_ + 1) * sizeof(VectorSlot);
}

std::size_t GraphNodes::memory() const {
  return node_bytes_ + (pages_.capacity() + pending_.capacity()) * 8 + buckets_.size() * sizeof(VectorSlot);
}

// ---- The table of fingerprints

std::size_t GraphNodes::bucket_of(std::uint64_t fingerprint) const {
  const std::size_t mask = std::bit_ceil(buckets_.size()) - 1;
  const std::size_t bucket = fingerprint & mask;
  return bucket < buckets_.size() ? bucket : bucket & mask / 2;
}

VectorSlot GraphNodes::find(std::uint64_t fingerprint) const {
  VectorSlot slot = buckets_[bucket_of(fingerprint)];
  while (slot != kNoVectorSlot && node(slot).fingerprint != fingerprint) slot = node(slot).next_in_bucket;
  return slot;
}

void GraphNodes::enter_table(VectorSlot slot) {
  VectorSlot& first = buckets_[bucket_of(node(slot).fingerprint)];
  std::size_t length = 0;
  for (VectorSlot at = first; at != kNoVectorSlot; at = node(at).next_in_bucket) ++length;
  if (length < kBucketNodesMax) node(slot).next_in_bucket = std::exchange(first, slot);
}

void GraphNodes::leave_table(VectorSlot slot) {
  VectorSlot* at = &buckets_[bucket_of(node(slot).fingerprint)];
  while (*at != kNoVectorSlot && *at != slot) at = &node(*at).next_in_bucket;
  if (*at == slot) *at = node(slot).next_in_bucket;
}

void GraphNodes::split_bucket() {
  const std::size_t source = buckets_.size() - std::bit_floor(buckets_.size());
  buckets_.push_back(kNoVectorSlot);
  for (VectorSlot slot = std::exchange(buckets_[source], kNoVectorSlot); slot != kNoVectorSlot;) {
    Node& moved = node(slot);
    slot = std::exchange(moved.next_in_bucket, std::exchange(buckets_[bucket_of(moved.fingerprint)], slot));
  }
}

// ---- Nodes

VectorSlot GraphNodes::add(const Vector& vector, VectorStore::Owner owner) {
  const std::uint64_t fingerprint = fingerprint_of_vector(vector);
  VectorSlot slot = find(fingerprint);
  if (slot == kNoVectorSlot || !vectors_.holds(slot, vector)) {
    slot = vectors_.add(vector, owner);
    create(slot, fingerprint);
    return slot;
  }
  vectors_.add_owner(slot, owner);
  if (state(slot) == State::kDeleted) {
    set_state(slot, State::kLinked);
    set_pending(slot, in_degree(slot) == 0 || links(slot, 0).empty());
  }
  return slot;
}

void GraphNodes::create(VectorSlot slot, std::uint64_t fingerprint) {
  if (slot >= slot_end()) {
    pages_.resize(slot / kPageSlots + 1);
    pending_.resize(slot_end() / 64);
  }
  std::unique_ptr<Page>& page = pages_[slot / kPageSlots];
  if (page == nullptr) {
    page = std::make_unique<Page>();
    page->links = std::make_unique<VectorSlot[]>(kPageSlots * (2 * degree_ + 1));
    node_bytes_ += page_bytes();
  }
  ++page->used;
  page->states[slot % kPageSlots] = State::kUnlinked;
  if (vectors_.space().metric != Metric::kL2) {
    constexpr double kNormMax = std::numeric_limits<float>::max();
    page->norms[slot % kPageSlots] =
        static_cast<float>(std::min(vectors_.coarse_norm(vectors_.coarse(slot)), kNormMax));
  }
  Node& created = node(slot);
  created.fingerprint = fingerprint;
  for (std::uint64_t draws = mix(fingerprint); created.level < kGraphLevelMax && draws % degree_ == 0;
       draws /= degree_) {
    ++created.level;
  }
  if (created.level > 0) created.upper_links = std::make_unique<VectorSlot[]>(created.level * (degree_ + 1));
  node_bytes_ += upper_bytes(created.level);
  list(slot, 0)[0] = 0;
  set_pending(slot, true);
  if (vectors_.size() > buckets_.size()) split_bucket();
  enter_table(slot);
}

void GraphNodes::remove(VectorSlot slot, VectorStore::Owner owner) {
  if (!vectors_.remove_owner(slot, owner)) return;
  set_pending(slot, false);
  state(slot) == State::kUnlinked ? free(slot) : set_state(slot, State::kDeleted);
}

void GraphNodes::set_state(VectorSlot slot, State state) {
  const State before = std::exchange(pages_[slot / kPageSlots]->states[slot % kPageSlots], state);
  if (before >= State::kLinked) --linked_count_;
  if (state >= State::kLinked) ++linked_count_;
  if (before >= State::kDeleted) --deleted_count_;
  if (state >= State::kDeleted) ++deleted_count_;
  if (before != State::kDoomed && (state == State::kDoomed || state == State::kFree)) leave_table(slot);
}

void GraphNodes::free(VectorSlot slot) {
  set_state(slot, State::kFree);
  node_bytes_ -= upper_bytes(level(slot));
  node(slot) = Node();
  vectors_.remove(slot);
  std::unique_ptr<Page>& page = pages_[slot / kPageSlots];
  if (--page->used > 0) return;
  page.reset();
  node_bytes_ -= page_bytes();
}

void GraphNodes::set_pending(VectorSlot slot, bool pending) {
  if (is_pending(slot) == pending) return;
  pending_[slot / 64] ^= std::uint64_t{1} << slot % 64;
  pending ? ++pending_count_ : --pending_count_;
}

VectorSlot GraphNodes::next_pending(VectorSlot from, VectorSlot end) const {
  for (; from < end; from = (from | 63) + 1) {
    const std::uint64_t bits = pending_[from / 64] >> from % 64;
    if (bits != 0) return std::min(end, from + static_cast<VectorSlot>(std::countr_zero(bits)));
  }
  return end;
}

bool GraphNodes::free_some() {
  for (int i = 0; i < 16 && !pages_.empty(); ++i, pages_.pop_back()) {
    if (pages_.back() == nullptr) continue;
    node_bytes_ -= page_bytes();
    for (const Node& each : pages_.back()->nodes) node_bytes_ -= upper_bytes(each.level);
    buckets_.resize(buckets_.size() - std::min(buckets_.size(), kPageSlots));
  }
  return !pages_.empty();
}

// ---- Links

void GraphNodes::prefetch_links(VectorSlot slot) const {
  const Page* const page = pages_[slot / kPageSlots].get();
  if (page == nullptr) return;
  __builtin_prefetch(&page->states[slot % kPageSlots]);
  __builtin_prefetch(list(slot, 0));
  __builtin_prefetch(list(slot, 0) + degree_);
}

void GraphNodes::set_links(VectorSlot slot, std::size_t level, std::span<const VectorSlot> links) {
  if (level == 0) {
    for (const VectorSlot target : this->links(slot, 0)) --node(target).in_degree;
  }
  list(slot, level)[0] = 0;
  for (const VectorSlot target : links) append_link(slot, level, target);
}

void GraphNodes::append_link(VectorSlot slot, std::size_t level, VectorSlot target) {
  VectorSlot* const counted = list(slot, level);
  ensure(counted[0] < links_max(level), "a list of links has room for the new one");
  counted[++counted[0]] = target;
  if (level == 0) ++node(target).in_degree;
}

void GraphNodes::reset_links(VectorSlot slot) {
  for (std::size_t each = 0; each <= level(slot); ++each) list(slot, each)[0] = 0;
  node(slot).in_degree = 0;
}

// ---- Distances

GraphNodes::Probe GraphNodes::make_probe(const VectorBlock* coarse, double slack) const {
  Probe probe{.coarse = coarse, .exact_below = 64 * slack * slack};
  if (vectors_.space().metric == Metric::kIp) probe.exact_below = 0;
  return probe;
}

GraphNodes::Probe GraphNodes::probe(const Vector& query) const {
  const bool is_split = !query.planes().empty();
  Probe probe = make_probe(is_split ? query.planes().data() : query.blocks().data(), query.plane_error().slack);
  probe.query = &query;
  if (vectors_.space().metric != Metric::kL2) probe.norm = vectors_.coarse_norm(probe.coarse);
  return probe;
}

// The probe has no pointer to the node's vector, which moves when the store's first chunk grows.
GraphNodes::Probe GraphNodes::probe(VectorSlot slot) const {
  Probe probe = make_probe(nullptr, vectors_.coarse_slack(slot));
  probe.slot = slot;
  probe.norm = norm(slot);
  return probe;
}

void GraphNodes::estimate(const Probe& probe, std::span<const VectorSlot> slots, double* distances) const {
  const Metric metric = vectors_.space().metric;
  const bool is_query = probe.query != nullptr;
  for (const VectorSlot slot : slots) {
    __builtin_prefetch(vectors_.coarse(slot));
    if (metric != Metric::kL2) __builtin_prefetch(&pages_[slot / kPageSlots]->norms[slot % kPageSlots]);
  }
  vectors_.coarse_sums(is_query ? probe.coarse : vectors_.coarse(probe.slot), slots, distances);
  for (std::size_t i = 0; i < slots.size(); ++i) {
    double distance = distances[i];
    double gap = distance;  // the squared Euclidean distance, for cosines at the probe's length
    if (metric == Metric::kCosine) {
      const double norms = probe.norm * norm(slots[i]);
      distance = norms == 0 ? 1 : 1 - distance / norms;
      gap = 2 * distance * probe.norm * probe.norm;
    } else if (metric == Metric::kIp && is_query) {
      distance = 1 - distance;
    } else if (metric == Metric::kIp) {
      // The inner product is no distance, so nodes are linked by the Euclidean distance between x / |x|^2 and
      // y / |y|^2 (Zhou et al., 2019). That puts long vectors, which most queries find, at the center of the graph.
      const double left = probe.norm * probe.norm;
      const double right = norm(slots[i]) * norm(slots[i]);
      distance = (left + right - 2 * distance) / (left * right);
    }
    if (probe.exact_below > 0 && !(gap >= probe.exact_below)) {
      distance = is_query ? vectors_.distance(*probe.query, slots[i]) : vectors_.distance(probe.slot, slots[i]);
    }
    distances[i] = std::isnan(distance) ? std::numeric_limits<double>::infinity() : distance;
  }
}

}  // namespace redraft::search
