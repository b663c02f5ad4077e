// Each directory next to this file belongs to a feature level (server/commands/feature_level.h). It holds the samples
// that the level's release wrote, and a text description of each. A released format stays readable forever, and changes
// only with a new level.
#include "tests/released/formats.h"

#include <gtest/gtest.h>

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <sstream>

#include "base/hex.h"
#include "server/commands/feature_level.h"
#include "tests/base/source_path.h"

namespace redraft::replica {
namespace {

std::string path_of(const Format& format, int level) {
  return source_path("tests/released/") + std::to_string(level) + "/" + format.name;
}

std::string content(const std::string& path) {
  std::ifstream file(path, std::ios::binary);
  EXPECT_TRUE(file.good()) << path;
  std::ostringstream bytes;
  bytes << file.rdbuf();
  return bytes.str();
}

// Writes the sample files of a format that do not exist yet. A released sample is never rewritten.
void write_missing(const Format& format) {
  if (std::getenv("REDRAFT_REWRITE") == nullptr) return;
  for (int level = format.first_level; level <= commands::kNewestLevel; ++level) {
    const std::string path = path_of(format, level);
    std::filesystem::create_directories(std::filesystem::path(path).parent_path());
    if (level == commands::kNewestLevel && !std::filesystem::exists(path)) {
      std::ofstream(path, std::ios::binary) << format.write();
    }
    if (!std::filesystem::exists(path + ".txt")) {
      std::ofstream(path + ".txt", std::ios::binary) << format.read(content(path));
    }
  }
}

class ReleasedFormat : public testing::TestWithParam<Format> {};

TEST_P(ReleasedFormat, IsReadCompletely) {
  write_missing(GetParam());
  for (int level = GetParam().first_level; level <= commands::kNewestLevel; ++level) {
    const std::string path = path_of(GetParam(), level);
    EXPECT_EQ(GetParam().read(content(path)), content(path + ".txt")) << path;
  }
}

TEST_P(ReleasedFormat, ChangesOnlyWithANewLevel) {
  const std::string path = path_of(GetParam(), commands::kNewestLevel);
  EXPECT_TRUE(GetParam().write() == content(path))
      << path << " is written with other bytes now. If this level was released, add a new one in feature_level.h and "
      << "write the new form only for it; else remove the file. Then run this test with REDRAFT_REWRITE=1.";
}

INSTANTIATE_TEST_SUITE_P(All, ReleasedFormat, testing::ValuesIn(kFormats),
                         [](const auto& format) { return std::string(format.param.name); });

}  // namespace

std::string shown(std::string_view bytes) {
  std::string text;
  for (const char byte : bytes) {
    const auto value = static_cast<unsigned char>(byte);
    if (value >= ' ' && value < 127) {
      text.push_back(byte);
    } else {
      text += "\\x";
      append_hex(text, byte);
    }
  }
  return text;
}

}  // namespace redraft::replica
