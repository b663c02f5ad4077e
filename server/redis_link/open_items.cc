#include "server/redis_link/open_items.h"

#include <fmt/core.h>
#include <filesystem>
#include <system_error>
#include <utility>
#include <vector>

#include "server/redis_link/append_only_file.h"
#include "server/redis_link/manifest.h"
#include "server/redis_link/mapped_file.h"

namespace redraft::redis_link {
namespace {

class RdbItems final : public Items {
 public:
  RdbItems(MappedFile file, const RdbFile& items) : file_(std::move(file)), items_(items) {}
  Result<RdbItem> next() override { return items_.next(); }
  std::uint64_t position() const override { return items_.position(); }
  std::uint64_t size() const override { return file_.bytes().size(); }
  std::uint64_t databases() const override { return items_.databases(); }
  std::uint64_t bytes() const override { return size(); }

 private:
  MappedFile file_;
  RdbFile items_;
};

bool starts_with_commands(std::string_view bytes) {
  return bytes.starts_with("*") || bytes.starts_with("#");
}

// Returns true if the bytes after an RDB file are only padding, or the 40 hex digits that end a diskless transfer
// (`redis-cli --rdb -`). Anything else may be data: a second RDB file, or commands whose first byte is corrupt.
bool is_padding(std::string_view bytes) {
  constexpr std::size_t kMarkSize = 40;
  constexpr std::string_view kBlanks(" \t\r\n\0", 5);
  if (bytes.find_first_not_of(kBlanks) == std::string_view::npos) return true;
  return bytes.size() <= kMarkSize && bytes.find_first_of("$\xff") == std::string_view::npos;
}

bool is_empty_file(const std::string& path) {
  std::error_code ignored;
  return std::filesystem::file_size(path, ignored) == 0;
}

Error with_path(const std::string& path, const Error& error) {
  return {error.code, fmt::format("{}: {}", path, error.message)};
}

}  // namespace

Result<std::unique_ptr<Items>> open_items(const std::string& path) {
  const bool has_manifest = is_manifest_or_directory(path);
  const Result<std::vector<std::string>> names = has_manifest ? files_in_manifest(path) : std::vector{path};
  if (!names) return names.error();
  auto aof = std::make_unique<AppendOnlyFile>();
  for (const std::string& name : *names) {
    const bool last = &name == &names->back();
    if (has_manifest && is_empty_file(name)) continue;
    Result<MappedFile> file = MappedFile::open(name);
    if (!file) return file.error();
    std::string_view commands = file->bytes();
    if (!starts_with_commands(commands)) {
      Result<RdbFile> dump = RdbFile::check(commands);
      if (!dump) return with_path(name, dump.error());
      commands = dump->behind();
      if (!starts_with_commands(commands) && !is_padding(commands)) {
        return with_path(name,
                         {ErrorCode::kInvalid,
                          fmt::format("the RDB data is followed by {} bytes that are not commands", commands.size())});
      }
      if (names->size() == 1 && !starts_with_commands(commands)) {
        return std::unique_ptr<Items>(std::make_unique<RdbItems>(std::move(*file), *dump));
      }
      if (Status loaded = aof->load(*dump); !loaded) return with_path(name, loaded.error());
      if (!starts_with_commands(commands)) continue;
    }
    if (Status replayed = aof->replay(commands, last); !replayed) return with_path(name, replayed.error());
  }
  aof->finish_replay();
  if (aof->databases() > AppendOnlyFile::kDatabasesMax) {
    return with_path(path,
                     {ErrorCode::kInvalid,
                      fmt::format("an AOF import supports only the first {} databases: import an RDB file instead",
                                  AppendOnlyFile::kDatabasesMax)});
  }
  return std::unique_ptr<Items>(std::move(aof));
}

}  // namespace redraft::redis_link
