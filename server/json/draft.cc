#include "server/json/draft.h"

#include <algorithm>
#include <map>
#include <set>
#include <span>
#include <utility>
#include <vector>

#include "server/json/child_finder.h"
#include "server/json/long_text.h"
#include "server/json/path_syntax.h"

namespace redraft::json {
namespace {

constexpr std::uint64_t kNominalNodeBytes = 160;
constexpr std::uint64_t kNominalChildrenBytes = 256;
constexpr std::uint64_t kStepsPerNode = 16;

bool reads_root(std::span<const Segment> segments);

bool reads_root(const Condition& condition) {
  const auto in_part = [](const Condition& part) { return reads_root(part); };
  const auto in_operand = [](const Operand& operand) {
    return operand.type == Operand::Type::kRoot || reads_root(operand.path.segments);
  };
  return std::ranges::any_of(condition.parts, in_part) || std::ranges::any_of(condition.operands, in_operand);
}

// Returns true if a filter has a path that begins with `$`.
bool reads_root(std::span<const Segment> segments) {
  const auto in_filter = [](const Selector& one) { return one.filter != nullptr && reads_root(*one.filter); };
  return std::ranges::any_of(segments,
                             [&](const Segment& one) { return std::ranges::any_of(one.selectors, in_filter); });
}

bool has_only_names_and_indexes(const Segment& segment) {
  return !segment.descends && std::ranges::all_of(segment.selectors, [](const Selector& one) {
    return one.type == Selector::Type::kName || one.type == Selector::Type::kIndex;
  });
}

}  // namespace

struct Draft::Node {
  Value original;                          // in the parent's value; unused for a member that was added
  std::string_view assigned = {};          // the text that replaces the original, or empty
  std::unique_ptr<std::string> copy = {};  // holds `assigned` unless the caller does
  std::unique_ptr<Children> children = {};

  [[nodiscard]] Value value() const { return assigned.empty() ? original : Value(assigned); }
  // Returns the nominal bytes of the copy and of everything below this node.
  [[nodiscard]] std::uint64_t memory() const;
};

// The children of a node's value that paths have named.
struct Draft::Children {
  using Members = std::map<std::string, Node>;

  ChildFinder finder;
  std::map<std::size_t, Node> elements = {};
  Members members = {};
  Members added = {};
  std::vector<Members::iterator> added_order = {};
};

std::uint64_t Draft::Node::memory() const {
  std::uint64_t bytes = copy == nullptr ? 0 : copy->size();
  if (children == nullptr) return bytes;
  bytes += kNominalChildrenBytes + children->finder.memory();
  for (const auto& [index, child] : children->elements) bytes += kNominalNodeBytes + child.memory();
  for (const Children::Members* members : {&children->members, &children->added}) {
    for (const auto& [name, child] : *members) bytes += kNominalNodeBytes + name.size() + child.memory();
  }
  return bytes;
}

Draft::Draft(const Value& root, Budget& budget, std::uint64_t memory_max)
    : budget_(budget), memory_max_(memory_max), root_(std::make_unique<Node>(Node{root})) {}

Draft::~Draft() = default;

Draft::Children& Draft::children_of(Node& node) {
  if (node.children == nullptr) {
    node.children = std::make_unique<Children>(Children{ChildFinder(node.value(), budget_, memory_left() / 2)});
    memory_ += kNominalChildrenBytes;
  }
  return *node.children;
}

// Requires a selector for one name or one index. Returns null if the value has no such child.
Draft::Node* Draft::find_child(Node& parent, const Selector& selector) {
  budget_.spend(kStepsPerNode);
  const bool by_name = selector.type == Selector::Type::kName;
  if (!(by_name ? parent.value().is_object() : parent.value().is_array())) return nullptr;
  Children& children = children_of(parent);
  std::size_t index = 0;
  if (by_name) {
    for (Children::Members* members : {&children.members, &children.added}) {
      if (const auto known = members->find(selector.name); known != members->end()) return &known->second;
    }
  } else {
    const std::int64_t place =
        selector.index + static_cast<std::int64_t>(selector.index < 0 ? children.finder.size() : 0);
    if (place < 0) return nullptr;
    index = static_cast<std::size_t>(place);
    if (const auto known = children.elements.find(index); known != children.elements.end()) return &known->second;
  }
  memory_ -= children.finder.memory();
  const std::optional<Value> child = by_name ? children.finder.find(selector.name) : children.finder.at(index);
  memory_ += children.finder.memory();
  if (!child) return nullptr;
  memory_ += kNominalNodeBytes + (by_name ? selector.name.size() : 0);
  if (by_name) return &children.members.emplace(selector.name, Node{*child}).first->second;
  return &children.elements.emplace(index, Node{*child}).first->second;
}

Draft::Node& Draft::add_member(Node& object, const std::string& name) {
  Children& children = children_of(object);
  memory_ += kNominalNodeBytes + name.size();
  return children.added_order.emplace_back(children.added.emplace(name, Node{Value()}).first)->second;
}

void Draft::assign(Node& node, std::string_view text) {
  memory_ -= node.memory();
  node.children.reset();
  node.copy.reset();
  node.assigned = text;
}

Result<bool> Draft::set(const Path& path, const Parsed& value) {
  const std::span<const Segment> segments = path.segments();
  // A filter that reads the root must run on the whole document.
  const bool descends = !reads_root(segments);
  Node* node = root_.get();
  std::size_t depth = 0;
  for (; descends && depth < segments.size() && segments[depth].is_static(); ++depth) {
    const Selector& selector = segments[depth].selectors.front();
    Node* const child = find_child(*node, selector);
    if (child == nullptr) {
      if (!path.is_static()) return invalid_input(kNotStatic);
      if (!path.last_name()) return invalid_input(kNoSuchElement);
      if (depth + 1 < segments.size() || !node->value().is_object()) return false;
    }
    node = child != nullptr ? child : &add_member(*node, selector.name);
  }
  if (depth < segments.size()) {
    const std::span<const Segment> rest = segments.subspan(depth);
    const Status done = std::ranges::all_of(rest, has_only_names_and_indexes)
                            ? set_named(*node, depth, rest, value)
                            : set_matches(*node, depth, path.without_first(depth), value);
    if (!done) return done.error();
  } else {
    if (depth + value.depth > kDepthMax) return invalid_input(kTooDeep);
    assign(*node, value.text);
  }
  if (budget_.exhausted()) return too_many_steps();
  if (memory_ > memory_max_) return too_much_memory();
  return true;
}

Status Draft::select(const Path& path, std::vector<Value>& matches) {
  if (!path.is_static() || memory_ > memory_max_ / 2) return path.select(root_->value(), matches, budget_, memory_max_);
  Node* node = root_.get();
  for (const Segment& segment : path.segments()) {
    if (node != nullptr) node = find_child(*node, segment.selectors.front());
  }
  if (budget_.exhausted()) return too_many_steps();
  if (node != nullptr) matches.push_back(node->value());
  return Done{};
}

// As `set_matches`, for segments that have only names and indexes. Copies no value.
Status Draft::set_named(Node& node, std::size_t depth, std::span<const Segment> rest, const Parsed& value) {
  std::vector<Node*> matches{&node};
  for (const Segment& segment : rest) {
    std::vector<Node*> children;
    std::set<const Node*> seen;
    for (Node* const parent : matches) {
      for (const Selector& selector : segment.selectors) {
        Node* const child = find_child(*parent, selector);
        if (budget_.exhausted()) return too_many_steps();
        if (memory_ > memory_max_) return too_much_memory();
        if (child != nullptr && seen.insert(child).second) children.push_back(child);
      }
    }
    matches = std::move(children);
  }
  if (matches.empty()) return invalid_input(kNotStatic);
  if (depth + rest.size() + value.depth > kDepthMax) return invalid_input(kTooDeep);
  for (Node* const match : matches) assign(*match, value.text);
  return Done{};
}

// Replaces the matches of `rest` in the value of a node that lies inside `depth` containers.
Status Draft::set_matches(Node& node, std::size_t depth, const Path& rest, const Parsed& value) {
  std::string scratch;
  Value top = node.value();
  if (node.children != nullptr) {
    const Result<std::string_view> text = text_of(node, scratch);
    if (!text) return text.error();
    top = Value(*text);
  }
  Edits edits(top, budget_, memory_left());
  std::vector<Value> matches;
  if (Status selected = rest.select(top, matches, budget_, memory_left()); !selected) return selected;
  if (matches.empty()) return invalid_input(kNotStatic);
  for (auto match = matches.begin(); match != matches.end() && !edits.failed(); ++match) {
    if (depth + match->depth() - top.depth() + value.depth > kDepthMax) return invalid_input(kTooDeep);
    edits.replace(*match, value.text);
  }
  if (Status finished = edits.finish(); !finished) return finished;
  if (Status fits = edits.check_result_fits(); !fits) return fits;
  auto copy = std::make_unique<std::string>(edits.result());
  assign(node, *copy);
  memory_ += copy->size();
  node.copy = std::move(copy);
  return Done{};
}

// Returns the node's text with all assignments below it. The view outlives the draft.
Result<std::string_view> Draft::text_of(Node& node, std::string& scratch) {
  if (!node.assigned.empty() && node.children == nullptr && node.copy == nullptr) return node.assigned;
  // The limit does not count the node's own copy, which the result replaces.
  Edits edits(node.value(), budget_, memory_left() + (node.copy == nullptr ? 0 : node.copy->size()));
  if (Status added = add_edits(node, edits); !added) return added.error();
  if (Status finished = edits.finish(); !finished) return finished.error();
  if (Status fits = edits.check_result_fits(); !fits) return fits.error();
  scratch = edits.result();
  return std::string_view(scratch);
}

// Adds the edits inside the node's value. The recursion is bounded by kDepthMax.
Status Draft::add_edits(Node& node, Edits& edits) {
  if (node.children == nullptr) return Done{};
  const auto add_child = [&](Node& child) -> Status {
    if (edits.failed()) return edits.finish();
    if (child.assigned.empty()) return add_edits(child, edits);
    std::string scratch;
    const Result<std::string_view> text = text_of(child, scratch);
    if (!text) return text.error();
    edits.replace(child.original, scratch.empty() ? *text : edits.keep(std::move(scratch)));
    return Done{};
  };
  for (auto& [index, child] : node.children->elements) {
    if (Status added = add_child(child); !added) return added;
  }
  for (auto& [name, child] : node.children->members) {
    if (Status added = add_child(child); !added) return added;
  }
  std::string added;
  for (const auto member : node.children->added_order) {
    std::string scratch;
    const Result<std::string_view> text = text_of(member->second, scratch);
    if (!text) return text.error();
    if (added.size() + text->size() > kTextMax) return Error{ErrorCode::kUnsupported, std::string(kTooLarge)};
    if (added.size() + text->size() > edits.memory_left()) return too_much_memory();
    budget_.spend(kStepsPerNode);
    added.append(added.empty() && node.value().empty() ? "\"" : ",\"").append(member->first).append("\":");
    append_long(added, *text, &budget_);
  }
  if (!added.empty()) edits.append(node.value(), edits.keep(std::move(added)));
  return Done{};
}

bool Draft::replaces_root() const {
  return !root_->assigned.empty();
}

Result<std::string_view> Draft::text(std::string& scratch) {
  return text_of(*root_, scratch);
}

Status Draft::add_to(Edits& edits) {
  return add_edits(*root_, edits);
}

}  // namespace redraft::json
