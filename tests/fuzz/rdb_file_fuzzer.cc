// Fuzzes the RDB reader of --import and REPLICAOF with arbitrary bytes. Either the file is refused, or each of its
// items is loaded or left out. The seed files have the checksum 0, which turns verification off, so that mutated input
// reaches the code that decodes values.

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "base/check.h"
#include "server/redis_link/rdb_file.h"
#include "tests/fuzz/imported_items.h"

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  using namespace redraft;
  Result<redis_link::RdbFile> dump = redis_link::RdbFile::check({reinterpret_cast<const char*>(data), size});
  if (!dump) return 0;
  for (redis_link::RdbFile items = *dump;;) {
    const Result<redis_link::RdbItem> item = items.next();
    ensure(item.ok(), "a file that passed the check can be read to its end");
    if (item->kind == redis_link::RdbItem::Kind::kEnd) break;
    ensure(item->db < dump->databases(), "the check counts every database that the file uses");
  }
  const auto file = redis_link::make_small_importer();
  if (file->load(*dump)) redis_link::check_imported_items(*file);
  return 0;
}
