#pragma once

#include <cstddef>
#include <memory>
#include <span>
#include <string_view>

#include "base/result.h"
#include "server/search/index/document.h"
#include "server/search/query/query.h"
#include "server/search/request.h"

namespace redraft::search {

// The views are valid during the call of `HitSink::add`.
struct Hit {
  DocumentId id = 0;
  std::string_view key;  // `store.peek(0, key)` finds it
  double score = 0;
  // One for each of `Query::distance_names`. It is NaN if the document matched without that clause.
  std::span<const double> distances;
  const Document* document = nullptr;
};

// Receives the changes of a scan's result. Hits arrive in an order that differs between nodes.
class HitSink {
 public:
  virtual ~HitSink() = default;
  // Returns the number of steps that the call took. A key is not added again before its earlier hit is removed.
  virtual std::size_t add(const Hit& hit) = 0;
  // Offers the hit of `key`, whose score is at most `score_max`. A sink that has no use for it counts it as added, and
  // returns true. Otherwise `add` follows.
  [[nodiscard]] virtual bool counts_only(double /*score_max*/, std::string_view /*key*/) { return false; }
  // Withdraws a hit, because its key has changed or expired, or is no longer among the k nearest.
  virtual void remove(DocumentId id) = 0;
  // Returns true while the sink needs no more hits. The matcher is then done, although it has not tested all documents.
  [[nodiscard]] virtual bool is_full() const { return false; }
};

// Finds the documents that match a query, in slices between which keys may change.
class Matcher {
 public:
  // `query` must outlive the matcher. Without `with_scores`, every score is 0.
  Matcher(const Query& query, bool with_scores);
  ~Matcher();
  Matcher(const Matcher&) = delete;
  Matcher& operator=(const Matcher&) = delete;

  // Has the requirements of `Scan::advance`, and subtracts its work from `steps`. kDone means that the hits which were
  // added and not removed are exactly the current matches. A later call reports the changes since then. A slice exceeds
  // `steps` in proportion to the writes since the previous slice, so that a scan ends under any write load.
  [[nodiscard]] Result<Progress> advance(Index& index, const store::Store& store, std::size_t& steps, HitSink& sink);

 private:
  class State;
  std::unique_ptr<State> state_;
};

}  // namespace redraft::search
