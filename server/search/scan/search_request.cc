#include "server/search/scan/search_request.h"

#include <algorithm>
#include <array>
#include <set>
#include <utility>

#include "server/search/syntax.h"

namespace redraft::search {
namespace {

constexpr auto kRefusedSearchOptions =
    std::to_array<std::string_view>({"HIGHLIGHT", "SUMMARIZE", "EXPLAINSCORE", "EXPANDER", "PAYLOAD"});

class SearchRequest final : public Request {
 public:
  explicit SearchRequest(SearchCommand command) : command_(std::move(command)) {}
  void limit_memory(MemoryMax max) override { command_.memory_max = max; }
  [[nodiscard]] Query* scored_query() override { return command_.needs_scores() ? &command_.query : nullptr; }
  [[nodiscard]] std::unique_ptr<Scan> begin_scan() const override { return begin_search_scan(command_, false); }
  [[nodiscard]] std::unique_ptr<Scan> begin_sole_scan() const override { return begin_search_scan(command_, true); }
  [[nodiscard]] std::unique_ptr<Merge> begin_merge(std::vector<std::string> results) const override {
    return begin_search_merge(command_, std::move(results));
  }
  [[nodiscard]] std::uint64_t timeout_ms() const override { return command_.timeout_ms; }

 private:
  SearchCommand command_;
};

class SearchParser {
 public:
  SearchParser(const Definition& definition, Arguments arguments) : definition_(definition), arguments_(arguments) {}

  Result<SearchCommand> parse() {
    while (at_ < arguments_.size()) {
      const Result<bool> is_shared = parse_query_option(arguments_, at_, options_);
      if (!is_shared) return is_shared.error();
      if (*is_shared) continue;
      if (Status status = parse_option(arguments_[at_++]); !status) return status.error();
    }
    Result<Query> query = parse_query(definition_, arguments_[2], options_);
    if (!query) return query.error();
    command_.query = *std::move(query);
    command_.dialect = options_.dialect;
    command_.timeout_ms = options_.timeout_ms;
    if (Status status = choose_order(); !status) return status.error();
    if (Status status = choose_columns(); !status) return status.error();
    return std::move(command_);
  }

 private:
  std::string_view take() { return at_ < arguments_.size() ? arguments_[at_++] : std::string_view(); }
  bool accept(std::string_view word) {
    if (at_ == arguments_.size() || !is_word(arguments_[at_], word)) return false;
    ++at_;
    return true;
  }

  Status parse_option(std::string_view word) {
    if (is_word(word, "LIMIT")) return parse_limit();
    if (is_word(word, "FILTER")) return parse_filter("FILTER", FieldKind::kNumeric, 2);
    if (is_word(word, "GEOFILTER")) return parse_filter("GEOFILTER", FieldKind::kGeo, 4);
    if (is_word(word, "INKEYS")) return parse_list("INKEYS", kQueryValuesMax, options_.keys);
    if (is_word(word, "INFIELDS")) return parse_list("INFIELDS", kFieldsMax, options_.text_fields);
    if (is_word(word, "RETURN")) {
      const Result<Arguments> words = take_counted(arguments_, at_, "RETURN", 3 * kFieldsMax);
      if (!words) return words.error();
      returned_ = *words;
    } else if (is_word(word, "SORTBY")) {
      if (at_ == arguments_.size()) return bad_arguments_for("SORTBY", "expected a field");
      sort_name_ = take();
      command_.order.descending = !accept("ASC") && accept("DESC");
    } else if (is_word(word, "NOCONTENT")) {
      command_.with_content = false;
    } else if (is_word(word, "WITHSCORES")) {
      command_.with_scores = true;
    } else if (is_word(word, "WITHPAYLOADS")) {
      command_.with_payloads = true;
    } else if (is_word(word, "WITHSORTKEYS")) {
      command_.with_sort_keys = true;
    } else if (is_word(word, "FORMAT")) {
      if (!accept("STRING")) return unsupported_feature("a FORMAT other than STRING");
    } else if (const std::string_view refused = find_word(word, kRefusedSearchOptions); !refused.empty()) {
      return unsupported_feature(refused);
    } else if (!is_word(word, "WITHCOUNT") && !is_word(word, "WITHOUTCOUNT")) {
      return invalid_input("Unknown argument " + quoted_excerpt(word));
    }
    return Done{};
  }

  Status parse_limit() {
    const std::optional<std::size_t> offset = parse_count(take());
    const std::optional<std::size_t> limit = parse_count(take());
    if (!offset || !limit) return bad_arguments_for("LIMIT", "expected an offset and a count");
    if (*offset > kResultsMax || *limit > kResultsMax) return over_limit("LIMIT", kResultsMax, "results");
    command_.offset = *offset;
    command_.limit = *limit;
    return Done{};
  }

  Status parse_list(std::string_view option, std::size_t count_max, std::optional<std::vector<std::string>>& list) {
    const Result<Arguments> words = take_counted(arguments_, at_, option, count_max);
    if (!words) return words.error();
    if (!words->empty()) list.emplace(words->begin(), words->end());
    return Done{};
  }

  // Turns the option into the clause that means the same.
  Status parse_filter(std::string_view option, FieldKind kind, std::size_t count) {
    if (arguments_.size() - at_ <= count) return bad_arguments_for(option, "too few arguments");
    if (options_.filters.size() == kQueryClausesMax) return over_limit("the query", kQueryClausesMax, "clauses");
    const std::string_view name = take();
    const std::optional<std::size_t> field = definition_.find_field(name);
    if (!field || definition_.fields[*field].kind != kind) {
      return bad_arguments_for(option, quoted_excerpt(name).append(" is no ").append(kind_name(kind)).append(" field"));
    }
    std::string clause = "@";
    for (const char c : name) {
      const char lower = ascii_lower(c);
      if ((lower < 'a' || lower > 'z') && (c < '0' || c > '9')) clause.push_back('\\');
      clause.push_back(c);
    }
    clause.append(":[");
    for (std::size_t i = 0; i < count; ++i) {
      const std::string_view value = take();
      if (value.empty() || value.size() > 128 || value.find_first_of(" []$") != std::string_view::npos) {
        return bad_arguments_for(option, quoted_excerpt(value));
      }
      clause.append(value).push_back(' ');
    }
    options_.filters.push_back(clause.append("]"));
    return Done{};
  }

  [[nodiscard]] std::optional<std::size_t> find_distance(std::string_view name) const {
    const std::vector<std::string>& names = command_.query.distance_names;
    const auto found = std::ranges::find(names, name);
    return found == names.end() ? std::nullopt : std::optional(static_cast<std::size_t>(found - names.begin()));
  }

  [[nodiscard]] std::string_view without_at_sign(std::string_view name) const {
    const bool is_bare = name.starts_with('@') && !definition_.find_field(name);
    return is_bare && (definition_.find_field(name.substr(1)) || find_distance(name.substr(1))) ? name.substr(1) : name;
  }

  Status choose_order() {
    if (!sort_name_) {
      command_.sort_by = command_.query.nearest ? SearchCommand::SortBy::kDistance : SearchCommand::SortBy::kScore;
      command_.order.descending = !command_.query.nearest;
      return Done{};
    }
    command_.has_sort_option = true;
    sort_name_ = without_at_sign(*sort_name_);
    if (const std::optional<std::size_t> distance = find_distance(*sort_name_)) {
      command_.sort_by = SearchCommand::SortBy::kDistance;
      command_.sort_position = *distance;
      return Done{};
    }
    Result<Loader> loader = Loader::make(definition_, *sort_name_, options_.dialect);
    if (!loader) return loader.error();
    if (!loader->field()) return invalid_input("Property " + quoted_excerpt(*sort_name_) + " not loaded nor in schema");
    command_.sort_position = *loader->field();
    const Field& field = definition_.fields[command_.sort_position];
    command_.sort_by =
        field.kind == FieldKind::kNumeric ? SearchCommand::SortBy::kNumber : SearchCommand::SortBy::kText;
    command_.folds_sort_text = is_normalized(definition_, field);
    command_.sort_loader = *std::move(loader);
    return Done{};
  }

  Status choose_columns() {
    if (returned_ && returned_->empty()) command_.with_content = false;
    if (!command_.with_content) return Done{};
    command_.hidden_fields = hidden_fields(definition_);
    if (!returned_) {
      command_.loads_all = true;
      const std::vector<std::string>& names = command_.query.distance_names;
      for (std::size_t i = 0; i < names.size(); ++i) command_.columns.push_back({names[i], i, std::nullopt});
      // The attribute of SORTBY is a column too, unless the whole key has it under the same name.
      if (!command_.sort_loader || *sort_name_ == "$") return Done{};
      if (!definition_.is_json() && *sort_name_ == definition_.fields[command_.sort_position].identifier) return Done{};
      Result<Loader> loader = Loader::make_for_reply(definition_, *sort_name_, options_.dialect, true);
      if (!loader) return loader.error();
      command_.columns.push_back({std::string(*sort_name_), 0, *std::move(loader)});
      return Done{};
    }
    const Arguments words = *returned_;
    std::set<std::string_view> names;
    std::size_t bytes = 0;
    for (std::size_t i = 0; i < words.size(); ++i) {
      const std::string_view source = without_at_sign(words[i]);
      std::string_view name = source;
      if (i + 1 < words.size() && is_word(words[i + 1], "AS")) {
        if ((i += 2) == words.size()) return bad_arguments_for("RETURN", "AS must be followed by a name");
        name = words[i];
      }
      if ((bytes += source.size() + name.size()) > kQueryBytesMax) return over_limit("RETURN", kQueryBytesMax, "bytes");
      if (!names.insert(name).second) continue;
      if (const std::optional<std::size_t> distance = find_distance(source)) {
        command_.columns.push_back({std::string(name), *distance, std::nullopt});
        continue;
      }
      Result<Loader> loader = Loader::make_for_reply(definition_, source, options_.dialect);
      if (!loader) return loader.error();
      command_.columns.push_back({std::string(name), 0, *std::move(loader)});
    }
    return Done{};
  }

  const Definition& definition_;
  Arguments arguments_;
  std::size_t at_ = 3;
  QueryOptions options_;
  SearchCommand command_;
  std::optional<Arguments> returned_;
  std::optional<std::string_view> sort_name_;
};

}  // namespace

Result<SearchCommand> parse_search_command(const Definition& definition, Arguments arguments) {
  return SearchParser(definition, arguments).parse();
}

Result<std::unique_ptr<Request>> parse_search(const Definition& definition, Arguments arguments) {
  if (arguments.size() < 3) return invalid_input("ERR wrong number of arguments for 'ft.search' command");
  Result<SearchCommand> command = parse_search_command(definition, arguments);
  if (!command) return command.error();
  return std::unique_ptr<Request>(std::make_unique<SearchRequest>(*std::move(command)));
}

}  // namespace redraft::search
