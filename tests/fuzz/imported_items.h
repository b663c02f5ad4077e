#pragma once

#include <memory>
#include <string>

#include "base/check.h"
#include "server/commands/keyspace.h"
#include "server/redis_link/append_only_file.h"
#include "server/redis_link/restore_command.h"

namespace redraft::redis_link {

// Small limits keep each input cheap: by default one command may build a value of 512 MB, or run for seconds.
inline std::unique_ptr<AppendOnlyFile> make_small_importer() {
  auto file = std::make_unique<AppendOnlyFile>(4);
  file->set_setting("proto-max-bulk-len", "65536");
  file->set_setting(commands::kSourceStringMax, "65536");
  file->set_setting("script-memory-max", "1048576");
  file->set_setting("script-steps-max", "100000");
  return file;
}

// Reads all that `file` would send to a cluster, and checks that a second importer accepts each key and library. The
// second importer stands in for a node, because it runs the same RESTORE and FUNCTION LOAD code.
inline void check_imported_items(AppendOnlyFile& file) {
  file.finish_replay();
  std::string requests;
  for (;;) {
    const Result<RdbItem> item = file.next();
    ensure(item.ok(), "a file that was replayed can be read to its end");
    if (item->kind == RdbItem::Kind::kEnd) break;
    if (item->kind == RdbItem::Kind::kLeftOut) continue;
    ensure(item->db < file.databases(), "the importer counts every database that has keys");
    requests += restore_command(*item);
  }
  if (requests.empty()) return;

  AppendOnlyFile node(1);
  ensure(node.replay(requests, false).ok(), "the importer writes well-formed requests");
  node.finish_replay();
  const Result<RdbItem> first = node.next();  // refused commands come first
  ensure(first.ok(), "a file that was replayed can be read");
  ensure(first->kind != RdbItem::Kind::kLeftOut, "a node accepts what the importer sends, but: " + first->reason);
}

}  // namespace redraft::redis_link
