#pragma once

#include <array>
#include <string>
#include <string_view>

#include "server/commands/feature_level.h"

namespace redraft::replica {

// One of the formats that a node stores or sends. `write` returns a fixed sample as this version encodes it, and `read`
// describes in text what this version finds in a sample from any version.
struct Format {
  const char* name;
  std::string (*write)();
  std::string (*read)(const std::string& bytes);
  int first_level = commands::kFirstLevel;  // of the samples that this version must read
};

[[nodiscard]] std::string write_entry();
[[nodiscard]] std::string read_entry(const std::string& bytes);
[[nodiscard]] std::string write_log();
[[nodiscard]] std::string read_log(const std::string& bytes);
[[nodiscard]] std::string write_snapshot();
[[nodiscard]] std::string read_snapshot(const std::string& bytes);
[[nodiscard]] std::string write_frames();
[[nodiscard]] std::string read_frames(const std::string& bytes);

inline constexpr auto kFormats = std::to_array<Format>({
    {"entry", &write_entry, &read_entry},
    {"log", &write_log, &read_log},
    {"snapshot", &write_snapshot, &read_snapshot},
    {"frames", &write_frames, &read_frames, commands::kFloorLevel},  // frames are never stored
});

// Escapes non-printable bytes as \xHH.
[[nodiscard]] std::string shown(std::string_view bytes);

}  // namespace redraft::replica
