#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "server/json/path.h"
#include "server/search/definition.h"
#include "server/search/index/dictionary.h"
#include "server/search/index/document.h"
#include "server/search/index/number_tree.h"
#include "server/search/index/word_index.h"
#include "server/search/vector/graph.h"
#include "server/store/breather.h"
#include "server/store/packed.h"

namespace redraft::store {
class Hash;
class Key;
}  // namespace redraft::store

namespace redraft::search {

// A key with more words, tags, numbers and vectors than this is an indexing failure.
inline constexpr std::size_t kDocumentValuesMax = 10'000'000;

[[nodiscard]] VectorSpace space_of(const Field& field);

// The structures that lead from the values of an index's fields to its documents.
class FieldIndexes {
 public:
  struct OfField {
    std::optional<json::Path> path;
    std::unique_ptr<Dictionary> tags;
    NumberTree numbers;  // also for points
    std::unique_ptr<VectorStore> vectors;
    std::unique_ptr<Graph> graph;  // if it exists, `vectors` changes only through it
    Postings missing;              // with INDEXMISSING
  };

  // All arguments must outlive this object. The seed may change only while there are no documents.
  FieldIndexes(const Definition& definition, const std::uint64_t& seed, store::Breather& breather);

  [[nodiscard]] const WordIndex& words() const { return words_; }
  [[nodiscard]] const OfField& operator[](std::size_t field) const { return fields_[field]; }
  [[nodiscard]] std::size_t memory() const;

  // Indexes the values of a key of the definition's type under the id in `header`, and returns the new document. If a
  // value does not suit its field, the function sets `failure`, and the caller must remove the document again.
  [[nodiscard]] Document* add(Document header, const store::Key& key, std::optional<double> score,
                              const std::optional<std::string>& language, std::string& failure);
  // Removes the values of a document that is not in `documents`.
  void remove(const Document& document, const DocumentTable& documents);

  // Frees about `steps` blocks, and returns true when none is left. Only this function may be called afterwards.
  [[nodiscard]] bool free_some(std::size_t& steps);

 private:
  enum class Outcome : std::uint8_t { kMissing, kAdded, kUnsuitable, kTooMany };
  struct HashValue {
    std::optional<std::string_view> value;
    store::NumberText number;  // holds the value if the hash keeps it as an integer
  };

  void read_hash(const store::Hash& hash);
  void limit_json_work(std::size_t text_size);
  Outcome add_hash_field(std::size_t field);
  Outcome add_json_field(std::size_t field, const json::Value& root);
  [[nodiscard]] bool take_values(std::size_t count);
  [[nodiscard]] bool take_json_bytes(std::size_t bytes);
  Outcome add_json_value(std::size_t field, const json::Value& value);
  Outcome add_string(std::size_t field, std::string_view value);
  Outcome add_tags(std::size_t field, std::string_view text);
  Outcome add_number(std::size_t field, std::optional<double> number);
  Outcome add_point(std::size_t field, std::string_view text);
  Outcome add_vector(std::size_t field, const std::optional<Vector>& vector);
  void remove_field(std::size_t field, const Document& document, const DocumentTable& documents);
  void shrink_buffers();

  const Definition& definition_;
  store::Breather& breather_;
  store::Steps steps_;
  WordIndex words_;
  std::vector<OfField> fields_;
  std::size_t missing_memory_ = 0;

  // The document that is being added.
  Document header_;
  std::vector<std::uint32_t> ends_;
  std::vector<Cell> cells_;
  std::vector<HashValue> hash_values_;
  std::size_t values_left_ = 0;
  std::size_t vector_bytes_ = 0;
  std::uint64_t json_steps_left_ = 0;  // for the paths of all fields
  std::size_t json_bytes_left_ = 0;    // of the values that they select

  // Buffers that save allocations.
  std::string unescaped_;
  std::string folded_;
  std::vector<json::Value> matches_;
  std::vector<double> elements_;
};

}  // namespace redraft::search
