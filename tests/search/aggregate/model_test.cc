// Compares generated pipelines with a naive model, which keeps rows as maps and runs one step at a time on all of them.

#include <gtest/gtest.h>

#include <algorithm>
#include <optional>
#include <set>

#include "base/random.h"
#include "resp/number.h"
#include "tests/search/aggregate/sharded_keys.h"

namespace redraft::search::aggregate {
namespace {

constexpr std::string_view kModelSchema = "SCHEMA x NUMERIC y NUMERIC z NUMERIC";

using Cell = std::optional<double>;  // a number or null. A row has no cell for a missing value.
using ModelRow = std::map<std::string, Cell>;
using Documents = std::map<std::string, Fields>;

// Sums of z depend on their order, and x and y have many ties.
Fields random_document(Random& random) {
  Fields fields = {{"other", "text"}};
  if (random.below(8) != 0) fields["x"] = std::to_string(random.below(4));
  if (random.below(8) != 0) fields["y"] = std::to_string(random.below(9) - 4);
  if (random.below(8) != 0) fields["z"] = std::array{"1e18", "-1e18", "0.1", "3", "-7.25"}.at(random.below(5u));
  return fields;
}

bool sorts_before(const ModelRow& left, const ModelRow& right, const std::string& name, bool ascending) {
  if (!left.contains(name) || !right.contains(name)) return left.contains(name) && !right.contains(name);
  return ascending ? left.at(name) < right.at(name) : left.at(name) > right.at(name);
}

// Draws a pipeline, and computes its reply for the documents.
class PipelineModel {
 public:
  PipelineModel(std::uint64_t seed, const Documents& documents) : random_(seed) {
    for (const auto& [key, fields] : documents) {
      ModelRow& row = rows_.emplace_back();
      for (const std::string& name : names_) {
        if (fields.contains(name)) row[name] = resp::parse_double(fields.at(name));
      }
    }
    for (int steps = random_.below(6); steps > 0; --steps) {
      const int kind = random_.below(6);
      if (kind == 0) add_apply();
      if (kind == 1) add_filter();
      if (kind == 2) add_group();
      if (kind >= 3 && !total_) add_page(kind >= 4);
    }
  }

  [[nodiscard]] Words words() const { return words_of(command_); }

  [[nodiscard]] std::string reply() const {
    std::string line = std::string("[").append(std::to_string(total_.value_or(rows_.size())));
    for (const ModelRow& row : rows_) {
      std::string pairs;
      for (const std::string& name : names_) {
        if (!row.contains(name)) continue;
        pairs.append(pairs.empty() ? "" : " ").append(name).append(" ");
        pairs.append(row.at(name) ? format_number(*row.at(name)) : "nil");
      }
      line.append(" [").append(pairs).append("]");
    }
    return line.append("]");
  }

 private:
  static Cell cell(const ModelRow& row, const std::string& name) { return row.contains(name) ? row.at(name) : Cell(); }
  std::string pick() { return names_[random_.below(names_.size())]; }
  std::string new_name() { return std::string("c").append(std::to_string(++names_made_)); }

  void say(std::initializer_list<std::string_view> parts) {
    for (const std::string_view part : parts) command_.append(part);
  }
  static std::string is_number(const std::string& name) { return "exists(@" + name + ")&&@" + name + "!=NULL"; }

  void add_apply() {
    const std::string left = pick();
    const std::string right = pick();
    const std::string target = random_.below(3) == 0 ? pick() : names_.emplace_back(new_name());
    say({" APPLY case(", is_number(left), "&&", is_number(right), ",@", left, "-2*@", right, ",NULL) AS ", target});
    for (ModelRow& row : rows_) {
      row[target] = cell(row, left) && cell(row, right) ? Cell(*cell(row, left) - 2 * *cell(row, right)) : Cell();
    }
  }

  void add_filter() {
    const std::string name = pick();
    const int bound = random_.below(5) - 2;
    say({" FILTER exists(@", name, ")&&@", name, ">=", std::to_string(bound)});
    std::erase_if(rows_, [&](const ModelRow& row) { return !cell(row, name) || *cell(row, name) < bound; });
  }

  void add_page(bool is_sorted) {
    std::size_t offset = 0;
    std::size_t count = 10;
    if (is_sorted) add_sort();
    if (!is_sorted || random_.below(2) == 0) {
      offset = random_.below(std::size_t{4});
      count = random_.below(std::size_t{30});
      say({" LIMIT ", std::to_string(offset), " ", std::to_string(count)});
    }
    total_ = rows_.size();
    rows_.resize(std::min(rows_.size(), offset + count));
    rows_.erase(rows_.begin(), rows_.begin() + static_cast<std::ptrdiff_t>(std::min(offset, rows_.size())));
  }

  void add_sort() {
    const std::array names = {pick(), pick()};
    const std::array ascending = {random_.below(2) == 0, random_.below(2) == 0};
    say({" SORTBY 4 @", names[0], ascending[0] ? " ASC @" : " DESC @", names[1], ascending[1] ? " ASC" : " DESC"});
    for (const std::size_t i : {1, 0}) {
      std::ranges::stable_sort(rows_, [&](const ModelRow& left, const ModelRow& right) {
        return sorts_before(left, right, names[i], ascending[i]);
      });
    }
  }

  static Cell reduce(std::string_view reducer, const std::vector<ModelRow>& rows, const std::string& name) {
    std::multiset<double> sorted;
    double sum = 0;
    for (const ModelRow& row : rows) {
      if (cell(row, name)) sum += *sorted.insert(*cell(row, name));
    }
    if (reducer == "FIRST_VALUE") return cell(rows.front(), name);
    if (reducer == "COUNT_DISTINCT") return static_cast<double>(std::set(sorted.begin(), sorted.end()).size());
    if (sorted.empty()) return std::nullopt;
    if (reducer == "SUM") return sum;
    return reducer == "MIN" ? *sorted.begin() : *sorted.rbegin();
  }

  void add_group() {
    std::set<std::string> by;
    for (int count = random_.below(3); count > 0; --count) by.insert(pick());
    say({" GROUPBY ", std::to_string(by.size())});
    for (const std::string& name : by) say({" @", name});

    std::map<std::vector<std::pair<bool, Cell>>, std::vector<ModelRow>> groups;
    for (const ModelRow& row : rows_) {
      std::vector<std::pair<bool, Cell>> key;
      key.reserve(by.size());
      for (const std::string& name : by) key.emplace_back(!cell(row, name), cell(row, name));
      groups[key].push_back(row);
    }
    Words names(by.begin(), by.end());
    std::string cleanup;  // turns the NaN and the infinities of a group without numbers into null
    say({" REDUCE COUNT 0 AS ", names.emplace_back(new_name())});
    rows_.clear();
    for (const auto& [key, rows] : groups) {
      ModelRow& row = rows_.emplace_back();
      for (const std::string& name : by) row[name] = cell(rows.front(), name);
      row[names.back()] = static_cast<double>(rows.size());
    }
    for (int count = random_.below(4); count > 0; --count) {
      const char* reducer = std::array{"SUM", "FIRST_VALUE", "COUNT_DISTINCT", "MIN", "MAX"}.at(random_.below(5u));
      const std::string input = pick();
      say({" REDUCE ", reducer, " 1 @", input, " AS ", names.emplace_back(new_name())});
      const std::string& name = names.back();
      cleanup += " APPLY case(" + is_number(name) + "&&to_str(0*@" + name + ")=='0',@" + name + ",NULL) AS " + name;
      auto row = rows_.begin();
      for (const auto& [key, rows] : groups) (*row++)[names.back()] = reduce(reducer, rows, input);
    }
    say({cleanup});
    names_ = names;
    total_.reset();
  }

  Random random_;
  std::string command_ = "* WITHCOUNT FILTER 1||@x||@y||@z";  // brings the attributes into the reply in this order
  Words names_ = {"x", "y", "z"};
  int names_made_ = 0;
  std::vector<ModelRow> rows_;
  std::optional<std::size_t> total_;
};

void change_a_key(Random& random, Documents& documents, std::initializer_list<ShardedKeys*> copies) {
  const std::string key = std::to_string(random.below(100));
  const bool removed = random.below(4) == 0;
  documents[key] = random_document(random);
  for (ShardedKeys* keys : copies) removed ? keys->remove(key) : keys->set_hash(key, documents[key]);
  if (removed) documents.erase(key);
}

TEST(PipelineModel, AgreesOnAnyNumberOfShards) {
  Random random(1);
  Documents documents;
  ShardedKeys one(kModelSchema, 1), four(kModelSchema, 4);
  for (std::uint64_t seed = 0; seed < 400; ++seed) {
    for (int i = 0; i < 3; ++i) change_a_key(random, documents, {&one, &four});
    const PipelineModel model(seed, documents);
    for (ShardedKeys* keys : {&one, &four}) {
      keys->slice_steps = 1 + random.below(std::size_t{300});
      ASSERT_EQ(keys->run(model.words()), model.reply()) << testing::PrintToString(model.words());
    }
  }
}

TEST(PipelineModel, DescribesTheKeysOfTheLastSlice) {
  Random random(2);
  Documents documents;
  ShardedKeys keys(kModelSchema, 1);
  for (int i = 0; i < 200; ++i) change_a_key(random, documents, {&keys});
  std::size_t slices = 0;
  keys.between_slices = [&] {
    ++slices;
    for (int i = random.below(12); i > 0; --i) change_a_key(random, documents, {&keys});
  };
  for (std::uint64_t seed = 1000; seed < 1150; ++seed) {
    const Words words = PipelineModel(seed, {}).words();
    const std::string reply = keys.run(words);
    ASSERT_EQ(reply, PipelineModel(seed, documents).reply()) << testing::PrintToString(words);
  }
  EXPECT_GT(slices, 1000u);
}

}  // namespace
}  // namespace redraft::search::aggregate
