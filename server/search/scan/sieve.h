#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "server/search/scan/candidates.h"
#include "server/search/scan/document_id_set.h"
#include "server/search/scan/evaluator.h"

namespace redraft::search {

// Runs a query over the posting lists, for one window of document ids at a time. It lists the documents that may match
// in ascending order. For most of them it also knows that they do match, and a bound for their score, so the Evaluator
// has to read only those that can reach the page. It covers the documents that exist when it is created.
class Sieve final : public CandidateSource {
 public:
  struct Verdict {
    bool matches = false;  // otherwise the document may or may not match
    double score_max = 0;  // for `Scoring::finish`
  };

  // `scoring` may be null. All arguments except the plan must outlive the sieve.
  Sieve(const Query& query, const IndexData& index, CandidatePlan plan, Evaluator& evaluator, Scoring* scoring);
  ~Sieve() override;

  [[nodiscard]] bool read(std::vector<DocumentId>& ids, std::size_t& steps) override;
  // Requires an id from the last call of `read`.
  [[nodiscard]] Verdict verdict_of(DocumentId id) const;
  // Returns true once the patterns are expanded. From then on, writes cannot prolong the work.
  [[nodiscard]] bool is_prepared() const { return window_ids_ != 0; }

 private:
  static constexpr std::size_t kWindowIdsMax = 4096;
  using Bits = std::array<std::uint64_t, kWindowIdsMax / 64>;  // one for each id of the window
  struct Cursor;
  struct Node;
  struct Sifted;

  [[nodiscard]] Node make_node(const Clause& clause, bool scores) const;
  void list_leaves(Node& node);
  void prepare_leaf(Node& leaf, std::size_t& steps);
  [[nodiscard]] bool is_worth_expanding(const Node& leaf) const;
  void add_cursor(Node& leaf, const TermWalk::Found& found);
  void finish_preparation();
  [[nodiscard]] static std::size_t order_operands(Node& node, std::size_t documents);

  [[nodiscard]] DocumentId skip_from(const Node& node, DocumentId from) const;
  // Finds the matches of a clause among the `wanted` documents. The result is in `sifted_[depth]`.
  const Sifted& sift(Node& node, const Bits& wanted, std::size_t depth);
  void sift_and(Node& node, const Bits& wanted, std::size_t depth);
  void sift_or(Node& node, const Bits& wanted, std::size_t depth);
  void sift_modifier(Node& node, const Bits& wanted, std::size_t depth);
  void sift_terms(Node& node, const Bits& wanted, Sifted& result);
  void sift_values(const Node& node, const Bits& wanted, Sifted& result);
  template <class Visit>
  void for_each(const Bits& bits, Visit visit);
  [[nodiscard]] double length_at(std::size_t offset) const { return pages_[offset / 64]->lengths[offset % 64]; }

  const IndexData& index_;
  Evaluator& evaluator_;
  Scoring* scoring_;
  DocumentId end_;
  std::unique_ptr<Node> root_;

  // The preparation gives each leaf cursors, or else adds its candidates to `listed_` if the plan has chosen it.
  CandidatePlan plan_;
  std::vector<Node*> leaves_;
  std::size_t prepared_leaves_ = 0;
  std::size_t cursor_count_ = 0;
  std::optional<TermWalk> walk_;
  std::unique_ptr<CandidateSource> source_;
  DocumentIdSet listed_;

  // The window.
  std::size_t window_ids_ = 0;  // a multiple of 64
  DocumentId next_ = 0;
  DocumentId first_ = 0;
  std::size_t groups_ = 0;  // the elements of `Bits` that are in use
  std::array<const DocumentTable::Page*, kWindowIdsMax / 64> pages_ = {};
  std::vector<std::unique_ptr<Sifted>> sifted_;
  std::size_t work_ = 0;  // in units of one posting
};

}  // namespace redraft::search
