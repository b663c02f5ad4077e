#include "server/redis_link/open_items.h"

#include <fmt/core.h>
#include <algorithm>
#include <filesystem>
#include <set>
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

class ConcatenatedItems final : public Items {
 public:
  void add(std::unique_ptr<Items> input) {
    databases_ = std::max(databases_, input->databases());
    bytes_ += input->bytes();
    inputs_.push_back(std::move(input));
  }
  Result<RdbItem> next() override {
    for (;;) {
      Result<RdbItem> item = inputs_[current_]->next();
      if (!item) return item;
      if (item->kind == RdbItem::Kind::kEnd && current_ + 1 < inputs_.size()) {
        inputs_[current_++].reset();
      } else if (!is_repeated(*item)) {
        return item;
      }
    }
  }
  // The inputs count their progress in different units, so each gets an equal share.
  std::uint64_t position() const override {
    const Items& input = *inputs_[current_];
    return current_ * kShare + input.position() * kShare / std::max<std::uint64_t>(input.size(), 1);
  }
  std::uint64_t size() const override { return inputs_.size() * kShare; }
  std::uint64_t databases() const override { return databases_; }
  std::uint64_t bytes() const override { return bytes_; }

 private:
  static constexpr std::uint64_t kShare = 1000;

  // Each file of a cluster has all function libraries and indexes.
  bool is_repeated(const RdbItem& item) {
    if (item.kind == RdbItem::Kind::kIndex) return !index_commands_.insert(item.command).second;
    return item.kind == RdbItem::Kind::kFunctions && !libraries_.insert(RdbItem::text(item.value)).second;
  }

  std::vector<std::unique_ptr<Items>> inputs_;
  std::size_t current_ = 0;
  std::set<std::string> libraries_;
  std::set<std::string> index_commands_;
  std::uint64_t databases_ = 0;
  std::uint64_t bytes_ = 0;
};

// Returns the RDB files in a directory that `redis-cli --cluster backup` has written, or else just `path`.
Result<std::vector<std::string>> expand_cluster_backup(const std::string& path) {
  std::error_code error;
  if (!std::filesystem::exists(path + "/nodes.json", error)) return std::vector{path};
  std::vector<std::string> dumps;
  for (const auto& entry : std::filesystem::directory_iterator(path, error)) {
    if (entry.path().extension() == ".rdb" || entry.path().native().ends_with(".rdb.gz")) dumps.push_back(entry.path());
  }
  if (error) return Error{ErrorCode::kIo, fmt::format("cannot read {}: {}", path, error.message())};
  if (dumps.empty()) return Error{ErrorCode::kInvalid, fmt::format("{} has a nodes.json, but no RDB files", path)};
  std::ranges::sort(dumps);
  return dumps;
}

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

Result<std::unique_ptr<Items>> open_items(const std::string& path, KeyCensus* census) {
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
      Result<RdbFile> dump = RdbFile::check(commands, census);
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
  if (census != nullptr) {
    // The commands may have deleted the keys of an RDB preamble.
    census->slots.clear();
    census->digest = 0;
    aof->count_keys(*census);
  }
  return std::unique_ptr<Items>(std::move(aof));
}

Result<ImportInput> open_all_items(std::span<const std::string> paths) {
  std::vector<KeyCensus> censuses;
  std::vector<std::unique_ptr<Items>> inputs;
  std::set<std::string> node_lists;
  for (const std::string& path : paths) {
    const Result<std::vector<std::string>> names = expand_cluster_backup(path);
    if (!names) return names.error();
    for (const std::string& name : *names) {
      censuses.emplace_back().path = name;
      Result<std::unique_ptr<Items>> input = open_items(name, &censuses.back());
      if (!input) return input.error();
      inputs.push_back(std::move(*input));
      std::error_code ignored;
      const std::filesystem::path list = std::filesystem::path(name).replace_filename("nodes.json");
      if ((name != path || is_named_by_redis_cli(name)) && std::filesystem::exists(list, ignored))
        node_lists.insert(list);
    }
  }
  if (inputs.empty()) return Error{ErrorCode::kInvalid, "no file was given"};
  SlotCoverage coverage = SlotCoverage::of(censuses, node_lists);
  if (inputs.size() == 1) return ImportInput{std::move(inputs.front()), std::move(coverage)};
  auto all = std::make_unique<ConcatenatedItems>();
  for (std::size_t i = 0; i < inputs.size(); ++i) {
    if (!coverage.repeated.contains(i)) all->add(std::move(inputs[i]));
  }
  return ImportInput{std::move(all), std::move(coverage)};
}

}  // namespace redraft::redis_link
