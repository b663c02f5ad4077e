#include <array>
#include <initializer_list>
#include <utility>

#include "server/search/index/index.h"
#include "server/search/index/index_data.h"
#include "server/search/rows/encoding.h"
#include "server/search/scan/search_request.h"
#include "server/search/syntax.h"

namespace redraft::search {
namespace {

// What FT.INFO adds up over the shards.
struct IndexTotals {
  std::uint64_t documents = 0;
  std::uint64_t failures = 0;
  std::uint64_t last_id = 0;
  std::uint64_t terms = 0;
  std::uint64_t records = 0;
  std::uint64_t inverted_bytes = 0;
  std::uint64_t vector_bytes = 0;
  std::uint64_t document_bytes = 0;

  std::array<std::uint64_t*, 8> all() {
    return {&documents, &failures, &last_id, &terms, &records, &inverted_bytes, &vector_bytes, &document_bytes};
  }
};

class InfoScan final : public Scan {
 public:
  Result<Progress> advance(Index& index, const store::Store& store, std::size_t steps) override {
    IndexData& data = index.data();
    const bool is_current = data.follow_clock(store, steps, seen_id_);
    seen_id_ = data.next_id();
    if (!is_current) return Progress::kMore;
    const FieldIndexes& fields = data.fields();
    IndexTotals totals{.documents = data.counts().indexed,
                       .failures = data.counts().failed,
                       .last_id = data.next_id() - 1,
                       .terms = fields.words().dictionary().sorted().size(),
                       .records = fields.words().dictionary().records(),
                       .document_bytes = data.document_memory()};
    for (std::size_t i = 0; i < data.definition().fields.size(); ++i) {
      if (fields[i].tags != nullptr) totals.records += fields[i].tags->records();
      if (fields[i].vectors != nullptr) totals.vector_bytes += fields[i].vectors->memory();
      if (fields[i].graph != nullptr) totals.vector_bytes += fields[i].graph->nodes().memory();
    }
    totals.inverted_bytes = fields.memory() - totals.vector_bytes;
    result_ = {};
    for (const std::uint64_t* total : totals.all()) result_.count(*total);
    result_.string(data.last_failure().reason);
    result_.string(data.last_failure().key);
    return Progress::kDone;
  }

  std::string take_result() override { return result_.take(); }

 private:
  DocumentId seen_id_ = 0;
  RowEncoder result_;
};

// Writes a map whose size is not known in advance, and ends it when it is destroyed.
class InfoMap {
 public:
  explicit InfoMap(resp::Writer& reply) : reply_(reply), start_(reply.defer()) {}
  ~InfoMap() {
    if (reply_.resp3()) {
      reply_.end_map(start_, pairs_);
    } else {
      reply_.end_array(start_, 2 * pairs_ + bare_words_);
    }
  }
  InfoMap(const InfoMap&) = delete;
  InfoMap& operator=(const InfoMap&) = delete;

  // The caller writes the value.
  resp::Writer& key(std::string_view name) {
    ++pairs_;
    reply_.simple(name);
    return reply_;
  }
  void count(std::string_view name, std::uint64_t value) { key(name).integer(static_cast<std::int64_t>(value)); }
  void megabytes(std::string_view name, std::uint64_t bytes) { key(name).number(static_cast<double>(bytes) / 0x1p20); }
  void ratio(std::string_view name, std::uint64_t part, std::uint64_t whole) {
    key(name).number(whole == 0 ? 0 : static_cast<double>(part) / static_cast<double>(whole));
  }
  void list(std::string_view name, const std::vector<std::string>& items) {
    key(name).array(items.size());
    for (const std::string& item : items) reply_.bulk(item);
  }
  // RESP2 has the flags as single words after the pairs.
  void flags(const std::vector<std::string>& words) {
    if (reply_.resp3()) return list("flags", words);
    for (const std::string& word : words) reply_.simple(word);
    bare_words_ += words.size();
  }

 private:
  resp::Writer& reply_;
  resp::Writer::Deferred start_;
  std::size_t pairs_ = 0;
  std::size_t bare_words_ = 0;
};

void write_vector_options(InfoMap& map, const VectorOptions& vector) {
  map.key("algorithm").simple(vector.algorithm);
  map.key("data_type").simple(vector.type);
  map.count("dim", vector.dimensions);
  map.key("distance_metric").simple(vector.metric);
  if (vector.algorithm == "FLAT") return;
  const auto write_tuning = [&](std::string_view name, std::size_t value) {
    map.count(name, vector.tuning_or(name, value));
  };
  if (vector.algorithm == "HNSW") {
    write_tuning("M", 16);
    write_tuning("ef_construction", 200);
    write_tuning("ef_runtime", 10);
    return;
  }
  write_tuning("graph_max_degree", 32);
  write_tuning("construction_window_size", 200);
  for (const auto& [given, text] : vector.tuning) {
    if (given == "COMPRESSION") map.key("compression").bulk(text);
    if (given == "REDUCE" || given == "SEARCH_WINDOW_SIZE" || given == "TRAINING_THRESHOLD") {
      write_tuning(ascii_lowercase(given), 0);
    }
  }
}

void write_attribute(resp::Writer& reply, const Field& field) {
  InfoMap map(reply);
  map.key("identifier").bulk(field.identifier);
  map.key("attribute").bulk(field.name);
  map.key("type").simple(kind_name(field.kind));
  if (field.kind == FieldKind::kText) map.key("WEIGHT").number(field.weight);
  if (field.kind == FieldKind::kTag) map.key("SEPARATOR").bulk({&field.separator, field.separator == 0 ? 0u : 1u});
  if (field.kind == FieldKind::kVector) write_vector_options(map, field.vector);
  std::vector<std::string> flags;
  if (field.case_sensitive) flags.emplace_back("CASESENSITIVE");
  if (field.sortable) flags.emplace_back("SORTABLE");
  if (field.unnormalized) flags.emplace_back("UNF");
  if (field.no_stem) flags.emplace_back("NOSTEM");
  if (field.no_index) flags.emplace_back("NOINDEX");
  if (field.suffix_trie) flags.emplace_back("WITHSUFFIXTRIE");
  if (field.index_empty) flags.emplace_back("INDEXEMPTY");
  if (field.index_missing) flags.emplace_back("INDEXMISSING");
  map.flags(flags);
}

void write_index_definition(resp::Writer& reply, const Definition& definition) {
  InfoMap map(reply);
  map.key("key_type").simple(definition.is_json() ? "JSON" : "HASH");
  map.list("prefixes", definition.prefixes);
  if (definition.filter) map.key("filter").bulk(*definition.filter);
  if (definition.language != "english") map.key("default_language").bulk(definition.language);
  if (definition.language_field) map.key("language_field").bulk(*definition.language_field);
  map.key("default_score").number(definition.score);
  if (definition.score_field) map.key("score_field").bulk(*definition.score_field);
}

// Writes figures that have no counterpart in this index, for the clients that read them.
void write_zeros(resp::Writer& reply, std::initializer_list<std::string_view> names, bool as_doubles) {
  InfoMap map(reply);
  for (const std::string_view name : names) as_doubles ? map.key(name).number(0) : map.count(name, 0);
}

class InfoMerge final : public Merge {
 public:
  InfoMerge(const Definition& definition, std::vector<std::string> results)
      : definition_(definition), results_(std::move(results)) {}

  Result<Progress> advance(std::size_t /*steps*/) override {
    for (const std::string& result : std::exchange(results_, {})) {
      RowDecoder decoder(result);
      for (std::uint64_t* total : totals_.all()) *total += decoder.count();
      const std::string_view reason = decoder.string();
      const std::string_view key = decoder.string();
      if (!decoder.ok()) return malformed_partial_result();
      if (!reason.empty()) last_failure_ = {std::string(key), std::string(reason)};
    }
    return Progress::kDone;
  }

  // node-redis 4 reads the fields up to `stopwords_list` by position, so their order must stay.
  void write(resp::Writer& reply, std::size_t /*rows_max*/) override {
    InfoMap map(reply);
    map.key("index_name").bulk(definition_.name);
    map.list("index_options", definition_.options);
    write_index_definition(map.key("index_definition"), definition_);
    map.key("attributes").array(definition_.fields.size());
    for (const Field& field : definition_.fields) write_attribute(reply, field);
    map.count("num_docs", totals_.documents);
    map.count("max_doc_id", totals_.last_id);
    map.count("num_terms", totals_.terms);
    map.count("num_records", totals_.records);
    map.megabytes("inverted_sz_mb", totals_.inverted_bytes);
    map.megabytes("vector_index_sz_mb", totals_.vector_bytes);
    map.count("total_inverted_index_blocks", 0);
    map.megabytes("offset_vectors_sz_mb", 0);
    map.megabytes("doc_table_size_mb", totals_.document_bytes);
    map.megabytes("sortable_values_size_mb", 0);
    map.megabytes("key_table_size_mb", 0);
    map.ratio("records_per_doc_avg", totals_.records, totals_.documents);
    map.ratio("bytes_per_record_avg", totals_.inverted_bytes, totals_.records);
    map.key("offsets_per_term_avg").number(0);
    map.key("offset_bits_per_record_avg").number(0);
    map.count("hash_indexing_failures", totals_.failures);
    map.count("indexing", 0);  // a scan begins only when the index is complete
    map.key("percent_indexed").number(1);
    write_zeros(map.key("gc_stats"),
                {"bytes_collected", "total_ms_run", "total_cycles", "average_cycle_time_ms", "last_run_time_ms",
                 "gc_numeric_trees_missed", "gc_blocks_denied"},
                true);
    write_zeros(map.key("cursor_stats"), {"global_idle", "global_total", "index_capacity", "index_total"}, false);
    if (definition_.stop_words) map.list("stopwords_list", *definition_.stop_words);
    map.megabytes("total_index_memory_sz_mb", totals_.inverted_bytes + totals_.vector_bytes + totals_.document_bytes);
    write_errors(map.key("Index Errors"));
  }

 private:
  void write_errors(resp::Writer& reply) const {
    InfoMap map(reply);
    map.count("indexing failures", totals_.failures);
    map.key("last indexing error").bulk(last_failure_.reason);
    map.key("last indexing error key").bulk(last_failure_.key);
  }

  const Definition& definition_;
  std::vector<std::string> results_;
  IndexTotals totals_;
  IndexData::Failure last_failure_{"N/A", "N/A"};
};

class InfoRequest final : public Request {
 public:
  explicit InfoRequest(Definition definition) : definition_(std::move(definition)) {}
  [[nodiscard]] std::unique_ptr<Scan> begin_scan() const override { return std::make_unique<InfoScan>(); }
  [[nodiscard]] std::unique_ptr<Merge> begin_merge(std::vector<std::string> results) const override {
    return std::make_unique<InfoMerge>(definition_, std::move(results));
  }

 private:
  Definition definition_;
};

}  // namespace

Result<std::unique_ptr<Request>> parse_info(const Definition& definition, Arguments arguments) {
  if (arguments.size() != 2) return invalid_input("ERR wrong number of arguments for 'ft.info' command");
  return std::unique_ptr<Request>(std::make_unique<InfoRequest>(definition));
}

}  // namespace redraft::search
