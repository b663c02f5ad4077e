#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <span>
#include <string_view>

#include "resp/writer.h"
#include "server/commands/search/prepared_search.h"
#include "server/replica/group/group.h"

namespace redraft::replica {

// The cursors of FT.AGGREGATE on this node. A cursor holds the rows that its client has not read yet, as they were when
// the search ran. Any connection of the same user can read it.
class SearchCursors {
 public:
  using Arguments = std::span<const std::string_view>;

  static constexpr std::size_t kCursorsMax = 1024;
  static constexpr std::uint64_t kBytesMax = std::uint64_t{1} << 30;  // less with a small maxmemory
  // A cursor's id modulo this number is that of its shard, by which the proxy routes FT.CURSOR.
  static constexpr std::uint64_t kShardModulus = 65536;

  // All arguments must outlive this object.
  SearchCursors(Group& group, search::Indexes& indexes, const Time& now)
      : group_(group), indexes_(indexes), now_(now) {}

  // Replies with the first page, and keeps a cursor if rows are left.
  void open(std::uint32_t user, commands::PreparedSearch search, std::unique_ptr<search::Merge> merge,
            resp::Writer& reply);
  // Answers FT.CURSOR READ or FT.CURSOR DEL.
  void run(std::uint32_t user, commands::CommandId id, Arguments arguments, resp::Writer& reply);
  // Deletes the cursors that were idle for too long, or whose index was dropped or altered.
  void expire();

  [[nodiscard]] std::size_t count() const { return cursors_.size(); }
  [[nodiscard]] std::uint64_t memory() const;

 private:
  struct Cursor {
    std::uint32_t user = 0;
    commands::PreparedSearch search;
    std::unique_ptr<search::Merge> merge;
    std::size_t page_rows = 0;
    std::uint64_t idle_us = 0;
    std::uint64_t used_us = 0;
  };
  using Cursors = std::map<std::uint64_t, Cursor>;

  [[nodiscard]] bool has_ended(const Cursor& cursor) const;
  [[nodiscard]] bool has_room_for(const search::Merge& merge);
  void write_page(Cursors::iterator at, resp::Writer& reply);

  Group& group_;
  search::Indexes& indexes_;
  const Time& now_;
  Cursors cursors_;
  std::uint64_t next_check_us_ = 0;
};

}  // namespace redraft::replica
