#pragma once

#include <filesystem>
#include <set>
#include <string>
#include <vector>

#include "base/result.h"

namespace redraft::tools {

// Keeps a data directory usable by its service user when root runs a tool on it. Construct it before the tool writes.
class DirectoryOwner {
 public:
  explicit DirectoryOwner(const std::string& directory);

  // Gives each file that was created since the constructor ran to the user and group of its folder. Does nothing unless
  // the process runs as root.
  [[nodiscard]] Status chown_new_files() const;

 private:
  [[nodiscard]] std::vector<std::filesystem::path> list() const;

  std::filesystem::path directory_;
  std::set<std::filesystem::path> existing_;
};

}  // namespace redraft::tools
