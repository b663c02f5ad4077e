#include "server/json/path.h"

#include <algorithm>
#include <map>
#include <span>
#include <utility>

#include "server/json/path_syntax.h"

namespace redraft::json {
namespace {

// Applies segments to values. Its recursion is bounded by the nesting of the path's filters.
class Evaluator {
 public:
  Evaluator(const Value& root, Budget& budget, regex::Engine engine, bool repeats_root_operands,
            std::uint64_t memory_max = kNoMemoryMax)
      : root_(root),
        budget_(budget),
        engine_(engine),
        repeats_root_operands_(repeats_root_operands),
        held_max_(std::min(kHeldMax, memory_max / kNominalValueBytes)) {}

  Status run(std::span<const Segment> segments, std::vector<Value>& matches) {
    std::vector<Value> found = select(segments, root_);
    if (pattern_error_) return *pattern_error_;
    if (too_many_ && held_max_ < kHeldMax) return too_much_memory();
    if (too_many_ || found.size() > Path::kMatchesMax) {
      return Error{ErrorCode::kUnsupported, "the path matches more than 4000000 values"};
    }
    if (budget_.exhausted()) return too_many_steps();
    if (matches.empty()) {
      matches = std::move(found);
    } else {
      matches.insert(matches.end(), found.begin(), found.end());
    }
    return Done{};
  }

 private:
  static constexpr std::uint64_t kHeldMax = 2 * Path::kMatchesMax;
  static constexpr std::uint64_t kNominalValueBytes = 64;

  [[nodiscard]] bool stopped() const { return too_many_ || budget_.exhausted() || pattern_error_.has_value(); }

  void add(const std::optional<Value>& value, std::vector<Value>& to) {
    if (!value) return;
    budget_.spend(2);
    too_many_ = too_many_ || ++held_ > held_max_;
    to.push_back(*value);
  }

  std::vector<Value> select(std::span<const Segment> segments, const Value& start) {
    const std::size_t held_before = held_;
    std::vector<Value> values{start};
    budget_.spend(4);
    for (const Segment& segment : segments) {
      if (values.empty() || stopped()) break;
      budget_.spend(4);
      std::vector<Value> next;
      for (auto value = values.begin(); value != values.end() && !stopped(); ++value) {
        segment.descends ? descend(segment, *value, next) : apply(segment, *value, next);
      }
      values = std::move(next);
      held_ = held_before + values.size();
    }
    held_ = held_before;
    return values;
  }

  // Applies the segment to a value and to all containers in it, each before its children.
  void descend(const Segment& segment, const Value& top, std::vector<Value>& to) {
    apply(segment, top, to);
    std::vector<Value> parents;
    for (std::optional<Value> value = top.first(&budget_); (value || !parents.empty()) && !stopped();) {
      if (!value) {
        value = parents.back().next(&budget_);
        parents.pop_back();
      } else if (value->is_container()) {
        apply(segment, *value, to);
        parents.push_back(*value);
        value = value->first(&budget_);
      } else {
        value = value->next(&budget_);
      }
    }
  }

  void apply(const Segment& segment, const Value& value, std::vector<Value>& to) {
    budget_.spend(1);
    if (!value.is_container()) return;
    for (const Selector& selector : segment.selectors) {
      if (stopped()) return;
      budget_.spend_on_text(selector.name.size());
      switch (selector.type) {
        case Selector::Type::kName:
          add(value.find_escaped(selector.name, &budget_), to);
          break;
        case Selector::Type::kIndex:
          if (value.is_array()) add_element(value, selector.index, to);
          break;
        case Selector::Type::kSlice:
          if (value.is_array()) add_slice(value, selector, to);
          break;
        case Selector::Type::kAll:
        case Selector::Type::kFilter:
          for (auto child = value.first(&budget_); child && !stopped(); child = child->next(&budget_)) {
            if (selector.filter == nullptr || holds(*selector.filter, *child)) add(child, to);
          }
          break;
      }
    }
  }

  void add_element(const Value& array, std::int64_t index, std::vector<Value>& to) {
    if (index < 0) index += static_cast<std::int64_t>(array.size(&budget_));
    if (index >= 0) add(array.at(static_cast<std::size_t>(index), &budget_), to);
  }

  void add_slice(const Value& array, const Selector& slice, std::vector<Value>& to) {
    const bool from_end = slice.index < 0 || slice.stop.value_or(0) < 0;
    const auto size = static_cast<std::int64_t>(from_end ? array.size(&budget_) : 0);
    const auto resolve = [size](std::int64_t index) {
      return index < 0 ? std::max<std::int64_t>(index + size, 0) : index;
    };
    const std::int64_t start = resolve(slice.index);
    const std::int64_t count = resolve(slice.stop.value_or(static_cast<std::int64_t>(kTextMax))) - start;
    std::optional<Value> element = array.at(static_cast<std::size_t>(start), &budget_);
    for (std::int64_t i = 0; i < count && element && !stopped(); ++i, element = element->next(&budget_)) {
      if (i % slice.step == 0) add(element, to);
    }
  }

  struct Matches {
    bool any = false;
    std::optional<Value> only;  // if there is exactly one
  };
  Matches matches_from(const Operand& operand, const Value& start) {
    const std::vector<Value> values = select(operand.path.segments, start);
    return {!values.empty(), values.size() == 1 ? std::optional(values.front()) : std::nullopt};
  }
  Matches matches_of(const Operand& operand, const Value& current) {
    if (operand.type != Operand::Type::kRoot) return matches_from(operand, current);
    if (repeats_root_operands_) return matches_from(operand, root_);
    const auto known = root_matches_.find(&operand);
    if (known != root_matches_.end()) return known->second;
    return root_matches_.emplace(&operand, matches_from(operand, root_)).first->second;
  }
  // A path has a value only if it has exactly one match.
  std::optional<Value> value_of(const Operand& operand, const Value& current) {
    if (operand.type == Operand::Type::kLiteral) return Value(operand.literal);
    if (operand.type == Operand::Type::kCurrent && operand.path.segments.empty()) return current;
    return matches_of(operand, current).only;
  }

  std::string_view string_of(const Value& value, std::string& scratch) {
    const std::string_view bytes = value.string(scratch, &budget_);
    budget_.spend_on_text(bytes.data() == scratch.data() ? 8 * bytes.size() : bytes.size());
    return bytes;
  }

  std::partial_ordering compare(const Value& a, const Value& b) {
    if (a.is_number() && b.is_number()) return budget_.spend(4), compare_numbers(a, b);
    if (a.is_boolean() && b.is_boolean()) return a.boolean() <=> b.boolean();
    if (a.is_string() && b.is_string()) {
      std::string first;
      std::string second;
      return string_of(a, first) <=> string_of(b, second);
    }
    return equal(a, b, budget_) ? std::partial_ordering::equivalent : std::partial_ordering::unordered;
  }

  bool matches_pattern(const Condition& condition, const Value& text, const Value& pattern) {
    if (!text.is_string() || !pattern.is_string()) return false;
    std::string scratch;
    if (condition.pattern) {
      PatternSearch& search = searches_.try_emplace(&condition, *condition.pattern, budget_).first->second;
      return search.occurs_in(string_of(text, scratch));
    }
    // A pattern from the document is data, so a malformed one matches nothing. One that is only unsupported might
    // match, so it fails the command.
    const bool is_strict = engine_ == regex::Engine::kMatcher;
    if (const std::string_view source = string_of(pattern, scratch); source != last_source_) {
      if (source.size() > Pattern::kWeightMax && !is_strict) return false;
      last_source_ = source.substr(0, Pattern::kWeightMax + 1);
      last_search_.reset();
      Result<Pattern> compiled = Pattern::compile(source, budget_, engine_);
      if (compiled) {
        last_search_.emplace(std::move(*compiled), budget_);
      } else if (is_strict && compiled.error().code == ErrorCode::kUnsupported) {
        pattern_error_ = compiled.error();
      }
    }
    return last_search_ && last_search_->occurs_in(string_of(text, scratch));
  }

  bool holds(const Condition& condition, const Value& current) {
    using Type = Condition::Type;
    if (!budget_.spend(1)) return false;
    const auto part_holds = [&](const Condition& part) { return holds(part, current); };
    if (condition.type == Type::kOr) return std::ranges::any_of(condition.parts, part_holds);
    if (condition.type == Type::kAnd) return std::ranges::all_of(condition.parts, part_holds);
    if (condition.type == Type::kNot) return !part_holds(condition.parts.front());
    const Operand& left = condition.operands.front();
    if (condition.type == Type::kExists) {
      return left.type == Operand::Type::kLiteral ? left.literal != "false" : matches_of(left, current).any;
    }
    const std::optional<Value> a = value_of(left, current);
    const std::optional<Value> b = value_of(condition.operands.back(), current);
    if (!a || !b) return condition.type == Type::kNotEqual;
    if (condition.type == Type::kMatches) return matches_pattern(condition, *a, *b);
    const std::partial_ordering order = compare(*a, *b);
    switch (condition.type) {
      case Type::kEqual:
        return order == 0;
      case Type::kNotEqual:
        return order != 0;
      case Type::kLess:
        return order < 0;
      case Type::kLessOrEqual:
        return order <= 0;
      case Type::kGreater:
        return order > 0;
      default:
        return order >= 0;
    }
  }

  Value root_;
  Budget& budget_;
  regex::Engine engine_;
  bool repeats_root_operands_;
  std::uint64_t held_max_;
  std::size_t held_ = 0;  // the values in all lists under construction, including those of enclosing filters
  bool too_many_ = false;
  std::map<const Operand*, Matches> root_matches_;
  std::map<const Condition*, PatternSearch> searches_;  // for the patterns in the path
  std::optional<std::string> last_source_;              // the last pattern from the document
  std::optional<PatternSearch> last_search_;
  std::optional<Error> pattern_error_;
};

}  // namespace

Result<Path> Path::parse(std::string_view text, Budget* budget, regex::Engine engine) {
  Path path;
  path.engine_ = engine;
  path.legacy_ = text != "$" && !text.starts_with("$.") && !text.starts_with("$[");
  if (text == "$" || text == ".") return path;
  if (text.size() > kLengthMax) return Error{ErrorCode::kUnsupported, "the path is longer than 65536 bytes"};
  Budget own;
  if (budget != nullptr && !budget->spend(50 + 4 * text.size())) return too_many_steps();
  Result<PathSyntax> syntax =
      parse_path_syntax(text.substr(path.legacy_ ? 0 : 1), path.legacy_, budget == nullptr ? own : *budget, engine);
  if (!syntax) return syntax.error();
  path.syntax_ = std::make_shared<const PathSyntax>(std::move(*syntax));
  return path;
}

bool Path::is_static() const {
  return std::ranges::all_of(segments(), &Segment::is_static);
}

std::span<const Segment> Path::segments() const {
  return is_root() ? std::span<const Segment>() : syntax_->segments;
}

Path Path::without_first(std::size_t count) const {
  const std::span<const Segment> rest = segments().subspan(count);
  Path path = *this;
  path.syntax_ = std::make_shared<const PathSyntax>(PathSyntax{{rest.begin(), rest.end()}});
  return path;
}

Status Path::select(const Value& root, std::vector<Value>& matches, Budget& budget, std::uint64_t memory_max) const {
  if (!is_root()) {
    return Evaluator(root, budget, engine_, repeats_root_operands_, memory_max).run(syntax_->segments, matches);
  }
  matches.push_back(root);
  return Done{};
}

std::optional<std::string_view> Path::last_name() const {
  const Selector& last = syntax_->segments.back().selectors.front();
  return last.type == Selector::Type::kName ? std::optional<std::string_view>(last.name) : std::nullopt;
}

Status Path::select_parent(const Value& root, std::vector<Value>& matches, Budget& budget) const {
  return Evaluator(root, budget, engine_, repeats_root_operands_)
      .run(std::span(syntax_->segments).first(syntax_->segments.size() - 1), matches);
}

}  // namespace redraft::json
