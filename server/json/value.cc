#include "server/json/value.h"

#include <algorithm>
#include <charconv>
#include <limits>

#include "server/json/pages.h"
#include "server/json/pieces.h"
#include "server/json/print.h"
#include "server/json/tokens.h"

namespace redraft::json {

// Moves forward among the children of one container, and passes over whole pages where their summaries allow it.
class Value::Scanner {
 public:
  // Starts at `at`, which lies in the page of `from` and directly in a container whose children have `depth`.
  Scanner(const Value& from, const char* at, std::uint32_t depth, Budget* budget)
      : place_(from), level_(depth), budget_(budget), charged_(at) {
    place_.at_ = at;
    place_.depth_ = depth;
  }
  ~Scanner() { charge(); }
  Scanner(const Scanner&) = delete;
  Scanner& operator=(const Scanner&) = delete;

  // Moves to the comma or the closing bracket that ends the current child.
  void finish_child() {
    for (std::uint32_t depth = level_; !scan_page(depth);) {
      depth = turn_page([this](const Page& page) { return page.depth_min() > level_; });
    }
  }

  // Moves over up to `count` commas of the container, and returns how many there were.
  std::size_t pass_commas(std::size_t count) {
    std::size_t passed = 0;
    const auto skips = [&](const Page& page) {
      if (page.commas() >= count - passed) return false;
      passed += page.commas();
      return true;
    };
    while (passed < count && advance(passed, skips)) continue;
    return passed;
  }

  // Moves from the start of a member to the member with that name.
  bool seek_name(std::string_view name) {
    const std::uint64_t hash = place_.pages_ == nullptr ? 0 : Page::hash_name(name, budget_);
    for (std::size_t passed = 0; !is_at_name(name);) {
      if (!advance(passed, [hash](const Page& page) { return !page.may_have_name(hash); })) return false;
    }
    return true;
  }

  // Returns the child that begins here.
  [[nodiscard]] Value child(bool is_member) {
    Value value = place_;
    value.name_size_ = 0;
    if (is_member) {
      value.at_ = skip_string(place_.at_, place_.end_, budget_) + 1;
      value.name_size_ = static_cast<std::uint32_t>(value.at_ - place_.at_);
      steps_ += value.name_size_ / 16;
    }
    return value;
  }
  [[nodiscard]] Position position() const { return place_.begin(); }

 private:
  [[nodiscard]] bool is_at_name(std::string_view name) const {
    const std::string_view rest(place_.at_ + 1, place_.end_);
    return rest.size() > name.size() && rest[name.size()] == '"' && rest.starts_with(name);
  }

  // Moves to the start of the next page that `skips` does not accept, and returns the depth there. The last page has
  // depth 0, so no caller skips it.
  template <class Skips>
  std::uint32_t turn_page(Skips skips) {
    const Pages& pages = *place_.pages_;
    std::uint32_t next = place_.page_ + 1;
    while (skips(pages[next])) ++next;
    steps_ += (next - place_.page_) / 2;
    charge();
    const std::string_view text = pages[next].text();
    place_.page_ = next;
    place_.at_ = charged_ = text.data();
    place_.end_ = text.data() + text.size();
    return pages[next].depth_at_begin();
  }

  // Moves from a place at `depth` to the end of the current child. Returns false at the page's last comma if the child
  // continues after it.
  bool scan_page(std::uint32_t depth) {
    const char* at = place_.at_;
    for (;;) {
      const char c = *at;
      if (c == '"') {
        at = skip_string(at, place_.end_, budget_);
        continue;
      }
      if (c == '[' || c == '{') {
        ++depth;
      } else if (c == ']' || c == '}') {
        if (depth == level_) break;
        --depth;
      } else if (c == ',') {
        // Text in one piece has no page ends at which to yield.
        if (static_cast<std::size_t>(at - charged_) >= kSliceBytes) [[unlikely]] {
          place_.at_ = at;
          charge();
        }
        if (depth == level_ || at + 1 == place_.end_) break;
      }
      ++at;
    }
    place_.at_ = at;
    ++steps_;
    return depth == level_;
  }

  // Moves to the start of a later child, or returns false at the closing bracket. `commas` counts the container's
  // commas that are read. `skips` decides whether to pass over a page that has children of the container and not its
  // end.
  template <class Skips>
  bool advance(std::size_t& commas, Skips skips) {
    std::uint32_t depth = level_;
    do {
      if (scan_page(depth)) {
        if (*place_.at_ != ',') return false;
        ++commas;
        if (place_.at_ + 1 != place_.end_) return ++place_.at_, true;
      }
      depth = turn_page(
          [&](const Page& page) { return page.depth_min() > level_ || (page.depth_min() == level_ && skips(page)); });
    } while (depth != level_);
    return true;
  }

  void charge() {
    if (budget_ != nullptr) budget_->spend(steps_ + static_cast<std::uint64_t>(place_.at_ - charged_) / 16);
    steps_ = 0;
    charged_ = place_.at_;
  }

  Value place_;
  std::uint32_t level_;
  Budget* budget_;
  const char* charged_;  // the text before it has been charged
  std::uint64_t steps_ = 0;
};

Value::Value(const Pages& pages) : Value(pages[0].text()) {
  pages_ = &pages;
}

Kind Value::kind() const {
  if (is_string()) return Kind::kString;
  if (is_array()) return Kind::kArray;
  if (is_object()) return Kind::kObject;
  if (is_null()) return Kind::kNull;
  if (is_boolean()) return Kind::kBoolean;
  const std::string_view digits = token();
  std::int64_t value = 0;
  const auto [stop, error] = std::from_chars(digits.data(), digits.data() + digits.size(), value);
  return error == std::errc() && stop == digits.data() + digits.size() ? Kind::kInteger : Kind::kDouble;
}

std::int64_t Value::integer() const {
  std::int64_t value = 0;
  std::from_chars(at_, end_, value);
  return value;
}

double Value::number() const {
  double value = 0;
  std::from_chars(at_, end_, value);
  return value;
}

std::string_view Value::token(const Budget* budget) const {
  return {at_, skip_scalar(at_, end_, budget)};
}

namespace {

std::string_view unescaped(std::string_view escaped, std::string& scratch, const Budget* budget) {
  if (!escaped.contains('\\')) return escaped;
  scratch.clear();
  unescape(escaped, scratch, budget);
  return scratch;
}

}  // namespace

std::string_view Value::string(std::string& scratch, const Budget* budget) const {
  return unescaped({at_ + 1, skip_string(at_, end_, budget) - 1}, scratch, budget);
}

std::string_view Value::name(std::string& scratch, const Budget* budget) const {
  return unescaped(escaped_name(), scratch, budget);
}

std::size_t Value::size(Budget* budget) const {
  if (!is_container() || empty()) return 0;
  return Scanner(*this, at_ + 1, depth_ + 1, budget).pass_commas(std::numeric_limits<std::size_t>::max()) + 1;
}

std::optional<Value> Value::at(std::size_t index, Budget* budget) const {
  if (!is_container() || empty()) return std::nullopt;
  Scanner scanner(*this, at_ + 1, depth_ + 1, budget);
  if (scanner.pass_commas(index) != index) return std::nullopt;
  return scanner.child(is_object());
}

std::optional<Value> Value::find(std::string_view name, Budget* budget) const {
  std::string escaped;
  escape(name, escaped);
  return find_escaped(escaped, budget);
}

std::optional<Value> Value::find_escaped(std::string_view name, Budget* budget) const {
  if (!is_object() || empty()) return std::nullopt;
  Scanner scanner(*this, at_ + 1, depth_ + 1, budget);
  if (!scanner.seek_name(name)) return std::nullopt;
  return scanner.child(true);
}

std::optional<Value> Value::first(Budget* budget) const {
  return at(0, budget);
}

std::optional<Value> Value::next(Budget* budget) const {
  if (depth_ == 0) return std::nullopt;
  Scanner scanner(*this, at_, depth_, budget);
  if (scanner.pass_commas(1) == 0) return std::nullopt;
  return scanner.child(name_size_ != 0);
}

Position Value::end(Budget* budget) const {
  if (depth_ == 0) {
    if (pages_ == nullptr) return {0, end_};
    const std::string_view last = (*pages_)[pages_->count() - 1].text();
    return {static_cast<std::uint32_t>(pages_->count() - 1), last.data() + last.size()};
  }
  Scanner scanner(*this, at_, depth_, budget);
  scanner.finish_child();
  return scanner.position();
}

bool Value::read_numbers(std::vector<double>& to, std::size_t count_max) const {
  if (!is_array()) return false;
  if (empty()) return true;
  Value element = *this;
  ++element.at_;
  for (std::size_t count = 0; count < count_max && element.is_number(); ++count) {
    const char* const after = std::from_chars(element.at_, element.end_, to.emplace_back()).ptr;
    if (*after == ']') return true;
    element.at_ = after + 1;
    if (element.at_ != element.end_) continue;
    const std::string_view text = (*pages_)[++element.page_].text();
    element.at_ = text.data();
    element.end_ = text.data() + text.size();
  }
  return false;
}

void Value::append_text(std::string& to, Budget* budget) const {
  const Position stop = end(budget);
  if (stop.page != page_) reserve_more(to, distance(pages_, begin(), stop), budget);
  append_between(pages_, begin(), stop, to, budget);
}

std::string Value::text() const {
  std::string result;
  append_text(result);
  return result;
}

std::size_t Value::text_size(Budget* budget) const {
  const Position stop = end(budget);
  if (budget != nullptr) budget->spend((stop.page - page_) / 2);
  return distance(pages_, begin(), stop);
}

std::partial_ordering compare_numbers(const Value& a, const Value& b) {
  if (a.kind() == Kind::kInteger && b.kind() == Kind::kInteger) return a.integer() <=> b.integer();
  return a.number() <=> b.number();
}

bool equal(const Value& a, const Value& b, Budget& budget) {
  if (!budget.spend(4)) return false;
  if (a.is_number() && b.is_number()) return compare_numbers(a, b) == 0;
  if (!a.is_container() || !b.is_container()) {
    if (a.is_container() || b.is_container()) return false;
    const std::string_view first = a.token(&budget);
    const std::string_view second = b.token(&budget);
    budget.spend_on_text(first.size() + second.size());
    return first == second;
  }
  if (a.is_array() != b.is_array()) return false;
  // The children of `b` are stepped through in any case, to compare the counts.
  std::optional<Value> other = b.first(&budget);
  for (std::optional<Value> child = a.first(&budget); child;
       child = child->next(&budget), other = other->next(&budget)) {
    if (!other) return false;
    std::optional<Value> partner = other;
    if (a.is_object()) {
      budget.spend_on_text(child->escaped_name().size() + other->escaped_name().size());
      if (child->escaped_name() != other->escaped_name()) partner = b.find_escaped(child->escaped_name(), &budget);
    }
    if (!partner || !equal(*child, *partner, budget)) return false;
  }
  return !other;
}

}  // namespace redraft::json
