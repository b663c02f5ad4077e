// Fuzzes --import with arbitrary bytes as an append-only file, with or without an RDB preamble. Either the file is
// refused, or its commands run and a node accepts the resulting keys.

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "server/redis_link/rdb_file.h"
#include "tests/fuzz/imported_items.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace redraft;
  std::string_view commands(reinterpret_cast<const char*>(data), size);
  const auto file = redis_link::make_small_importer();
  if (Result<redis_link::RdbFile> preamble = redis_link::RdbFile::check(commands)) {
    if (!file->load(*preamble)) return 0;
    commands = preamble->behind();
  }
  if (file->replay(commands, true)) redis_link::check_imported_items(*file);
  return 0;
}
