#include "tests/json/model.h"

#include <algorithm>
#include <array>
#include <utility>

namespace redraft::json::model {

std::string Node::text() const {
  if (kind == 's') return token;
  std::string result(1, kind);
  for (const Tree& child : children) {
    if (result.size() > 1) result += ',';
    if (kind == '{') result.append("\"").append(child->name).append("\":");
    result += child->text();
  }
  return result += kind == '[' ? ']' : '}';
}

Tree Node::copy() const {
  Tree result = std::make_shared<Node>(*this);
  for (Tree& child : result->children) child = child->copy();
  return result;
}

Tree Node::find(const std::string& wanted) const {
  const auto found = std::ranges::find_if(children, [&](const Tree& child) { return child->name == wanted; });
  return kind != '{' || found == children.end() ? nullptr : *found;
}

bool Node::is_integer() const {
  return kind == 's' && token.find_first_not_of("-0123456789") == std::string::npos;
}

void Node::become(const Node& other) {
  kind = other.kind;
  token = other.token;
  children = other.copy()->children;
}

void Node::merge(const Node& patch) {
  if (patch.kind != '{') return become(patch);
  if (kind != '{') become({'{', {}, {}, {}});
  for (const Tree& member : patch.children) {
    Tree target = find(member->name);
    if (member->token == "null") {
      std::erase(children, target);
      continue;
    }
    if (target == nullptr) (target = children.emplace_back(scalar("null")))->name = member->name;
    target->merge(*member);
  }
}

Tree scalar(std::string token) {
  return std::make_shared<Node>(Node{'s', std::move(token), {}, {}});
}

namespace {

std::string random_name(Random& random, std::size_t among) {
  return std::string("k").append(std::to_string(random.below(among)));
}

Tree random_scalar(Random& random) {
  constexpr std::array kTokens{"null", "true", "false", R"("")", R"("a,b")", R"("]}\",[{")", R"("\\")", R"("\"k1\":")"};
  if (random.below(3) == 0) return scalar(std::to_string(random.below(20) - 5));
  if (random.below(3) != 0) return scalar(kTokens[random.below(kTokens.size())]);
  const std::size_t length = random.below(random.below(100) == 0 ? 9000u : 200u);
  return scalar(std::string("\"").append(length, ',').append("\""));
}

using Selects = std::function<std::vector<Tree>(const Node&)>;

std::vector<Tree> children_where(const Node& node, const std::function<bool(const Node&, std::int64_t)>& holds) {
  std::vector<Tree> result;
  std::int64_t index = 0;
  for (const Tree& child : node.children) {
    if (holds(*child, index++)) result.push_back(child);
  }
  return result;
}

// Returns the text between the brackets and its meaning. It suits `sample`.
std::pair<std::string, Selects> random_selector(Random& random, const Node& sample) {
  const auto size = static_cast<std::int64_t>(sample.children.size());
  const std::int64_t a = random.below(2 * size + 2) - size - 1;
  const std::int64_t b = random.below(2 * size + 2) - size - 1;
  const std::int64_t limit = random.below(10);
  const std::string name = sample.kind == '{' && size > 0 && random.below(8) != 0
                               ? sample.children[random.below(sample.children.size())]->name
                               : random_name(random, 4);
  const auto where = [](auto holds) -> Selects {
    return [holds](const Node& node) {
      const auto place = [&](std::int64_t i) {
        return i < 0 ? i + static_cast<std::int64_t>(node.children.size()) : i;
      };
      return children_where(node, [&](const Node& child, std::int64_t i) { return holds(node, child, i, place); });
    };
  };
  const auto exceeds = [limit](const Node* node) {
    return node != nullptr && node->is_integer() && std::stoll(node->token) > limit;
  };
  switch (random.below(12)) {
    case 0:
      return {"*", [](const Node& node) { return node.children; }};
    case 1:
      return {std::to_string(a).append(":").append(std::to_string(b)).append(":").append(std::to_string(1 + limit % 2)),
              where([=](const Node& node, const Node&, std::int64_t i, auto place) {
                const std::int64_t start = std::max<std::int64_t>(place(a), 0);
                return node.kind == '[' && i >= start && i < place(b) && (i - start) % (1 + limit % 2) == 0;
              })};
    case 2:
      return {std::string("?(@ > ")
                  .append(std::to_string(limit))
                  .append(" || @.k1 && !(@.k0>" + std::to_string(limit))
                  .append("))"),
              where([=](const Node&, const Node& child, std::int64_t, auto) {
                return exceeds(&child) || (child.find("k1") != nullptr && !exceeds(child.find("k0").get()));
              })};
    default:
      break;
  }
  if (sample.kind == '[') {
    return {std::to_string(a), where([=](const Node& node, const Node&, std::int64_t i, auto place) {
              return node.kind == '[' && i == place(a);
            })};
  }
  return {std::string("'").append(name).append("'"),
          where([=](const Node& node, const Node& child, std::int64_t, auto) {
            return node.kind == '{' && child.name == name;
          })};
}

void select(const Tree& node, const std::vector<Selects>& selectors, bool descends, std::vector<Match>& to) {
  for (const Selects& selects : selectors) {
    for (const Tree& child : selects(*node)) to.push_back({child, node});
  }
  for (std::size_t i = 0; descends && i < node->children.size(); ++i) select(node->children[i], selectors, true, to);
}

}  // namespace

Tree random_tree(Random& random, std::size_t size, std::size_t depth) {
  if (size <= 1 || depth > 8) return random_scalar(random);
  Tree tree = std::make_shared<Node>();
  tree->kind = random.below(2) == 0 ? '[' : '{';
  const std::size_t count = random.below(3) == 0 ? size - 1 : random.below(std::min<std::size_t>(size, 6));
  for (std::size_t i = 0; i < count; ++i) {
    Tree child = random_tree(random, random.below(2 * size / count + 1), depth + 1);
    child->name = random_name(random, 2 * count + 2);
    if (tree->find(child->name) == nullptr) tree->children.push_back(std::move(child));
  }
  return tree;
}

Selection random_selection(Random& random, const Tree& root) {
  Selection result{"$", {{root, nullptr}}};
  bool descended = false;
  while (!result.matches.empty() && random.below(result.path.size() == 1 ? 12 : 3) != 0) {
    const Node& sample = *result.matches[random.below(result.matches.size())].node;
    if (sample.kind == 's') break;
    const bool descends = !descended && random.below(10) == 0;
    descended = descended || descends;
    result.path += descends ? "..[" : "[";
    std::vector<Selects> selectors;
    do {
      auto [text, selects] = random_selector(random, sample);
      result.path.append(selectors.empty() ? "" : ",").append(text);
      selectors.push_back(std::move(selects));
    } while (random.below(8) == 0);
    result.path += ']';
    for (const Match& match : std::exchange(result.matches, {}))
      select(match.node, selectors, descends, result.matches);
  }
  return result;
}

}  // namespace redraft::json::model
