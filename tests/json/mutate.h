#pragma once

#include <string>
#include <string_view>

#include "base/random.h"

namespace redraft::json {

// Makes a few random changes to a text. New bytes come from the text itself, from `alphabet` or from anywhere.
inline std::string mutated(std::string text, std::string_view alphabet, Random& random) {
  for (std::size_t changes = 1 + random.below(3u); changes > 0 && !text.empty(); --changes) {
    const std::size_t at = random.below(text.size());
    const std::size_t other = random.below(text.size());
    switch (random.below(6u)) {
      case 0:
        text.erase(at, 1 + random.below(4u));
        break;
      case 1:
        text.insert(at, text.substr(other, random.below(12u)));
        break;
      case 2:
        text[at] = static_cast<char>(random.below(256u));
        break;
      case 3:
        if (random.below(4u) == 0) text.resize(at);
        break;
      default:
        text.insert(at, 1, alphabet[random.below(alphabet.size())]);
    }
  }
  return text;
}

}  // namespace redraft::json
