#include "server/replica/clients/search/search_cursors.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "resp/number.h"
#include "server/commands/letter_case.h"
#include "server/search/options.h"
#include "server/search/registry.h"

namespace redraft::replica {
namespace {

constexpr std::uint64_t kCursorCheck_us = 100'000;
// Ids stay below 2^31, because clients parse them as 32-bit integers.
constexpr std::uint64_t kCursorIdEnd = std::uint64_t{1} << 31;

}  // namespace

void SearchCursors::open(std::uint32_t user, commands::PreparedSearch search, std::unique_ptr<search::Merge> merge,
                         resp::Writer& reply) {
  const search::Request::CursorOptions options = search.request->cursor();
  if (merge->rows_left() >= options.rows && !has_room_for(*merge)) {
    return reply.error("ERR Too many cursors are open on this node, or their rows take too much memory");
  }
  const store::Store& store = *group_.state().store();
  const auto idle_max_ms = static_cast<std::uint64_t>(search::option_value(store, search::kCursorMaxIdle));
  const std::uint64_t idle_ms =
      options.idle_ms == 0 ? idle_max_ms : std::min<std::uint64_t>(options.idle_ms, idle_max_ms);
  // The id is random, so that it does not name a cursor on another node or from before a restart.
  std::uint64_t id = 0;
  while (id == 0 || cursors_.contains(id)) {
    id = group_.next_seed() % kCursorIdEnd;
    if (store.shards().active()) id = id - id % kShardModulus + store.shards().self % kShardModulus;
  }
  write_page(
      cursors_.emplace(id, Cursor{user, std::move(search), std::move(merge), options.rows, idle_ms * 1000}).first,
      reply);
}

bool SearchCursors::has_room_for(const search::Merge& merge) {
  const commands::MemoryLimit& limit = group_.memory_limit();
  const std::uint64_t bytes_max = limit.bytes == 0 ? kBytesMax : std::min(kBytesMax, limit.transient_max());
  return cursors_.size() < kCursorsMax && memory() + merge.memory() <= bytes_max;
}

void SearchCursors::run(std::uint32_t user, commands::CommandId id, Arguments arguments, resp::Writer& reply) {
  const std::optional<std::string> index = search::resolve_index(*group_.state().store(), arguments[2]);
  if (!index) return reply.error(search::kUnknownIndexError);
  const std::optional<std::uint64_t> number = resp::parse_uint64(arguments[3]);
  if (!number) return reply.error("Bad cursor ID");
  std::optional<std::int64_t> rows;
  if (arguments.size() > 4) {
    if (arguments.size() != 6 || !commands::equals_ignoring_case(arguments[4], "count")) {
      return reply.error("ERR syntax error");
    }
    rows = resp::parse_int64(arguments[5]);
    if (!rows || *rows < 0) return reply.error("Bad value for COUNT");
  }
  indexes_.catch_up();
  const auto at = cursors_.find(*number);
  const bool reads = id == commands::CommandId::kFtCursorRead;
  if (at == cursors_.end() || at->second.user != user || at->second.search.index != *index || has_ended(at->second)) {
    return reply.error(reads ? "Cursor not found" : "Cursor does not exist");
  }
  if (!reads) {
    cursors_.erase(at);
    return reply.ok();
  }
  if (rows.value_or(0) != 0) at->second.page_rows = static_cast<std::size_t>(*rows);
  write_page(at, reply);
}

void SearchCursors::write_page(Cursors::iterator at, resp::Writer& reply) {
  Cursor& cursor = at->second;
  cursor.used_us = now_.monotonic_us;
  // As in Redis, only a page that is not full is the last, so it may be empty.
  const bool is_last = cursor.merge->rows_left() < cursor.page_rows;
  reply.array(2);
  cursor.merge->write(reply, cursor.page_rows);
  reply.integer(is_last ? 0 : static_cast<std::int64_t>(at->first));
  if (is_last) cursors_.erase(at);
}

bool SearchCursors::has_ended(const Cursor& cursor) const {
  const Result<search::Indexes::View> view = indexes_.find(cursor.search.index);
  return !view || view->definition_id != cursor.search.definition_id ||
         now_.monotonic_us > cursor.used_us + cursor.idle_us;
}

void SearchCursors::expire() {
  if (cursors_.empty() || now_.monotonic_us < next_check_us_) return;
  next_check_us_ = now_.monotonic_us + kCursorCheck_us;
  std::erase_if(cursors_, [this](const auto& cursor) { return has_ended(cursor.second); });
}

std::uint64_t SearchCursors::memory() const {
  std::uint64_t bytes = 0;
  for (const auto& [id, cursor] : cursors_) bytes += cursor.merge->memory();
  return bytes;
}

}  // namespace redraft::replica
