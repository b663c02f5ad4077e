#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <span>
#include <vector>

#include "server/search/vector/vector_store.h"

namespace redraft::search {

using VectorSlot = VectorStore::Slot;
inline constexpr VectorSlot kNoVectorSlot = UINT32_MAX;

struct Neighbor {
  double distance = 0;  // never NaN
  VectorSlot slot = kNoVectorSlot;

  friend bool operator<(const Neighbor& left, const Neighbor& right) { return left.distance < right.distance; }
  friend bool operator>(const Neighbor& left, const Neighbor& right) { return left.distance > right.distance; }
};

// The nodes and links of an HNSW graph (Malkov and Yashunin, 2018). Each distinct vector of a VectorStore is one node,
// which has the number of its slot. This class keeps the counts and the table of fingerprints consistent, and its users
// decide which nodes to link.
//
// While the graph has an entry point, a link on a level leads to a linked node that has that level.
class GraphNodes {
 public:
  enum class State : std::uint8_t {
    kFree,
    kUnlinked,
    kLinked,
    kDeleted,  // linked, but without an owner; it is revived if its vector is written again
    kDoomed,   // deleted, and about to be freed
  };
  // The vector from which distances are estimated: a query or a node.
  struct Probe {
    const Vector* query = nullptr;
    VectorSlot slot = kNoVectorSlot;
    const VectorBlock* coarse = nullptr;  // of the query
    double norm = 0;
    double exact_below = 0;  // the coarse forms are too imprecise for a smaller distance
  };

  // `vectors` must be empty, must outlive this object, and may change only through it. `degree` is HNSW's M.
  GraphNodes(VectorStore& vectors, std::size_t degree);

  [[nodiscard]] const VectorStore& vectors() const { return vectors_; }
  [[nodiscard]] std::size_t degree() const { return degree_; }
  [[nodiscard]] std::size_t memory() const;
  [[nodiscard]] std::size_t live_count() const { return vectors_.size() - deleted_count_; }
  [[nodiscard]] std::size_t linked_count() const { return linked_count_; }    // includes the deleted nodes
  [[nodiscard]] std::size_t deleted_count() const { return deleted_count_; }  // includes the doomed nodes
  [[nodiscard]] std::size_t pending_count() const { return pending_count_; }
  [[nodiscard]] VectorSlot slot_end() const { return static_cast<VectorSlot>(pages_.size() * kPageSlots); }

  // ---- Writes, which take constant time and change no link
  [[nodiscard]] VectorSlot add(const Vector& vector, VectorStore::Owner owner);
  void remove(VectorSlot slot, VectorStore::Owner owner);

  // ---- Nodes. Only `state` accepts a free slot.
  [[nodiscard]] State state(VectorSlot slot) const {
    const Page* const page = slot < slot_end() ? pages_[slot / kPageSlots].get() : nullptr;
    return page == nullptr ? State::kFree : page->states[slot % kPageSlots];
  }
  [[nodiscard]] std::size_t level(VectorSlot slot) const { return node(slot).level; }
  // A fingerprint depends only on the vector, and determines the level.
  [[nodiscard]] std::uint64_t fingerprint(VectorSlot slot) const { return node(slot).fingerprint; }
  [[nodiscard]] VectorSlot find(std::uint64_t fingerprint) const;
  void set_state(VectorSlot slot, State state);
  // Frees a node that has no owner, and that no search can reach.
  void free(VectorSlot slot);

  // A pending node has an owner, and a search cannot rely on the graph to find it. It may be linked already.
  [[nodiscard]] bool is_pending(VectorSlot slot) const { return (pending_[slot / 64] >> slot % 64 & 1) != 0; }
  void set_pending(VectorSlot slot, bool pending);
  // Returns the first pending slot in [from, end), or `end`. Requires `end <= slot_end()`.
  [[nodiscard]] VectorSlot next_pending(VectorSlot from, VectorSlot end) const;

  // ---- Links
  [[nodiscard]] VectorSlot entry() const { return entry_; }  // kNoVectorSlot while the graph cannot be searched
  void set_entry(VectorSlot slot) { entry_ = slot; }
  [[nodiscard]] std::size_t links_max(std::size_t level) const { return level == 0 ? 2 * degree_ : degree_; }
  [[nodiscard]] std::span<const VectorSlot> links(VectorSlot slot, std::size_t level) const {
    const VectorSlot* const counted = list(slot, level);
    return {counted + 1, counted[0]};
  }
  void prefetch_links(VectorSlot slot) const;
  void set_links(VectorSlot slot, std::size_t level, std::span<const VectorSlot> links);
  void append_link(VectorSlot slot, std::size_t level, VectorSlot target);
  // Returns the number of links to a node on level 0.
  [[nodiscard]] std::size_t in_degree(VectorSlot slot) const { return node(slot).in_degree; }
  // Forgets a node's links and its in-degree, as part of doing so for all nodes.
  void reset_links(VectorSlot slot);

  // ---- Distances
  [[nodiscard]] Probe probe(const Vector& query) const;
  [[nodiscard]] Probe probe(VectorSlot slot) const;
  // Estimates distances from the coarse forms. Between two nodes, Metric::kIp has a distance of its own.
  void estimate(const Probe& probe, std::span<const VectorSlot> slots, double* distances) const;
  // Returns the cost of one estimate in the steps of request.h.
  [[nodiscard]] std::size_t steps_per_estimate() const { return 1 + vectors_.coarse_blocks() / 8; }
  // Requires a metric other than Metric::kL2.
  [[nodiscard]] double norm(VectorSlot slot) const { return pages_[slot / kPageSlots]->norms[slot % kPageSlots]; }

  // Frees some pages, and returns whether any remain. Only this function and `memory` may be called afterwards.
  bool free_some();

 private:
  static constexpr std::size_t kPageSlots = 128;
  struct Node {
    std::uint64_t fingerprint = 0;
    std::unique_ptr<VectorSlot[]> upper_links;
    VectorSlot next_in_bucket = kNoVectorSlot;
    std::uint32_t in_degree = 0;
    std::uint8_t level = 0;
  };
  struct Page {
    std::unique_ptr<VectorSlot[]> links;  // for level 0; each list begins with its length
    std::size_t used = 0;
    std::array<State, kPageSlots> states{};
    std::array<float, kPageSlots> norms{};
    std::array<Node, kPageSlots> nodes;
  };

  [[nodiscard]] Node& node(VectorSlot slot) const { return pages_[slot / kPageSlots]->nodes[slot % kPageSlots]; }
  [[nodiscard]] VectorSlot* list(VectorSlot slot, std::size_t level) const {
    if (level == 0) return pages_[slot / kPageSlots]->links.get() + slot % kPageSlots * (2 * degree_ + 1);
    return node(slot).upper_links.get() + (level - 1) * (degree_ + 1);
  }
  [[nodiscard]] std::size_t page_bytes() const;
  [[nodiscard]] std::size_t upper_bytes(std::size_t level) const;
  [[nodiscard]] Probe make_probe(const VectorBlock* coarse, double slack) const;
  void create(VectorSlot slot, std::uint64_t fingerprint);
  [[nodiscard]] std::size_t bucket_of(std::uint64_t fingerprint) const;
  void enter_table(VectorSlot slot);
  void leave_table(VectorSlot slot);
  void split_bucket();

  VectorStore& vectors_;
  std::size_t degree_;
  std::vector<std::unique_ptr<Page>> pages_;
  std::vector<std::uint64_t> pending_;  // a bit for each slot
  std::deque<VectorSlot> buckets_;      // linear hashing, which grows by one bucket at a time
  VectorSlot entry_ = kNoVectorSlot;
  std::size_t linked_count_ = 0;
  std::size_t deleted_count_ = 0;
  std::size_t pending_count_ = 0;
  std::size_t node_bytes_ = 0;
};

inline void spend_steps(std::size_t& steps, std::size_t cost) {
  steps -= cost < steps ? cost : steps;
}

}  // namespace redraft::search
