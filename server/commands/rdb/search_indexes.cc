#include "server/commands/rdb/search_indexes.h"

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <iterator>
#include <optional>
#include <utility>

#include "resp/number.h"
#include "resp/parser.h"
#include "resp/request.h"
#include "server/commands/letter_case.h"
#include "server/commands/rdb/module_data.h"
#include "server/commands/rdb/skip.h"

namespace redraft::rdb {
namespace {

using IndexWords = std::vector<std::string>;

constexpr const char* kAllIndexes = "search indexes";
constexpr std::uint64_t kDefinitionBytesMax = std::uint64_t{64} << 20;  // after decompression

// The versions of ft_index0 in which the layout has changed.
enum IndexVersion : std::uint8_t {
  kOldestIndexVersion = 17,
  kVersionOfPaths = 18,
  kVersionOfVectorSizes = 20,
  kVersionOfMultiVectors = 21,
  kVersionOfCoordinateSystems = 23,
  kVersionOfIndexAll = 24,
  kVersionWithoutCapacity = 25,
  kNewestIndexVersion = 27,
};
enum IndexFlag : std::uint16_t { kHasStopWords = 0x8, kHasSynonyms = 0x100, kIsTemporary = 0x200 };
enum FieldType : std::uint8_t {
  kTextField = 1,
  kNumericField = 2,
  kGeoField = 4,
  kTagField = 8,
  kVectorField = 16,
  kShapeField = 32
};
enum FieldOption : std::uint16_t {
  kSortable = 0x1,
  kNoStem = 0x2,
  kNoIndex = 0x4,
  kPhonetic = 0x8,
  kUnnormalized = 0x20,
  kIndexEmpty = 0x100,
  kIndexMissing = 0x200,
};

// The languages by their numbers. The numbers of those left empty are not known.
constexpr auto kIndexLanguages = std::to_array<std::string_view>(
    {"english",   "arabic",     "basque",   "catalan",   "chinese", "danish",  "dutch", "finnish",    "french",
     "german",    "greek",      "hindi",    "hungarian", "",        "",        "",      "lithuanian", "nepali",
     "norwegian", "portuguese", "romanian", "russian",   "spanish", "swedish", "tamil", "turkish"});

struct VectorElement {
  std::string_view name;
  std::uint64_t bytes = 0;
};
constexpr auto kVectorElements = std::to_array<VectorElement>(
    {{"FLOAT32", 4}, {"FLOAT64", 8}, {"BFLOAT16", 2}, {"FLOAT16", 2}, {"INT8", 1}, {"UINT8", 1}});
constexpr auto kVectorMetrics = std::to_array<std::string_view>({"L2", "IP", "COSINE"});

void append_words(IndexWords& to, std::initializer_list<std::string_view> words) {
  to.insert(to.end(), words.begin(), words.end());
}

std::string shortest_text(double number) {
  char text[resp::kDoubleTextMax];
  return {text, resp::format_double(number, text)};
}

// Turns the definitions of one ft_index0 record into commands. Options that only tune Redis's memory use are dropped.
// Options that change results are kept even if redraft lacks them, so that FT.CREATE refuses the index by name.
class IndexReader {
 public:
  IndexReader(Reader& from, std::uint64_t version) : from_(from), version_(version) {}

  // Returns nothing unless every piece up to the end mark has the expected type.
  std::optional<std::vector<IndexRecord>> read_all() {
    static_cast<void>(from_.integer());  // whether the record stands before or after the keys
    const std::uint64_t count = from_.count();
    from_.expect(count == 0 || (version_ >= kOldestIndexVersion && version_ <= kNewestIndexVersion));
    for (std::uint64_t i = 0; i < count && from_.ok(); ++i) read_index();
    if (!from_.finish()) return std::nullopt;
    return std::move(records_);
  }

 private:
  // Most strings are saved with their terminating NUL.
  std::string read_text() {
    const std::string_view text = from_.string(scratch_);
    return std::string(text.substr(0, text.size() - (text.ends_with('\0') ? 1 : 0)));
  }

  void read_list(std::string_view token, IndexWords& to) {
    const std::uint64_t count = from_.count();
    append_words(to, {token, std::to_string(count)});
    for (std::uint64_t i = 0; i < count && from_.ok(); ++i) to.push_back(read_text());
  }

  void read_index() {
    const std::string name = name_ = read_text();
    const std::uint64_t flags = from_.integer();
    IndexWords schema{"SCHEMA"};
    for (std::uint64_t left = from_.count(); left > 0 && from_.ok(); --left) read_field(schema);
    IndexWords create{"FT.CREATE", name, "ON", read_text()};
    read_rule(name, create);
    if ((flags & kHasStopWords) != 0) read_list("STOPWORDS", create);
    if ((flags & kHasSynonyms) != 0) skip_synonyms(name);
    const std::uint64_t timeout_ms = from_.integer();
    if ((flags & kIsTemporary) != 0) append_words(create, {"TEMPORARY", std::to_string(timeout_ms / 1000)});
    std::ranges::move(schema, std::back_inserter(create));
    records_.push_back({name, std::move(create)});
    for (std::uint64_t left = from_.count(); left > 0 && from_.expect(name.size() <= kAliasedNameMax); --left) {
      records_.push_back({name, {"FT.ALIASUPDATE", read_text(), name}});
    }
  }

  // Reads which keys belong to the index, and their default score and language.
  void read_rule(const std::string& name, IndexWords& create) {
    read_list("PREFIX", create);
    for (const std::string_view token : {"FILTER", "LANGUAGE_FIELD", "SCORE_FIELD", "PAYLOAD_FIELD"}) {
      if (from_.integer() == 0) continue;
      // Early versions save these default names although the user gave none.
      const std::string text = read_text();
      if (text != "__language" && text != "__score" && text != "__payload") append_words(create, {token, text});
    }
    if (const double score = from_.number(); score != 1) append_words(create, {"SCORE", shortest_text(score)});
    const std::uint64_t language = from_.integer();
    if (language >= kIndexLanguages.size() || kIndexLanguages[language].empty()) {
      records_.push_back({.index = name, .warning = "the language of the index is unknown, so English is used"});
    } else if (language != 0) {
      append_words(create, {"LANGUAGE", kIndexLanguages[language]});
    }
    if (version_ >= kVersionOfIndexAll) static_cast<void>(from_.integer());
  }

  void skip_synonyms(const std::string& name) {
    const std::uint64_t terms = from_.count();
    for (std::uint64_t term = 0; term < terms && from_.ok(); ++term) {
      read_text();
      for (std::uint64_t groups = from_.count(); groups > 0 && from_.ok(); --groups) read_text();
    }
    if (terms != 0) records_.push_back({.index = name, .warning = "the synonyms of the index are not supported"});
  }

  void read_field(IndexWords& to) {
    const std::string name = read_text();
    if (version_ >= kVersionOfPaths && from_.integer() != 0) append_words(to, {read_text(), "AS"});
    to.push_back(name);
    const std::uint64_t type = from_.integer();
    const std::uint64_t options = from_.integer();
    static_cast<void>(from_.integer());  // the position among the sortable fields
    read_type(type, to);
    const auto add_option = [&](std::uint64_t bits, std::initializer_list<std::string_view> words) {
      if ((options & bits) == bits) append_words(to, words);
    };
    if (type == kTextField) add_option(kNoStem, {"NOSTEM"});
    add_option(kPhonetic, {"PHONETIC", "dm:en"});
    add_option(kIndexEmpty, {"INDEXEMPTY"});
    add_option(kIndexMissing, {"INDEXMISSING"});
    add_option(kSortable, {"SORTABLE"});
    if (type == kTextField || type == kTagField) add_option(kSortable | kUnnormalized, {"UNF"});
    add_option(kNoIndex, {"NOINDEX"});
  }

  void read_type(std::uint64_t type, IndexWords& to) {
    switch (type) {
      case kTextField:
        static_cast<void>(from_.integer());  // the field's number
        return append_words(to, {"TEXT", "WEIGHT", shortest_text(from_.number())});
      case kNumericField:
        return append_words(to, {"NUMERIC"});
      case kGeoField:
        return append_words(to, {"GEO"});
      case kTagField: {
        const bool is_case_sensitive = (from_.integer() & 1) != 0;
        const std::string separator = read_text();
        append_words(to, {"TAG"});
        if (!separator.empty()) append_words(to, {"SEPARATOR", separator});
        if (is_case_sensitive) append_words(to, {"CASESENSITIVE"});
        return;
      }
      case kVectorField:
        return read_vector(to);
      case kShapeField:
        if (version_ >= kVersionOfCoordinateSystems) static_cast<void>(from_.integer());
        return append_words(to, {"GEOSHAPE"});
      default:
        from_.expect(false);
    }
  }

  // The size of a vector is saved in addition to its type and dimension, which verifies the layout up to there.
  void read_vector(IndexWords& to) {
    enum : std::uint8_t { kFlat = 0, kHnsw = 1, kTiered = 2 };
    const std::uint64_t vector_bytes = from_.integer();
    std::uint64_t algorithm = from_.integer();
    if (algorithm == kTiered) {
      algorithm = from_.integer();
      static_cast<void>(from_.integer());  // a threshold for background jobs
    }
    const std::uint64_t element = from_.integer();
    const std::uint64_t dimension = from_.integer();
    const std::uint64_t metric = from_.integer();
    if (!from_.expect(version_ >= kVersionOfVectorSizes && element < kVectorElements.size() &&
                      metric < kVectorMetrics.size() && dimension * kVectorElements[element].bytes == vector_bytes)) {
      return;
    }
    std::vector<std::uint64_t> tuning;
    while (from_.at_integer() || from_.peek() == Piece::kDouble) {
      from_.at_integer() ? tuning.push_back(from_.integer()) : static_cast<void>(from_.number());
    }
    // Depending on the version, a flag for several vectors and the initial capacity precede the tuning.
    const std::size_t first = version_ >= kVersionOfMultiVectors && version_ < kVersionWithoutCapacity ? 2 : 1;
    const bool is_tuned = algorithm == kHnsw && tuning.size() == first + 3;
    if (algorithm == kHnsw && !is_tuned) {
      records_.push_back({.index = name_, .warning = "cannot read M, EF_CONSTRUCTION and EF_RUNTIME of the index"});
    }
    append_words(to, {"VECTOR", algorithm == kHnsw ? "HNSW" : "FLAT", is_tuned ? "12" : "6", "TYPE",
                      kVectorElements[element].name, "DIM", std::to_string(dimension), "DISTANCE_METRIC",
                      kVectorMetrics[metric]});
    if (!is_tuned) return;
    append_words(to, {"M", std::to_string(tuning[first]), "EF_CONSTRUCTION", std::to_string(tuning[first + 1]),
                      "EF_RUNTIME", std::to_string(tuning[first + 2])});
  }

  static constexpr std::size_t kAliasedNameMax = 1024;  // each alias copies the name

  PieceReader from_;
  std::uint64_t version_;
  std::string scratch_;
  std::string name_;  // of the index that is being read
  std::vector<IndexRecord> records_;
};

}  // namespace

std::vector<IndexRecord> read_module_indexes(Reader& from) {
  const ModuleId id = ModuleId::decode(from.length());
  Reader definitions = from;
  if (!skip_module_pieces(from)) return {};
  // This module saves data only if it has indexes.
  if (id.name == "Vk-Search") return {{.index = kAllIndexes, .warning = "valkey-search indexes are not supported"}};
  // This record begins with the number of spelling dictionaries, after the phase of the save.
  if (PieceReader dictionaries(definitions); id.name == "scdtype00") {
    static_cast<void>(dictionaries.integer());
    if (!dictionaries.at_integer() || dictionaries.integer() == 0) return {};
    return {{.index = kAllIndexes, .warning = "spelling dictionaries are not supported: remove them with FT.DICTDEL"}};
  }
  if (id.name != "ft_index0") return {};
  definitions.limit_memory(kDefinitionBytesMax);
  if (auto records = IndexReader(definitions, id.version).read_all()) return std::move(*records);
  std::string warning = "cannot read the RediSearch definitions of version ";
  warning.append(std::to_string(id.version)).append(": create the indexes with FT.CREATE");
  return {{.index = kAllIndexes, .warning = std::move(warning)}};
}

IndexRecord read_search_field(std::string_view request) {
  auto parser = resp::RequestParser::without_limits();
  if (parser.parse(request) == resp::RequestParser::Outcome::kRequest && parser.arguments().size() >= 3) {
    const IndexWords words(parser.arguments().begin(), parser.arguments().end());
    const auto is = [&](std::string_view name) { return commands::equals_ignoring_case(words[0], name); };
    if (is("ft.create") || is("ft.alter")) return {words[1], words};
    if (is("ft.aliasadd") || is("ft.aliasupdate")) return {words[2], {"FT.ALIASUPDATE", words[1], words[2]}};
  }
  return {.index = kAllIndexes, .warning = "the file has a definition that this version cannot read"};
}

std::string encode_command(const std::vector<std::string>& words) {
  return resp::encode_request(std::vector<std::string_view>(words.begin(), words.end()));
}

}  // namespace redraft::rdb
