#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "server/commands/context.h"
#include "server/store/codec.h"
#include "server/store/store.h"

namespace redraft::commands {

[[nodiscard]] constexpr std::uint32_t type_bit(store::Type type) {
  return std::uint32_t{1} << static_cast<unsigned>(type);
}
inline constexpr std::uint32_t kAllTypes = ~std::uint32_t{0};

// Describes the part of a key's value that a request on another shard needs. The owner sends a stand-in: a value of the
// same type and expiry time that has these elements, and made-up ones so that the request cannot empty it. The default
// asks for the type alone.
struct Excerpt {
  std::uint32_t whole_types = 0;  // a value is sent whole if this has its `type_bit`
  std::uint64_t head = 0;         // how many elements may be popped from each end
  std::uint64_t tail = 0;
  std::set<std::string, std::less<>> names = {};  // of members or consumer groups
  std::vector<std::string> selection = {};        // a read that lists the wanted members of a sorted set
  std::uint32_t selection_db = 0;

  // Returns true if the key's whole value must be sent.
  [[nodiscard]] bool covers(const store::Key& key) const;
  void fields(auto& codec) { codec(whole_types, head, tail, names, selection, selection_db); }
  [[nodiscard]] bool well_formed() const;
};

// Appends the key, which is in `context.db`, with a stand-in (key_transfer.h). Stops early once that has more than
// `max_bytes`. Requires that the excerpt does not cover the key, and a context with a RESP2 writer that nobody reads.
void encode_excerpt(Context& context, const store::Key& key, const Excerpt& excerpt, std::uint64_t max_bytes,
                    store::Encoder& to);

}  // namespace redraft::commands
