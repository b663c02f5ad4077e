#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "base/file_system.h"

// The cache files of HNSW graphs, in the folder `graphs` of the data directory `directory`. Nothing depends on them,
// and their contents have checksums (server/search/vector/graph_cache.h).
namespace redraft::replica {

inline constexpr std::string_view kGraphFolder = "graphs";

// Returns fewer than `size` bytes at the end of the file.
[[nodiscard]] Result<std::string> read_graph_file(FileSystem& files, const std::string& directory,
                                                  const std::string& name, std::uint64_t offset, std::size_t size);
// Writes the next piece of a temporary file. The last piece has a `name`, and the file then replaces that one. Fails
// if the disk is nearly full, because the Raft log needs the space more. A failure deletes the temporary file.
[[nodiscard]] Status write_graph_file(FileSystem& files, const std::string& directory, const std::string& name,
                                      std::uint64_t offset, std::string_view bytes);
// Deletes the files whose names do not occur in `names`.
[[nodiscard]] Status keep_graph_files(FileSystem& files, const std::string& directory, std::string_view names);

}  // namespace redraft::replica
