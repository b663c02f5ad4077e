#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "server/search/request.h"

namespace redraft::search {

struct Clause;

// The figures of an index that the scores of one query depend on. With several shards they are gathered and summed
// before the search, so that a document's score does not depend on its shard.
struct Statistics {
  std::uint64_t documents = 0;
  std::uint64_t length = 0;                       // of all documents
  std::map<std::uint64_t, std::uint64_t> having;  // by `key_of` a term, the documents that have it

  // Returns a hash that is the same on all nodes. `clause` tells the dictionary.
  [[nodiscard]] static std::uint64_t key_of(const Clause& clause, std::string_view term);

  [[nodiscard]] std::string encode() const;
  // Adds the figures that `encode` has returned. Returns false if they are malformed.
  [[nodiscard]] bool add(std::string_view encoded);
};

// Returns a request whose scan produces the encoded statistics for the scored query of `search`. It has no merge.
[[nodiscard]] std::unique_ptr<Request> request_statistics(std::unique_ptr<Request> search);

}  // namespace redraft::search
