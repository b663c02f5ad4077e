#include "tests/base/source_path.h"

namespace redraft {

std::string source_path(std::string_view relative) {
  return std::string(REDRAFT_SOURCE_DIR "/").append(relative);
}

}  // namespace redraft
