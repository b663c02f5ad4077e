#include "server/search/aggregate/plan.h"

#include <algorithm>
#include <array>
#include <iterator>
#include <string>

#include "resp/number.h"
#include "server/search/aggregate/clauses.h"

namespace redraft::search::aggregate {
namespace {

// A scan keeps the first rows in a tree, which is slower than sending all rows if very many are needed.
constexpr std::size_t kRowsNeededMax = 20'000;
constexpr std::uint64_t kSortedRowsDefault = 10;

struct ReducerSyntax {
  std::string_view name;
  Reduce::Kind kind;
  std::size_t arguments_min;
  std::size_t arguments_max;
};

constexpr auto kReducers = std::to_array<ReducerSyntax>({
    {"avg", Reduce::Kind::kAverage, 1, 1},
    {"count", Reduce::Kind::kCount, 0, 0},
    {"count_distinct", Reduce::Kind::kCountDistinct, 1, 1},
    {"count_distinctish", Reduce::Kind::kCountDistinct, 1, 1},
    {"first_value", Reduce::Kind::kFirstValue, 1, 4},
    {"max", Reduce::Kind::kMax, 1, 1},
    {"min", Reduce::Kind::kMin, 1, 1},
    {"quantile", Reduce::Kind::kQuantile, 2, 3},
    {"random_sample", Reduce::Kind::kSample, 2, 2},
    {"stddev", Reduce::Kind::kDeviation, 1, 1},
    {"sum", Reduce::Kind::kSum, 1, 1},
    {"tolist", Reduce::Kind::kToList, 1, 1},
});

std::string_view without_at(std::string_view name) {
  return name.substr(name.starts_with('@') ? 1 : 0);
}

// Returns the name that Redis gives to a reducer without AS.
std::string generated_alias(const ClauseText& clause) {
  std::string alias = std::string("__generated_alias").append(clause.text);
  for (std::size_t i = 0; i < clause.list.size(); ++i)
    alias.append(i > 0 ? "," : "").append(without_at(clause.list[i]));
  return ascii_lowercase(alias);
}

// Turns clauses into steps.
class StepBuilder {
 public:
  explicit StepBuilder(Columns& columns) : columns_(columns) {}

  Result<std::vector<Step>> build(std::span<const ClauseText> clauses) {
    for (const ClauseText& clause : clauses) {
      if (clause.kind != Kind::kLoad) continue;
      if (Status loaded = add_load(clause.list); !loaded) return loaded.error();
    }
    for (std::size_t i = 0; i < clauses.size(); ++i) {
      Status added = Done{};
      if (clauses[i].kind == Kind::kGroupBy) {
        std::size_t reducers = 0;
        while (i + 1 + reducers < clauses.size() && clauses[i + 1 + reducers].kind == Kind::kReduce) ++reducers;
        added = add_group(clauses[i].list, clauses.subspan(i + 1, reducers));
      }
      if (clauses[i].kind == Kind::kApply || clauses[i].kind == Kind::kFilter) added = add_compute(clauses[i]);
      if (clauses[i].kind == Kind::kPage) added = add_page(clauses[i]);
      if (!added) return added.error();
    }
    return std::move(steps_);
  }

 private:
  using Kind = ClauseText::Kind;

  Status add_load(Arguments list) {
    for (std::size_t i = 0; i < list.size(); ++i) {
      const std::string_view identifier = without_at(list[i]);
      std::string_view name = identifier;
      if (i + 1 < list.size() && is_word(list[i + 1], "as")) {
        i += 2;
        if (i == list.size()) return invalid_input("ERR Bad arguments for `LOAD`: AS needs a name");
        name = list[i];
      }
      columns_.load(identifier, name);
    }
    return Done{};
  }

  Status add_compute(const ClauseText& clause) {
    Result<Expression> expression =
        Expression::parse(clause.text, [&](std::string_view name) { return columns_.resolve(name); });
    if (!expression) return expression.error();
    Compute compute{*std::move(expression), std::nullopt};
    if (clause.alias) {
      const Result<std::size_t> slot = columns_.define(*clause.alias);
      if (!slot) return slot.error();
      compute.target = *slot;
    }
    steps_.emplace_back(std::move(compute));
    return Done{};
  }

  Status add_page(const ClauseText& clause) {
    const Arguments list = clause.list;
    Sort sort;
    for (std::size_t i = 0; i < list.size(); ++i) {
      const Result<std::size_t> slot = columns_.resolve(without_at(list[i]));
      if (!slot) return slot.error();
      const bool descending = i + 1 < list.size() && is_word(list[i + 1], "desc");
      if (descending || (i + 1 < list.size() && is_word(list[i + 1], "asc"))) ++i;
      // A repeated property cannot change the order, and would let a key grow beyond its row.
      if (std::ranges::count(sort.columns, *slot, &Sort::By::slot) == 0) sort.columns.push_back({*slot, !descending});
    }
    if (clause.is_sorted) steps_.emplace_back(std::move(sort));
    steps_.emplace_back(Limit{clause.offset, clause.offset + clause.count.value_or(kSortedRowsDefault), !clause.count});
    return Done{};
  }

  Status add_group(Arguments properties, std::span<const ClauseText> reducers) {
    Group group;
    std::vector<std::string> names;
    for (const std::string_view property : properties) {
      const Result<std::size_t> slot = columns_.resolve(names.emplace_back(without_at(property)));
      if (!slot) return slot.error();
      group.slots.push_back(*slot);
    }
    for (const ClauseText& clause : reducers) {
      const Result<Reduce> reduce = parse_reduce(clause);
      if (!reduce) return reduce.error();
      group.reducers.push_back(*reduce);
      names.push_back(clause.alias ? std::string(*clause.alias) : generated_alias(clause));
    }
    columns_.begin_groups();
    for (const std::string& name : names) {
      if (columns_.has(name)) return invalid_at("ERR Property ", name, " specified more than once");
      if (const Result<std::size_t> slot = columns_.define(name); !slot) return slot.error();
    }
    steps_.emplace_back(std::move(group));
    return Done{};
  }

  Result<Reduce> parse_reduce(const ClauseText& clause) {
    const auto syntax =
        std::ranges::find_if(kReducers, [&](const auto& row) { return is_word(clause.text, row.name); });
    if (syntax == kReducers.end()) return invalid_at("ERR No such reducer: ", clause.text);
    const Arguments list = clause.list;
    const Error bad = invalid_at("ERR Bad arguments for the reducer ", clause.text);
    if (list.size() < syntax->arguments_min || list.size() > syntax->arguments_max) return bad;

    Reduce reduce;
    reduce.kind = syntax->kind;
    if (list.empty()) return reduce;
    const Result<std::size_t> slot = columns_.resolve(without_at(list[0]));
    if (!slot) return slot.error();
    reduce.slot = *slot;
    if (list.size() == 1) return reduce;

    if (reduce.kind != Reduce::Kind::kFirstValue) {
      // The third argument of QUANTILE is the resolution of Redis's estimate.
      if (list.size() == 3 && !parse_count(list[2])) return bad;
      reduce.parameter = resp::parse_double(list[1]).value_or(-1);
      if (reduce.parameter < 0 || (reduce.kind == Reduce::Kind::kQuantile && reduce.parameter > 1)) return bad;
      return reduce;
    }
    if (list.size() == 2 || !is_word(list[1], "by")) return bad;
    const Result<std::size_t> by_slot = columns_.resolve(without_at(list[2]));
    if (!by_slot) return by_slot.error();
    reduce.by_slot = *by_slot;
    reduce.ascending = list.size() == 3 || is_word(list[3], "asc");
    if (!reduce.ascending && !is_word(list[3], "desc")) return bad;
    return reduce;
  }

  Columns& columns_;
  std::vector<Step> steps_;
};

template <class Type>
bool is_step(const Step& step) {
  return std::holds_alternative<Type>(step);
}

// The total is the number of rows that reach the first LIMIT after the last GROUPBY, or the end of the pipeline.
void add_count(std::vector<Step>& steps) {
  const auto after_groups = std::find_if(steps.rbegin(), steps.rend(), is_step<Group>).base();
  steps.emplace(std::find_if(after_groups, steps.end(), is_step<Limit>), Count{});
}

// Gives the scan the steps at the start that need no other shard's rows. With WITHCOUNT, the scan sends at least the
// rows that release 0.3.0 expects, which has neither an early stop nor a default limit.
void divide(std::vector<Step> steps, bool with_count, Plan& plan) {
  add_count(steps);
  auto rest = steps.begin();
  if (plan.query.nearest) {
    // Only the merge knows which documents are the nearest, and all steps come after that choice.
    plan.merge_steps.emplace_back(Limit{0, plan.query.nearest->count});
  } else {
    for (; is_step<Compute>(*rest); ++rest) plan.scan_steps.push_back(std::get<Compute>(std::move(*rest)));
    const bool is_sorted = is_step<Sort>(*rest);
    if (is_sorted) plan.first_sort = std::get<Sort>(std::move(*rest++));
    const auto limit = is_step<Count>(*rest) ? rest + 1 : rest;
    const Limit* const page = limit == steps.end() ? nullptr : std::get_if<Limit>(&*limit);
    if (page != nullptr && !is_sorted && !with_count && page->begin < page->end) {
      plan.stops_after = page->end;
      plan.merge_steps.emplace_back(Limit{0, page->end});  // so that the total does not depend on the number of shards
    } else if (page != nullptr && page->end <= kRowsNeededMax && !(with_count && page->is_default)) {
      plan.rows_needed = page->end;
      rest = limit;  // without a Count, the total is the sum of the shards' counts
    }
  }
  std::move(rest, steps.end(), std::back_inserter(plan.merge_steps));
}

}  // namespace

Result<Plan> parse_plan(const Definition& definition, Arguments arguments) {
  const Result<CommandText> command = split_clauses(arguments);
  if (!command) return command.error();
  Result<Query> query = parse_query(definition, command->query, command->options);
  if (!query) return query.error();

  Plan plan;
  plan.query = *std::move(query);
  plan.with_scores = command->add_scores;
  plan.cursor = command->cursor;
  plan.timeout_ms = command->options.timeout_ms;

  Columns columns(definition, command->options.dialect);
  if (command->add_scores) columns.add_score();
  columns.add_distances(plan.query);
  if (command->load_all) columns.load_all();
  Result<std::vector<Step>> steps = StepBuilder(columns).build(command->clauses);
  if (!steps) return steps.error();
  Result<Layout> layout = columns.finish();
  if (!layout) return layout.error();

  plan.layout = *std::move(layout);
  plan.sources = columns.take_sources();
  plan.scan_width = columns.scan_width();
  divide(*std::move(steps), command->with_count, plan);
  return plan;
}

}  // namespace redraft::search::aggregate
