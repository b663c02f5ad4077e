#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "tests/generator/choices.h"

// JSON documents, paths, and the arguments of the FT commands. They all use the member and field names a, b, c, g and
// v, so that paths match and indexes find the generated documents and hashes.
namespace redraft::generator {

[[nodiscard]] std::string json_document(Choices& choices);
[[nodiscard]] std::string json_path(Choices& choices);

// Returns all words after the name of an FT command. Their meaning depends too much on each other for the grammar.
[[nodiscard]] std::vector<std::string> search_arguments(std::string_view command, Choices& choices);

}  // namespace redraft::generator
