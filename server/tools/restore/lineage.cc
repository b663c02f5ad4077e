#include "server/tools/restore/lineage.h"

#include <span>

#include "server/net/clock.h"
#include "server/net/entropy.h"

namespace redraft::tools {

replica::NewNames names_of_successor(std::string_view source, std::optional<std::uint64_t> restored_ms) {
  replica::NewNames names{};
  net::random_bytes(std::span(reinterpret_cast<char*>(names.data()), names.size()));
  Lineage::of(source).name_successor(names, net::read_clocks().wall_ms, restored_ms);
  return names;
}

}  // namespace redraft::tools
