#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "server/json/edits.h"
#include "server/json/parse.h"
#include "server/json/path.h"

namespace redraft::json {

struct Selector;

// The errors for a path that has no match and does not name a member that could be created.
inline constexpr std::string_view kNotStatic = "wrong static path";
inline constexpr std::string_view kNoSuchElement = "array index out of range";

// A document with a sequence of assignments, each of which sees those before it. The document itself is not changed.
//
// The draft is a tree of only those values that the paths pass through, so a path of names and indexes, also in unions,
// costs about its own length, however large the document is. Any other path also copies the value at the end of its
// leading names and indexes.
class Draft {
 public:
  // The document, the budget and the texts of the assigned values must outlive this object and its results.
  Draft(const Value& root, Budget& budget, std::uint64_t memory_max);
  ~Draft();
  Draft(const Draft&) = delete;
  Draft& operator=(const Draft&) = delete;

  // Replaces the matches of the path, or creates the member that it names. Returns false if there is no object for
  // that member. After an error, the draft must not be used.
  [[nodiscard]] Result<bool> set(const Path& path, const Parsed& value);

  // Appends the matches of a path as Path::select does, but shares the work among static paths. Requires a draft
  // without assignments.
  [[nodiscard]] Status select(const Path& path, std::vector<Value>& matches);

  // Returns true if the result is a new text, and no longer a set of edits of the document.
  [[nodiscard]] bool replaces_root() const;
  // Returns the result, which may be in `scratch`. Requires `replaces_root()`.
  [[nodiscard]] Result<std::string_view> text(std::string& scratch);
  // Adds the assignments to the edits of the document. Requires `!replaces_root()`.
  [[nodiscard]] Status add_to(Edits& edits);

 private:
  struct Node;
  struct Children;

  [[nodiscard]] Children& children_of(Node& node);
  [[nodiscard]] Node* find_child(Node& parent, const Selector& selector);
  [[nodiscard]] Node& add_member(Node& object, const std::string& name);
  void assign(Node& node, std::string_view text);
  [[nodiscard]] Status set_named(Node& node, std::size_t depth, std::span<const Segment> rest, const Parsed& value);
  [[nodiscard]] Status set_matches(Node& node, std::size_t depth, const Path& rest, const Parsed& value);
  [[nodiscard]] Result<std::string_view> text_of(Node& node, std::string& scratch);
  [[nodiscard]] Status add_edits(Node& node, Edits& edits);
  [[nodiscard]] std::uint64_t memory_left() const { return memory_ < memory_max_ ? memory_max_ - memory_ : 0; }

  Budget& budget_;
  std::uint64_t memory_max_;
  std::uint64_t memory_ = 0;  // nominal bytes of all nodes below the root, and of the texts that nodes own
  std::unique_ptr<Node> root_;
};

}  // namespace redraft::json
