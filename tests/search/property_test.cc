// Compares generated searches with a plain scan of a model, while keys change and expire between the slices.
// REDRAFT_SEED sets the first seed and REDRAFT_SEEDS the number of seeds.

#include <gtest/gtest.h>

#include <algorithm>
#include <cstdlib>
#include <set>
#include <tuple>

#include "tests/search/model.h"

namespace redraft::search::testing {
namespace {

using Documents = std::map<std::string, ModelValues>;

std::uint64_t setting_of(const char* name, std::uint64_t otherwise) {
  const char* text = std::getenv(name);
  return text == nullptr ? otherwise : std::stoull(text);
}

class Scenario {
 public:
  explicit Scenario(std::uint64_t seed)
      : random_(seed), model_(random_), key_count_(seed % 8 == 0 ? 400 : 50), rig_(model_.create_text(), 1 + seed % 3) {
    for (int i = 0; i < 2 * key_count_; ++i) change();
    rig_.between_slices = [this] {
      for (int count = random_.below(4); count > 0; --count) change();
    };
    rig_.after_scan = [this](std::size_t shard) {
      for (auto& [key, values] : visible()) {
        if (rig_.shard_of(key) == shard) scanned_[key] = std::move(values);
      }
    };
  }

  void check_search() {
    const ModelQuery query = model_.random_query(random_.below(4));
    const bool is_nearest = chance(4);
    const std::size_t nearest_count = 1 + random_.below(std::size_t{12});
    const std::string sort = Words{"", "n", "t"}[random_.below(std::size_t{3})];
    const bool descending = chance(2);
    const bool by_score = sort.empty() && !is_nearest;
    const std::size_t offset = by_score || chance(2) ? 0 : random_.below(std::size_t{8});
    const std::size_t limit = by_score ? 1000 : random_.below(std::size_t{12});
    Words command = {"FT.SEARCH", "idx", query.text, "LIMIT", std::to_string(offset), std::to_string(limit)};
    command = joined(command, {"RETURN", "3", model_.is_json() ? "$.other" : "t", "AS", "x"});
    if (is_nearest) command[2].append("=>[KNN ").append(std::to_string(nearest_count)).append(" @v $q]");
    if (!sort.empty()) command = joined(command, {"SORTBY", sort, descending ? "DESC" : "ASC"});
    const resp::Reply reply = run(joined(command, Model::query_options()));

    Words keys;
    for (const auto& [key, values] : scanned_) {
      if (query.matches(values) && (!is_nearest || Model::distance(values))) keys.push_back(key);
    }
    if (is_nearest) {
      std::ranges::stable_sort(keys, {}, [&](const std::string& key) { return *Model::distance(scanned_[key]); });
      keys.resize(std::min(keys.size(), nearest_count));
    }
    if (!sort.empty()) sort_by(keys, sort, descending);
    Words expected;
    for (std::size_t i = offset; i < std::min(keys.size(), offset + limit); ++i) expected.push_back(row_of(keys[i]));
    Words rows;
    for (std::size_t i = 1; i < reply.elements.size(); i += 2) {
      rows.push_back(reply.elements[i].text + flat(reply.elements[i + 1]));
    }
    if (by_score) std::ranges::sort(rows);
    if (by_score) std::ranges::sort(expected);
    ASSERT_EQ(reply.text, "") << command[2];
    ASSERT_EQ(rows, expected) << ::testing::PrintToString(command);
    ASSERT_EQ(reply.elements[0].integer, static_cast<std::int64_t>(keys.size())) << command[2];
    rows_seen += rows.size();
  }

  void check_tag_values_and_count() {
    const resp::Reply reply = run({"FT.TAGVALS", "idx", "g"});
    std::set<std::string> expected;
    for (auto& [key, values] : scanned_) {
      for (const std::string& tag : values["g"]) expected.insert(model_.stored_tag(tag));
    }
    Words tags;
    for (const resp::Reply& tag : reply.elements) tags.push_back(tag.text);
    ASSERT_EQ(tags, Words(expected.begin(), expected.end()));
    const std::int64_t count = run({"FT.INFO", "idx"}).elements.at(9).integer;
    ASSERT_EQ(count, static_cast<std::int64_t>(scanned_.size()));
  }

  // A node that has just built its index gives the same replies, including scores and the order of ties.
  void check_against_a_new_index(std::size_t shards) {
    rig_.between_slices = nullptr;
    Rig fresh(model_.create_text(), shards);
    for (const auto& [key, values] : visible()) write(fresh, key, values);
    for (int i = 0; i < 10; ++i) {
      const std::string query = model_.random_query(2).text;
      const std::string_view options = i % 2 == 0 ? "NOCONTENT WITHSCORES" : "NOCONTENT WITHSCORES SCORER TFIDF";
      ASSERT_EQ(rig_.search(query, options, Model::query_options()),
                fresh.search(query, options, Model::query_options()))
          << query;
    }
  }

  std::size_t rows_seen = 0;

 private:
  struct Entry {
    ModelValues values;
    std::map<std::string, std::uint64_t> field_expiry_ms;
    std::uint64_t expiry_ms = 0;
  };

  bool chance(int one_in) { return random_.below(one_in) == 0; }

  resp::Reply run(const Words& command) {
    scanned_.clear();
    rig_.steps = std::size_t{1} << random_.below(11);
    return rig_.run(command);
  }

  [[nodiscard]] std::optional<ModelValues> values_at(const Entry& entry, std::uint64_t time_ms) const {
    if (entry.expiry_ms != 0 && entry.expiry_ms <= time_ms) return std::nullopt;
    ModelValues values = entry.values;
    for (const auto& [field, expiry_ms] : entry.field_expiry_ms) {
      if (expiry_ms != 0 && expiry_ms <= time_ms) values.erase(field);
    }
    if (values.empty() && !model_.is_json()) return std::nullopt;
    return values;
  }

  [[nodiscard]] Documents visible() const {
    Documents documents;
    for (const auto& [key, entry] : keys_) {
      std::optional<ModelValues> values = values_at(entry, std::max(now_ms_, rig_.read_ms));
      if (values && key.starts_with('k') && Model::is_indexable(*values)) documents[key] = *std::move(values);
    }
    return documents;
  }

  void write(Rig& rig, const std::string& key, const ModelValues& values) const {
    if (model_.is_json()) return rig.set_json(key, Model::json_text(values));
    Fields fields;
    for (const auto& [field, list] : values) fields.emplace_back(field, Model::hash_value(field, list));
    rig.hset(key, fields);
  }

  void change() {
    const std::string key = std::string(chance(20) ? "other" : "k").append(std::to_string(random_.below(key_count_)));
    if (keys_.contains(key) && !values_at(keys_[key], now_ms_)) keys_.erase(key);
    const std::string field = model_.random_field();
    const std::uint64_t expiry_ms = chance(5) ? 0 : now_ms_ + 1 + random_.below(std::uint64_t{12});
    const int kind = random_.below(16);
    if (kind == 0) {
      rig_.apply_clock(now_ms_ += random_.below(std::uint64_t{3}));
    } else if (kind == 1) {
      rig_.read_ms = now_ms_ + random_.below(std::uint64_t{5});  // it may go back, as after a failover
    } else if (kind == 2) {
      rig_.free_expired();
    } else if (kind == 3) {
      chance(2) ? rig_.remove(key) : rig_.set_string(key);
      keys_.erase(key);
    } else if (kind < 6 && keys_.contains(key)) {
      rig_.expire_at(key, keys_[key].expiry_ms = expiry_ms);
    } else if (kind < 9 && keys_.contains(key) && !model_.is_json()) {
      if (values_at(keys_[key], now_ms_)->contains(field)) keys_[key].field_expiry_ms[field] = expiry_ms;
      rig_.expire_field_at(key, field, expiry_ms);
    } else if (kind < 11 && keys_.contains(key) && !model_.is_json()) {
      keys_[key].field_expiry_ms.erase(field);
      write(rig_, key, {{field, keys_[key].values[field] = model_.random_values(field)}});
    } else {
      Entry entry;
      for (int count = 1 + random_.below(16); count > 0; --count) {
        const std::string name = model_.random_field();
        entry.values[name] = model_.random_values(name);
      }
      if (!model_.is_json()) rig_.remove(key);
      write(rig_, key, entry.values);
      keys_[key] = std::move(entry);
    }
  }

  void sort_by(Words& keys, const std::string& field, bool descending) {
    std::ranges::sort(keys);
    const auto value = [&](const std::string& key) {
      const std::string& first = scanned_[key][field][0];
      return field == "n" ? std::pair(std::stod(first), std::string()) : std::pair(0.0, first);
    };
    const auto missing =
        std::stable_partition(keys.begin(), keys.end(), [&](auto& key) { return scanned_[key].contains(field); });
    std::stable_sort(keys.begin(), missing, [&](const std::string& a, const std::string& b) {
      return descending ? value(b) < value(a) : value(a) < value(b);
    });
  }

  std::string row_of(const std::string& key) {
    if (model_.is_json()) return key + "[x 1]";
    return scanned_[key].contains("t") ? key + "[x " + scanned_[key]["t"][0] + "]" : key + "[]";
  }

  Random random_;
  Model model_;
  int key_count_;
  Rig rig_;
  std::uint64_t now_ms_ = 1000;
  std::map<std::string, Entry> keys_;
  Documents scanned_;  // the keys of each shard during its last slice
};

TEST(Property, EverySearchEqualsAPlainScan) {
  const std::uint64_t first = setting_of("REDRAFT_SEED", 1);
  const std::uint64_t count = setting_of("REDRAFT_SEEDS", 24);
  for (std::uint64_t seed = first; seed < first + count; ++seed) {
    SCOPED_TRACE(std::string("REDRAFT_SEEDS=1 REDRAFT_SEED=").append(std::to_string(seed)));
    Scenario scenario(seed);
    for (int i = 0; i < 40; ++i) {
      ASSERT_NO_FATAL_FAILURE(i % 10 == 9 ? scenario.check_tag_values_and_count() : scenario.check_search());
    }
    ASSERT_NO_FATAL_FAILURE(scenario.check_against_a_new_index(1 + seed % 3));
    EXPECT_GT(scenario.rows_seen, 0u);
  }
}

}  // namespace
}  // namespace redraft::search::testing
