#pragma once

#include <bit>
#include <cstdint>
#include <sstream>
#include <string>

#include "base/little_endian.h"
#include "server/commands/rdb/module_data.h"
#include "server/commands/rdb/values.h"

namespace redraft::rdb {

// Encodes a module's id, its pieces and the end mark. Pieces are separated by spaces: 7 or -1 is an integer, 0.5 is a
// double, 'text is a string, and ~text is a string with a terminating NUL.
inline std::string module_bytes(const std::string& name, std::uint64_t version, const std::string& pieces) {
  std::string to;
  put_length(to, ModuleId{name, version}.encode());
  std::istringstream words(pieces);
  for (std::string word; words >> word;) {
    if (word[0] == '\'' || word[0] == '~') {
      to.push_back(5);
      put_string(to, word.substr(1).append(word[0] == '~' ? 1 : 0, '\0'));
    } else if (word.find('.') != std::string::npos) {
      to.push_back(4);
      append_little(to, std::bit_cast<std::uint64_t>(std::stod(word)));
    } else {
      to.push_back(2);
      put_length(to, static_cast<std::uint64_t>(std::stoll(word)));
    }
  }
  return to.append(1, '\0');
}

}  // namespace redraft::rdb
