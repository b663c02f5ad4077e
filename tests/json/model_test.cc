#include "tests/json/model.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <optional>
#include <set>

#include "server/store/restorer.h"
#include "tests/json/test_node.h"

// Random commands with random paths run on the store and on a plain tree, while snapshots are taken.

namespace redraft::json {
namespace {

using model::Match;
using model::Node;
using model::Tree;

const std::string kNull = "$-1\r\n";
const std::string kOk = "+OK\r\n";

// Chooses commands, and works out their effects and replies on the tree.
class Oracle {
 public:
  struct Step {
    std::vector<std::string> command;
    std::string reply;
  };

  Oracle(std::uint64_t seed, std::size_t size) : random_(seed), size_(size) {}

  [[nodiscard]] std::string text() const { return root_->text(); }

  Step next(std::size_t text_size) {
    if (root_ == nullptr || text_size < 4 * size_ || text_size > 300 * size_ + 10000) {
      root_ = model::random_tree(random_, size_);
      return {{"JSON.SET", "k", "$", text()}, kOk};
    }
    auto [path, matches] = model::random_selection(random_, root_);
    path_ = std::move(path);
    matches_ = std::move(matches);
    const bool is_large = matches_.size() < 4 && random_.below(10) == 0;
    value_ = model::random_tree(random_, is_large ? size_ / 2 : random_.below(6u));
    if (matches_.size() * value_->text().size() > 100'000) value_ = model::scalar("1");
    switch (random_.below(14)) {
      case 0:
      case 1:
        return set();
      case 2:
        return path_ == "$" ? get() : remove();
      case 3:
        return merge();
      case 4:
      case 5:
        return insert();
      case 6:
        return pop();
      case 7:
        return trim();
      case 8:
        return change_scalars();
      case 9:
        return clear();
      case 10:
        return set_two();
      case 11:
        return count();
      default:
        return get();
    }
  }

 private:
  // Returns the distinct matches, with those inside another one before it or left out.
  [[nodiscard]] std::vector<Match> distinct(bool with_nested) const {
    std::set<const Node*> matched;
    for (const Match& match : matches_) matched.insert(match.node.get());
    std::vector<Match> result;
    const std::function<void(const Match&)> visit = [&](const Match& at) {
      const bool is_match = matched.contains(at.node.get());
      for (std::size_t i = 0; (with_nested || !is_match) && i < at.node->children.size(); ++i) {
        visit({at.node->children[i], at.node});
      }
      if (is_match) result.push_back(at);
    };
    visit({root_, nullptr});
    return result;
  }

  // Builds a reply for each match from the unchanged tree, and then changes those whose reply is not null.
  template <class Reply, class Change>
  std::string each(Reply reply, Change change) {
    std::string result = std::string("*").append(std::to_string(matches_.size())).append("\r\n");
    for (const Match& match : matches_) result += reply(*match.node);
    for (const Match& match : distinct(true)) {
      if (reply(*match.node) != kNull) change(*match.node);
    }
    return result;
  }

  Step get() {
    Node all{'[', {}, {}, {}};
    for (const Match& match : matches_) all.children.push_back(match.node);
    return {{"JSON.GET", "k", path_}, bulk(all.text())};
  }

  Step count() {
    const char kind = random_.below(2) == 0 ? '[' : '{';
    return {{kind == '[' ? "JSON.ARRLEN" : "JSON.OBJLEN", "k", path_},
            each([&](const Node& node) { return node.kind == kind ? integer(node.children.size()) : kNull; },
                 [](Node&) {})};
  }

  Step set() {
    const bool is_static = path_.find_first_of("*.:,?") == std::string::npos;
    if (is_static && !matches_.empty() && matches_[0].node->kind == '{') {
      Node& object = *matches_[0].node;
      value_->name = std::string("k").append(std::to_string(random_.below(1000)));
      const bool is_new = object.find(value_->name) == nullptr;
      if (is_new) object.children.push_back(value_);
      return {{"JSON.SET", "k", path_.append(".").append(value_->name), value_->text(), "NX"}, is_new ? kOk : kNull};
    }
    for (const Match& match : distinct(false)) match.node->become(*value_);
    return {{"JSON.SET", "k", path_, value_->text(), "XX"}, matches_.empty() ? kNull : kOk};
  }

  // The second path sees the result of the first.
  Step set_two() {
    if (matches_.empty()) return get();
    Step step{{"JSON.MSET"}, kOk};
    for (int i = 0; i < 2 && !matches_.empty(); ++i) {
      for (const Match& match : distinct(false)) match.node->become(*value_);
      step.command.insert(step.command.end(), {"k", path_, value_->text()});
      auto [path, matches] = model::random_selection(random_, root_);
      path_ = std::move(path);
      matches_ = std::move(matches);
      value_ = model::random_tree(random_, 2);
    }
    return step;
  }

  Step remove() {
    const std::vector<Match> removed = distinct(false);
    for (const Match& match : removed) std::erase(match.parent->children, match.node);
    return {{"JSON.DEL", "k", path_}, integer(removed.size())};
  }

  Step merge() {
    if (matches_.empty()) return get();
    for (const Match& match : distinct(true)) {
      if (value_->token == "null" && match.parent != nullptr && match.parent->kind == '{') {
        std::erase(match.parent->children, match.node);
      } else {
        match.node->merge(*value_);
      }
    }
    return {{"JSON.MERGE", "k", path_, value_->text()}, kOk};
  }

  Step clear() {
    std::erase_if(matches_, [](const Match& match) {
      return match.node->is_integer() ? match.node->token == "0" : match.node->children.empty();
    });
    const std::vector<Match> cleared = distinct(false);
    for (const Match& match : cleared)
      match.node->become({match.node->kind, match.node->kind == 's' ? "0" : "", {}, {}});
    return {{"JSON.CLEAR", "k", path_}, integer(cleared.size())};
  }

  std::int64_t random_index() {
    const auto size = static_cast<std::int64_t>(matches_.empty() ? 0 : matches_[0].node->children.size());
    return random_.below(2 * size + 3) - size - 1;
  }
  static std::int64_t size_of(const Node& node) { return static_cast<std::int64_t>(node.children.size()); }
  static std::int64_t nearest(const Node& node, std::int64_t index) {
    return std::max<std::int64_t>(0, std::min(index < 0 ? index + size_of(node) : index, size_of(node) - 1));
  }

  Step insert() {
    const std::optional<std::int64_t> index = random_.below(2) == 0 ? std::nullopt : std::optional(random_index());
    Step step{{index ? "JSON.ARRINSERT" : "JSON.ARRAPPEND", "k", path_}, "-ERR index out of bounds\r\n"};
    if (index) step.command.push_back(std::to_string(*index));
    step.command.insert(step.command.end(), {value_->text(), "7"});
    for (const Match& match : matches_) {
      if (match.node->kind == '[' && std::abs(index.value_or(0)) > size_of(*match.node)) return step;
    }
    step.reply = each([](const Node& node) { return node.kind == '[' ? integer(node.children.size() + 2) : kNull; },
                      [&](Node& node) {
                        const std::int64_t place = !index ? size_of(node) : *index + (*index < 0 ? size_of(node) : 0);
                        node.children.insert(node.children.begin() + place, {value_->copy(), model::scalar("7")});
                      });
    return step;
  }

  Step pop() {
    const std::int64_t index = random_index();
    const auto element = [&](const Node& node) { return node.children.begin() + nearest(node, index); };
    return {{"JSON.ARRPOP", "k", path_, std::to_string(index)},
            each(
                [&](const Node& node) {
                  return node.kind == '[' && size_of(node) > 0 ? bulk((*element(node))->text()) : kNull;
                },
                [&](Node& node) { node.children.erase(element(node)); })};
  }

  Step trim() {
    const std::int64_t start = random_index();
    const std::int64_t stop = random_index();
    const auto kept = [&](const Node& node) {
      std::vector<Tree> result;
      for (std::int64_t i = nearest(node, start);
           start < size_of(node) && i < size_of(node) && i <= nearest(node, stop); ++i) {
        result.push_back(node.children[static_cast<std::size_t>(i)]);
      }
      return result;
    };
    return {{"JSON.ARRTRIM", "k", path_, std::to_string(start), std::to_string(stop)},
            each([&](const Node& node) { return node.kind == '[' ? integer(kept(node).size()) : kNull; },
                 [&](Node& node) { node.children = kept(node); })};
  }

  Step change_scalars() {
    if (random_.below(3) == 0) {
      const auto reply = [](const Node& node) {
        return node.token == "true" ? integer(0) : node.token == "false" ? integer(1) : kNull;
      };
      return {{"JSON.TOGGLE", "k", path_},
              each(reply, [](Node& node) { node.token = node.token == "true" ? "false" : "true"; })};
    }
    if (random_.below(2) == 0) {
      const auto reply = [](const Node& node) {
        std::size_t bytes = 0;
        for (std::size_t i = 1; i + 1 < node.token.size(); i += node.token[i] == '\\' ? 2u : 1u) ++bytes;
        return node.token.starts_with('"') ? integer(bytes + 2) : kNull;
      };
      return {{"JSON.STRAPPEND", "k", path_, R"(",\\")"},
              each(reply, [](Node& node) { node.token.insert(node.token.size() - 1, R"(,\\)"); })};
    }
    const bool adds = random_.below(2) == 0;
    const auto result = [&](const Node& node) {
      return !node.is_integer() ? "null" : std::to_string(adds ? std::stoll(node.token) - 1 : -std::stoll(node.token));
    };
    Node all{'[', {}, {}, {}};
    for (const Match& match : matches_) all.children.push_back(model::scalar(result(*match.node)));
    for (const Match& match : distinct(true)) {
      if (match.node->is_integer()) match.node->token = result(*match.node);
    }
    return {{adds ? "JSON.NUMINCRBY" : "JSON.NUMMULTBY", "k", path_, "-1"}, bulk(all.text())};
  }

  Random random_;
  std::size_t size_;
  Tree root_;
  std::string path_;
  std::vector<Match> matches_;
  Tree value_;
};

// Includes the ends of the pages, which the audit compares.
std::string digests(const store::Store& store) {
  store::NoBreather nobody;
  return store.digest_of(0, "k") + store.digest_of_part(0, "k", 0, ~std::uint64_t{0}, nobody);
}

void check_against_model(std::uint64_t seed, std::size_t size, int steps) {
  Oracle oracle(seed, size);
  Random random(seed);
  TestNode node;
  std::optional<store::Restorer> restorer;
  std::string digests_at_snapshot;
  std::vector<std::vector<std::string>> since_snapshot;
  std::string text;
  int restores = 0;
  for (int i = 0; i < steps; ++i) {
    const Oracle::Step step = oracle.next(text.size());
    SCOPED_TRACE(testing::Message() << "seed " << seed << " step " << i << ": " << step.command[0] << " "
                                    << step.command[2]);
    ASSERT_EQ(node.run(step.command), step.reply);
    text = oracle.text();
    const bool is_deleted = step.command[0] == "JSON.DEL" && step.reply != integer(0) && text.size() == 2;
    ASSERT_EQ(node.run({"JSON.GET", "k"}), is_deleted ? kNull : bulk(text));
    node.store->free_some(8);
    if (!restorer) {
      restorer.emplace();
      digests_at_snapshot = digests(*node.store);
      since_snapshot.clear();
      node.store->begin_walk();
      continue;
    }
    since_snapshot.push_back(step.command);
    std::string piece;
    const bool continues = node.store->walk(piece, random.below(2) == 0 ? 0 : 3000 + 4 * size);
    ASSERT_TRUE(restorer->add(piece).ok());
    if (continues) continue;
    // The restored store has the old state, and reaches the present one by the same commands.
    Result<std::unique_ptr<store::Store>> restored = restorer->finish();
    ASSERT_TRUE(restored.ok()) << restored.error().message;
    restorer.reset();
    ASSERT_EQ(digests(**restored), digests_at_snapshot);
    TestNode follower(std::move(*restored));
    for (const std::vector<std::string>& command : since_snapshot) follower.run(command);
    ASSERT_EQ(digests(*follower.store), digests(*node.store));
    ++restores;
  }
  EXPECT_GT(restores, 3);
  node.store->end_walk();
  ASSERT_EQ(node.run({"COPY", "k", "copy"}), integer(1));
  EXPECT_EQ(node.run({"JSON.GET", "copy"}), bulk(text));
  EXPECT_EQ(node.store->digest_of(0, "copy"), node.store->digest_of(0, "k"));
  node.run({"DEL", "k", "copy"});
  while (node.store->garbage() > 0) node.store->free_some(10);
  EXPECT_EQ(node.store->used_memory(), 0u);
}

TEST(JsonModel, SmallDocuments) {
  for (std::uint64_t seed = 1; seed <= 4; ++seed) check_against_model(seed, 20, 600);
}

TEST(JsonModel, DocumentsAroundTheSizeOfAPage) {
  for (std::uint64_t seed = 11; seed <= 14; ++seed) check_against_model(seed, 200, 400);
}

TEST(JsonModel, LargeDocuments) {
  for (std::uint64_t seed = 21; seed <= 23; ++seed) check_against_model(seed, 3000, 300);
}

}  // namespace
}  // namespace redraft::json
