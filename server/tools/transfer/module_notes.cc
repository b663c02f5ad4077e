#include "server/tools/transfer/module_notes.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdint>
#include <filesystem>
#include <system_error>
#include <utility>

#include "server/commands/rdb/reader.h"
#include "server/commands/rdb/search_indexes.h"
#include "server/tools/output_file.h"

namespace redraft::tools {
namespace {

std::string quote_for_redis_cli(std::string_view word) {
  const auto is_plain = [](char c) { return c > ' ' && c <= '~' && c != '"' && c != '\'' && c != '\\'; };
  if (!word.empty() && std::ranges::all_of(word, is_plain)) return std::string(word);
  std::string quoted(1, '"');
  for (const char c : word) {
    quoted += is_plain(c) || c == ' ' ? std::string(1, c) : fmt::format("\\x{:02x}", static_cast<unsigned char>(c));
  }
  return quoted + '"';
}

}  // namespace

RdbPieces ModuleNotes::watch(RdbPieces file) {
  return [this, next = std::move(file), head = std::string(), is_read = false]() mutable {
    Result<std::string> piece = next();
    if (piece && !is_read) is_read = read_head(head.append(*piece));
    return piece;
  };
}

bool ModuleNotes::read_head(std::string_view bytes) {
  constexpr std::size_t kHeaderSize = 9;
  constexpr std::uint8_t kAuxOpcode = 0xfa;
  rdb::Reader from(bytes.substr(std::min(bytes.size(), kHeaderSize)));
  std::string lines;
  std::string scratch;
  while (from.byte() == kAuxOpcode) {
    const std::string name(from.string(scratch));
    const std::string_view value = from.string(scratch);
    if (from.ok() && name == rdb::kModuleField) modules_.emplace(value);
    if (name != rdb::kSearchField) continue;
    std::vector<std::string> words = rdb::read_search_field(value).command;
    for (std::string& word : words) word = quote_for_redis_cli(word);
    lines += fmt::format("{}\n", fmt::join(words, " "));
  }
  if (from.ok() && index_lines_.empty()) index_lines_ = std::move(lines);
  return from.ok();
}

Result<std::vector<std::string>> ModuleNotes::finish(const std::string& dump_path) const {
  std::vector<std::string> sentences;
  if (!modules_.empty()) {
    sentences.push_back(fmt::format("A server refuses this file unless it has these modules: {}. Redis 8 includes them",
                                    fmt::join(modules_, ", ")));
  }
  const std::string path = dump_path + ".indexes";
  if (index_lines_.empty()) {
    std::error_code error;
    if (dump_path != "-" && std::filesystem::exists(path, error)) {
      sentences.push_back(fmt::format("There are no search indexes, so {} does not belong to this file", path));
    }
    return sentences;
  }
  if (std::error_code error; dump_path == "-" || !std::filesystem::is_regular_file(dump_path, error)) {
    sentences.push_back(fmt::format("Redis does not load the search indexes from this file. Create them with:\n{}",
                                    index_lines_.substr(0, index_lines_.size() - 1)));
    return sentences;
  }
  OutputFile file(path);
  Status written = file.open();
  if (written) written = file.write(index_lines_);
  if (written) written = file.finish();
  if (!written) return written.error();
  sentences.push_back(
      fmt::format("Redis does not load the search indexes from this file. Create them with: redis-cli < {}", path));
  return sentences;
}

}  // namespace redraft::tools
