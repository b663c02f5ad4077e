#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/search/definition.h"
#include "server/search/index/document.h"
#include "server/search/index/field_indexes.h"
#include "server/search/index/key_rules.h"
#include "server/search/index/text_table.h"

namespace redraft::store {
class Store;
}

namespace redraft::search {

// What has changed in an index between two slices of a scan. The index fills the lists, and the scan empties them.
struct ChangeLog {
  DocumentId removed_below = 0;  // the scan has not seen the documents from this id on
  std::vector<DocumentId> removed;
  std::optional<std::size_t> tag_field;  // if set, `tags` lists the tags that may have appeared in it or left it
  std::vector<std::string> tags;
};

// The contents of an Index: its documents, the times at which they expire, and the logs of the running scans.
class IndexData {
 public:
  struct Counts {
    std::uint64_t indexed = 0;
    std::uint64_t failed = 0;
    std::uint64_t length = 0;  // of the indexed documents
  };
  struct Failure {
    std::string key;
    std::string reason;
  };

  IndexData(Definition definition, store::Breather& breather);
  ~IndexData();
  IndexData(const IndexData&) = delete;
  IndexData& operator=(const IndexData&) = delete;

  [[nodiscard]] const Definition& definition() const { return definition_; }
  [[nodiscard]] store::Breather& breather() const { return breather_; }
  [[nodiscard]] const DocumentTable& documents() const { return documents_; }
  [[nodiscard]] const FieldIndexes& fields() const { return fields_; }
  [[nodiscard]] const Document* find(std::string_view name) const;
  [[nodiscard]] DocumentId next_id() const { return next_id_; }
  [[nodiscard]] const Counts& counts() const { return counts_; }
  [[nodiscard]] const Failure& last_failure() const { return last_failure_; }
  [[nodiscard]] std::size_t document_memory() const;

  // These two functions are described in index.h.
  void update(const store::Store& store, std::string_view name, const store::Key* key);
  [[nodiscard]] bool free_some(std::size_t steps);

  // Updates the documents that are not valid for the store's clock, and returns true when all are valid. Every slice of
  // a scan begins with this. `seen_id` is `next_id` at the end of the scan's previous slice, or 0 in the first slice.
  [[nodiscard]] bool follow_clock(const store::Store& store, std::size_t& steps, DocumentId seen_id);
  // The index fills the log for as long as the caller holds it.
  [[nodiscard]] std::shared_ptr<ChangeLog> open_log();

 private:
  using ByTime = std::map<std::pair<std::uint64_t, DocumentId>, const Document*>;

  [[nodiscard]] Document* describe(const store::Store& store, const store::Key& key);
  void enter(Document* document);
  void retire(Document* document);
  void log_change(const Document& document, bool removed);

  Definition definition_;
  store::Breather& breather_;
  std::uint64_t seed_ = 0;
  DocumentTable documents_;  // this class owns the documents
  TextTable<Document, &Document::name> by_name_;
  FieldIndexes fields_;
  KeyRules rules_;
  ByTime by_valid_from_;
  ByTime by_valid_until_;
  DocumentId next_id_ = 1;
  Counts counts_;
  Failure last_failure_;
  std::size_t document_bytes_ = 0;
  std::vector<std::shared_ptr<ChangeLog>> logs_;
};

}  // namespace redraft::search
