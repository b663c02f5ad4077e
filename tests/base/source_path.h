#pragma once

#include <string>
#include <string_view>

namespace redraft {

// Returns the absolute path of a file or folder in the source tree. Only this function is compiled with the tree's
// location, so the compiler cache can share the tests' object files between clones.
[[nodiscard]] std::string source_path(std::string_view relative);

}  // namespace redraft
