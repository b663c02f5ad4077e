#include "server/redis_link/manifest.h"

#include <fmt/core.h>
#include <algorithm>
#include <cstdint>
#include <filesystem>
#include <optional>
#include <string_view>
#include <system_error>
#include <utility>

#include "resp/number.h"
#include "resp/parser.h"
#include "server/commands/letter_case.h"
#include "server/redis_link/mapped_file.h"

namespace redraft::redis_link {
namespace {

struct ManifestLine {
  std::string file;
  std::uint64_t sequence = 0;
  std::string type;  // "b": base, "i": incremental, "h": history
};

// Parses a line of an AOF manifest, which consists of key-value pairs quoted like an inline request. Unknown keys from
// newer Redis versions are ignored.
std::optional<ManifestLine> parse_manifest_line(std::string_view text) {
  const std::string request = std::string(text) + "\n";
  auto parser = resp::RequestParser::without_limits();
  if (parser.parse(request) != resp::RequestParser::Outcome::kRequest) return std::nullopt;
  const auto words = parser.arguments();
  ManifestLine line;
  for (std::size_t i = 0; i + 1 < words.size(); i += 2) {
    if (commands::equals_ignoring_case(words[i], "file")) line.file = words[i + 1];
    if (commands::equals_ignoring_case(words[i], "seq")) line.sequence = resp::parse_uint64(words[i + 1]).value_or(0);
    if (commands::equals_ignoring_case(words[i], "type")) line.type = words[i + 1];
  }
  const bool has_type = line.type == "b" || line.type == "i" || line.type == "h";
  if (words.size() % 2 != 0 || line.file.empty() || line.sequence == 0 || !has_type) return std::nullopt;
  return line;
}

// Redis writes a new manifest under the prefix "temp-" and then renames it, so a crash can leave both.
Result<std::string> find_manifest(const std::string& directory) {
  std::vector<std::string> current;
  std::vector<std::string> temporary;
  std::error_code error;
  for (const auto& entry : std::filesystem::directory_iterator(directory, error)) {
    if (entry.path().extension() != ".manifest") continue;
    (entry.path().filename().string().starts_with("temp-") ? temporary : current).push_back(entry.path());
  }
  if (error) return Error{ErrorCode::kIo, fmt::format("cannot read {}: {}", directory, error.message())};
  if (current.size() == 1) return current.front();
  if (current.empty() && temporary.empty()) {
    return Error{ErrorCode::kInvalid,
                 fmt::format("{} is a directory that contains no AOF manifest (*.manifest)", directory)};
  }
  return Error{ErrorCode::kInvalid,
               fmt::format("{} has several manifests, or only a temporary one: pass the path of the manifest to import",
                           directory)};
}

Result<std::vector<std::string>> read_manifest(const std::string& path) {
  const Result<MappedFile> manifest = MappedFile::open(path);
  if (!manifest) return manifest.error();
  std::vector<std::string> files;
  bool has_base = false;
  std::uint64_t last_sequence = 0;
  std::string_view rest = manifest->bytes();
  for (std::size_t number = 1; !rest.empty(); ++number) {
    const std::string_view text = rest.substr(0, rest.find('\n'));
    rest.remove_prefix(std::min(text.size() + 1, rest.size()));
    if (text.starts_with('#') || text.find_first_not_of(" \t\r") == std::string_view::npos) continue;
    const auto refuse = [&](const char* why) {
      return Error{ErrorCode::kInvalid, fmt::format("invalid AOF manifest {}, line {}: {}", path, number, why)};
    };
    const std::optional<ManifestLine> line = parse_manifest_line(text);
    if (!line) return refuse("expected `file NAME seq NUMBER type b|i|h`");
    const std::string file = std::filesystem::path(path).parent_path() / line->file;
    if (line->type == "b") {
      if (std::exchange(has_base, true)) return refuse("more than one base file");
      files.insert(files.begin(), file);
    } else if (line->type == "i") {
      if (line->sequence <= std::exchange(last_sequence, line->sequence)) return refuse("seq does not increase");
      files.push_back(file);
    }
  }
  if (files.empty()) return Error{ErrorCode::kInvalid, fmt::format("the AOF manifest {} lists no files", path)};
  return files;
}

}  // namespace

bool is_manifest_or_directory(const std::string& path) {
  std::error_code ignored;
  return path.ends_with(".manifest") || std::filesystem::is_directory(path, ignored);
}

Result<std::vector<std::string>> files_in_manifest(const std::string& path) {
  std::error_code ignored;
  if (!std::filesystem::is_directory(path, ignored)) return read_manifest(path);
  const Result<std::string> manifest = find_manifest(path);
  if (!manifest) return manifest.error();
  return read_manifest(*manifest);
}

}  // namespace redraft::redis_link
