#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "base/random.h"

// A plain tree with paths, which shares no code with server/json.

namespace redraft::json::model {

struct Node;
using Tree = std::shared_ptr<Node>;

struct Node {
  char kind = 's';    // '[', '{', or 's' for a scalar
  std::string token;  // of a scalar
  std::string name;   // of a member; needs no escapes
  std::vector<Tree> children;

  [[nodiscard]] std::string text() const;
  [[nodiscard]] Tree copy() const;
  [[nodiscard]] Tree find(const std::string& wanted) const;
  [[nodiscard]] bool is_integer() const;
  // Takes the content of `other` and keeps the name.
  void become(const Node& other);
  // RFC 7396.
  void merge(const Node& patch);
};

[[nodiscard]] Tree scalar(std::string token);
// Returns a tree of about `size` values.
[[nodiscard]] Tree random_tree(Random& random, std::size_t size, std::size_t depth = 0);

struct Match {
  Tree node;
  Tree parent;
};

struct Selection {
  std::string path;
  std::vector<Match> matches;
};
// Returns a random path that mostly has matches, and those matches.
[[nodiscard]] Selection random_selection(Random& random, const Tree& root);

}  // namespace redraft::json::model
