#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string_view>

#include "server/search/definition.h"
#include "server/store/breather.h"

namespace redraft::store {
class Key;
}

namespace redraft::search {

class Graph;
class IndexData;

// The search index of one definition over the keys of database 0. It is derived from the store and is node-local. It
// holds no pointer into the store, and only its graphs need background work.
class Index {
 public:
  // Work on one huge value yields to `breather`, which must outlive the index.
  Index(Definition definition, store::Breather& breather);
  ~Index();
  Index(const Index&) = delete;
  Index& operator=(const Index&) = delete;

  [[nodiscard]] const Definition& definition() const;

  // Replaces what the index knows about the key `name`, which the definition's prefixes must cover. `key` is the result
  // of `store.peek(0, name)`, so it may be null, expired or of another type. Call this after each change of the value
  // or of an expiry time, and before the next slice of a scan. The passing of an expiry time needs no call.
  void update(const store::Store& store, std::string_view name, const store::Key* key);

  // Returns true if the index has a record of the key, which may be an indexing failure.
  [[nodiscard]] bool contains(std::string_view name) const;
  [[nodiscard]] std::uint64_t document_count() const;
  // Returns an estimate in bytes, in time that does not depend on the number of documents.
  [[nodiscard]] std::size_t memory() const;

  // Returns the HNSW graph of a field, or null.
  [[nodiscard]] Graph* graph(std::size_t field);

  // Frees about `steps` blocks of memory, and returns true when nothing is left. After the first call, only this
  // function, `memory` and the destructor may be used. A scan may outlive its index.
  [[nodiscard]] bool free_some(std::size_t steps);

  // For the scans in this folder.
  [[nodiscard]] IndexData& data() { return *data_; }

 private:
  std::unique_ptr<IndexData> data_;
};

// While this object lives, the index answers all queries exactly, so that they do not depend on this node's graphs.
class ExactQueries {
 public:
  explicit ExactQueries(Index& index) : index_(index) { hide_graphs(true); }
  ~ExactQueries() { hide_graphs(false); }
  ExactQueries(const ExactQueries&) = delete;
  ExactQueries& operator=(const ExactQueries&) = delete;

 private:
  void hide_graphs(bool hidden);

  Index& index_;
};

}  // namespace redraft::search
