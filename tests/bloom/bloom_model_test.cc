// Compares Bloom filters with a simple model through random commands, copies and snapshots.

#include <gtest/gtest.h>

#include <algorithm>
#include <cmath>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "server/commands/shards/key_transfer.h"
#include "server/store/bloom.h"
#include "server/store/restorer.h"
#include "server/store/snapshot_key_reader.h"
#include "tests/bloom/test_node.h"

namespace redraft::commands {
namespace {

// Keeps the bits of each layer as a set of positions, and sizes the layers with the C library.
class FilterModel {
 public:
  FilterModel(std::uint64_t capacity, double error_rate, std::uint64_t expansion) : expansion_(expansion) {
    add_layer(capacity, error_rate / 2);
  }

  bool add(const std::string& item) {
    const auto has = [&](const Layer& layer) { return std::ranges::includes(layer.ones, layer.positions(item)); };
    if (std::ranges::any_of(layers_, has)) return false;
    if (layers_.back().free == 0) add_layer(layers_.back().capacity * expansion_, layers_.back().error_rate / 2);
    layers_.back().ones.merge(layers_.back().positions(item));
    --layers_.back().free;
    return true;
  }

  [[nodiscard]] std::string bytes() const {
    std::string all;
    for (const Layer& layer : layers_) {
      std::string part(layer.bits / 8, '\0');
      for (const std::uint64_t bit : layer.ones) part[bit / 8] = static_cast<char>(part[bit / 8] | 1 << bit % 8);
      all += part;
    }
    return all;
  }

 private:
  struct Layer {
    [[nodiscard]] std::set<std::uint64_t> positions(const std::string& item) const {
      const store::BloomHash hash = store::BloomHash::of(item);
      std::set<std::uint64_t> found;
      for (int i = 0; i < std::ceil(-std::log2(error_rate)); ++i) {
        found.insert((hash.first + static_cast<std::uint64_t>(i) * hash.stride) % bits);
      }
      return found;
    }

    std::uint64_t capacity = 0;
    std::uint64_t free = 0;
    double error_rate = 0;
    std::uint64_t bits = 0;
    std::set<std::uint64_t> ones = {};
  };

  void add_layer(std::uint64_t capacity, double error_rate) {
    const double bits = static_cast<double>(capacity) * -std::log(error_rate) / std::log(2.0) / std::log(2.0);
    layers_.push_back({capacity, capacity, error_rate, (static_cast<std::uint64_t>(bits) + 63) / 64 * 64});
  }

  std::uint64_t expansion_;
  std::vector<Layer> layers_;
};

std::string all_bytes(const store::Key& key) {
  const auto& filter = static_cast<const store::Bloom&>(*key.object());
  std::string bytes;
  for (std::size_t i = 0; i < filter.shape().layers.size(); ++i) {
    filter.read(i, 0, filter.shape().layers[i].bytes, bytes);
  }
  return bytes;
}

class BloomEpisode {
 public:
  explicit BloomEpisode(std::uint64_t seed) : random_(seed) {}

  void run() {
    for (int step = 0; step < 400; ++step) {
      change(any_key());
      if (random_.below(4) == 0) node_.store->free_some(3);
      if (node_.store->walking()) {
        continue_snapshot();
      } else if (random_.below(10) == 0) {
        begin_snapshot();
      }
    }
    while (node_.store->walking()) continue_snapshot();
    for (const auto& [key, model] : models_) EXPECT_TRUE(all_bytes(*node_.store->find(0, key)) == model.bytes());
    EXPECT_GT(snapshots_, 0);
    EXPECT_EQ(node_.free_all(), 0u);
  }

 private:
  std::string any_key() { return std::to_string(random_.below(3)); }

  void change(const std::string& key) {
    if (!models_.contains(key)) return reserve(key);
    if (random_.below(8) != 0) return add(key);
    const std::string target = any_key();
    node_.run({"DEL", target});
    models_.erase(target);
    if (target != key) duplicate(key, target);
  }

  void reserve(const std::string& key) {
    // Filters that grow at once, that grow from small to large, and that have many pages.
    constexpr std::pair<std::uint64_t, std::uint64_t> kKinds[] = {{3, 2}, {10, 1}, {5, 3000}, {9000, 2}, {40000, 2}};
    const auto [capacity, expansion] = kKinds[random_.below(std::size(kKinds))];
    const char* const rate = random_.below(2) == 0 ? "0.2" : "0.001";
    EXPECT_EQ(node_.run({"BF.RESERVE", key, rate, std::to_string(capacity), "EXPANSION", std::to_string(expansion)}),
              "+OK\r\n");
    models_.emplace(key, FilterModel(capacity, std::stod(rate), expansion));
  }

  void add(const std::string& key) {
    const std::string item(random_.below(20), static_cast<char>('a' + random_.below(10)));
    EXPECT_EQ(node_.ask({"BF.ADD", key, item}).integer, models_.at(key).add(item) ? 1 : 0);
    EXPECT_EQ(node_.run({"BF.EXISTS", key, item}), ":1\r\n");
  }

  // Copies a filter in one of the four ways in which it can travel.
  void duplicate(const std::string& key, const std::string& target) {
    const std::uint64_t way = random_.below(4);
    if (way == 0) node_.run({"COPY", key, target});
    if (way == 1) node_.restore(target, node_.dump(key));
    if (way == 2) {
      store::Encoder to;
      encode_key(*node_.store, 0, target, node_.store->find(0, key), to, node_);
      KeyLoading loading;
      loading.accept = [](std::uint32_t, std::string_view) { return true; };
      ASSERT_TRUE(load_keys(*node_.store, to.take(), loading, node_).ok());
    }
    for (std::string iterator = "0"; way == 3;) {
      const resp::Reply chunk = node_.ask({"BF.SCANDUMP", key, iterator});
      iterator = std::to_string(chunk.elements.at(0).integer);
      if (iterator == "0") break;
      EXPECT_EQ(node_.run({"BF.LOADCHUNK", target, iterator, chunk.elements.at(1).text}), "+OK\r\n");
    }
    ASSERT_TRUE(node_.store->exists(0, target));
    EXPECT_EQ(node_.store->find(0, target)->object()->digest(node_),
              node_.store->find(0, key)->object()->digest(node_));
    models_.emplace(target, models_.at(key));
  }

  void begin_snapshot() {
    frozen_.clear();
    for (const auto& [key, model] : models_) frozen_[key] = model.bytes();
    frozen_digest_ = node_.store->digest(node_);
    snapshot_.clear();
    node_.store->begin_walk();
  }

  void continue_snapshot() {
    if (node_.store->walk(snapshot_, random_.below(3) * 4000)) return;
    ++snapshots_;
    store::Restorer restorer;
    ASSERT_TRUE(restorer.add(snapshot_).ok());
    const auto restored = restorer.finish();
    ASSERT_TRUE(restored.ok());
    EXPECT_EQ((*restored)->digest(node_), frozen_digest_);
    std::map<std::string, std::string> found;
    store::SnapshotKeyReader reader(
        [&](std::uint32_t, const store::Key& key) { found[std::string(key.name())] = all_bytes(key); });
    ASSERT_TRUE(reader.survey(snapshot_).ok() && reader.add(snapshot_).ok() && reader.finish().ok());
    EXPECT_TRUE(found == frozen_);
  }

  Random random_;
  TestNode node_;
  std::map<std::string, FilterModel> models_;
  std::map<std::string, std::string> frozen_;
  std::string frozen_digest_;
  std::string snapshot_;
  int snapshots_ = 0;
};

TEST(BloomModel, AgreesThroughCopiesAndSnapshots) {
  for (std::uint64_t seed = 1; seed <= 12 && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    BloomEpisode(seed).run();
  }
}

TEST(BloomModel, ASnapshotCopiesOnlyThePagesThatChange) {
  TestNode node;
  node.run({"BF.RESERVE", "f", "0.01", "100000"});
  for (int i = 0; i < 300; ++i) node.run({"BF.ADD", "f", std::to_string(i)});
  node.store->begin_walk();
  const std::size_t before = node.store->walked_ahead();
  EXPECT_EQ(node.run({"BF.ADD", "f", "new"}), ":1\r\n");
  EXPECT_GT(node.store->walked_ahead(), before + store::Bloom::kPageBytes);
  EXPECT_LT(node.store->walked_ahead(), before + 9 * store::Bloom::kPageBytes);  // an item has 8 bits
}

// Returns the share of 50,000 other items that a filter claims to have after 20,000 were added.
double false_positive_rate(const TestWords& reserve) {
  TestNode node;
  node.run(reserve);
  TestWords add{"BF.MADD", "f"};
  for (int i = 0; i < 20'000; ++i) add.push_back(std::to_string(i));
  node.run(add);
  add[0] = "BF.MEXISTS";
  EXPECT_EQ(node.run(add).find(":0"), std::string::npos) << "an added item is missing";
  TestWords others{"BF.MEXISTS", "f"};
  for (int i = 1; i <= 50'000; ++i) others.push_back(std::to_string(-i));
  return static_cast<double>(std::ranges::count(node.ask(others).elements, 1, &resp::Reply::integer)) / 50'000;
}

TEST(BloomModel, KeepsTheErrorRate) {
  EXPECT_NEAR(false_positive_rate({"BF.RESERVE", "f", "0.01", "20000", "NONSCALING"}), 0.01, 0.0015);
  EXPECT_NEAR(false_positive_rate({"BF.RESERVE", "f", "0.01", "20000"}), 0.005, 0.001);
  EXPECT_LT(false_positive_rate({"BF.RESERVE", "f", "0.01", "500"}), 0.0115);
}

TEST(BloomModel, TheLogarithmIsCorrectlyRounded) {
  EXPECT_EQ(store::portable_log(0.5), -0x1.62e42fefa39efp-1);
  EXPECT_EQ(store::portable_log(0x1p-1074), -0x1.74385446d71c3p+9);
  Random random(5);
  for (int i = 0; i < 3000; ++i) {
    const double number = std::ldexp(static_cast<double>(random.next() >> 11 | 1), -53 - i % 1000);
    const long double precise = std::log(static_cast<long double>(number));
    const double result = store::portable_log(number);
    const auto step = static_cast<long double>(result - std::nextafter(result, -1e9));
    EXPECT_LE(std::abs(static_cast<long double>(result) - precise), step * 0.502L) << std::hexfloat << number;
  }
}

}  // namespace
}  // namespace redraft::commands
