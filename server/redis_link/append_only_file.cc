#include "server/redis_link/append_only_file.h"

#include <fmt/core.h>
#include <algorithm>
#include <chrono>
#include <cstdio>
#include <optional>
#include <utility>

#include "base/check.h"
#include "base/random.h"
#include "resp/number.h"
#include "resp/parser.h"
#include "resp/writer.h"
#include "server/commands/command.h"
#include "server/commands/letter_case.h"
#include "server/commands/rdb/values.h"
#include "server/redis_link/key_census.h"
#include "server/redis_link/restore_command.h"
#include "server/redis_link/search_commands.h"
#include "server/search/registry.h"

namespace redraft::redis_link {
namespace {

constexpr std::size_t kFreedPerCommand = 64;

std::uint64_t wall_ms() {
  const auto now = std::chrono::system_clock::now().time_since_epoch();
  return static_cast<std::uint64_t>(std::chrono::duration_cast<std::chrono::milliseconds>(now).count());
}

// Whether a line of `bytes`, other than the first, looks like the start of a command: "*<count>\r\n$".
bool has_later_command(std::string_view bytes) {
  constexpr std::string_view kStart = "\r\n*";
  for (std::size_t at = bytes.find(kStart); at != std::string_view::npos; at = bytes.find(kStart, at + 1)) {
    const std::size_t end = bytes.find_first_not_of("0123456789", at + kStart.size());
    if (end != std::string_view::npos && bytes.substr(end).starts_with("\r\n$")) return true;
  }
  return false;
}

// Checks that `tail`, the bytes from `offset` on that are not a complete command, is a torn write and not corruption.
Status check_torn_tail(std::string_view tail, std::size_t offset) {
  // Reject lines that end in a bare LF. The parser would wait for a CR and mistake the file for one truncated command.
  if (const std::size_t end = tail.find('\n'); end != std::string_view::npos && !tail.substr(0, end).ends_with('\r')) {
    return Error{
        ErrorCode::kInvalid,
        fmt::format("the line at byte {} ends with LF instead of CRLF: was the file converted as text?", offset)};
  }
  if ((tail.starts_with('*') || tail.starts_with('#')) && !has_later_command(tail)) return Done{};
  return Error{ErrorCode::kInvalid,
               fmt::format("the file is corrupt at byte {}. `redis-check-aof --fix` truncates it there, "
                           "which loses all later commands",
                           offset)};
}

}  // namespace

AppendOnlyFile::AppendOnlyFile(std::uint32_t databases_max)
    : store_({.databases = databases_max}), clock_ms_(wall_ms()) {
  // Disable expiry, so that keys expire only when the file says so. Later commands may depend on keys that have expired
  // by now.
  store_.set_setting(store::Store::kSource, "file 0");
}

Status AppendOnlyFile::load(RdbFile& dump) {
  if (dump.databases() > store_.database_count()) {
    return Error{ErrorCode::kInvalid,
                 fmt::format("the RDB preamble uses {} databases, and an AOF import supports only the first {}",
                             dump.databases(), store_.database_count())};
  }
  databases_ = std::max(databases_, dump.databases());
  for (;;) {
    const Result<RdbItem> item = dump.next();
    if (!item) return item.error();
    if (item->kind == RdbItem::Kind::kEnd) break;
    if (item->kind == RdbItem::Kind::kLeftOut) {
      pending_.push_back({*item, std::string(item->key), {}});
      continue;
    }
    db_ = static_cast<std::uint32_t>(item->db);
    run_request(restore_command(*item));
  }
  db_ = 0;
  return Done{};
}

Status AppendOnlyFile::replay(std::string_view commands, bool last) {
  const std::size_t size = commands.size();
  auto parser = resp::RequestParser::without_limits();
  for (;;) {
    const auto outcome = parser.parse(commands);
    const std::string_view request = commands.substr(0, parser.consumed());
    commands.remove_prefix(request.size());
    if (outcome == resp::RequestParser::Outcome::kRequest) {
      dispatch(parser.arguments(), request);
      continue;
    }
    const std::size_t offset = size - commands.size();
    if (outcome == resp::RequestParser::Outcome::kError) {
      return Error{ErrorCode::kInvalid, fmt::format("the file is corrupt near byte {}: {}", offset, parser.error())};
    }
    if (commands.empty() && !in_transaction_) return Done{};
    if (Status torn = commands.empty() ? Status(Done{}) : check_torn_tail(commands, offset); !torn) return torn;
    const char* const what = commands.empty() ? "transaction" : "command";
    if (!last) {
      return Error{ErrorCode::kInvalid,
                   fmt::format("a {} is truncated at byte {}, and this is not the last file of the AOF", what, offset)};
    }
    std::fprintf(stderr, "The last %s of the AOF is truncated at byte %zu: skipping it, as Redis does\n", what, offset);
    in_transaction_ = false;
    queued_.clear();
    return Done{};
  }
}

void AppendOnlyFile::dispatch(Words words, std::string_view request) {
  const auto is = [&](std::string_view name) { return commands::equals_ignoring_case(words[0], name); };
  if (words[0].starts_with("#")) return;  // a timestamp annotation
  if (is("multi")) {
    in_transaction_ = true;
  } else if (is("exec")) {
    in_transaction_ = false;
    for (const std::string_view queued : std::exchange(queued_, {})) run_request(queued);
  } else if (in_transaction_) {
    queued_.push_back(request);
  } else {
    run(words);
  }
}

void AppendOnlyFile::run_request(std::string_view request) {
  auto parser = resp::RequestParser::without_limits();
  ensure(parser.parse(request) == resp::RequestParser::Outcome::kRequest, "a request that is run later is whole");
  run(parser.arguments());
}

void AppendOnlyFile::run(Words words) {
  const std::optional<std::vector<std::string_view>> renamed = public_search_command(words);
  if (renamed) words = *renamed;
  const commands::Command* command = commands::find_command(words);
  if (command != nullptr && command->id == commands::CommandId::kSelect && words.size() == 2) {
    const std::uint64_t db = resp::parse_uint64(words[1]).value_or(store_.database_count());
    databases_ = std::max({databases_, db, db + 1});  // db + 1 may wrap
    db_ = static_cast<std::uint32_t>(std::min<std::uint64_t>(db, store_.database_count() - 1));
    return;
  }
  if (command == nullptr || command->is_container) {
    return leave_out(words, fmt::format("redraft does not support the command {}", words[0]));
  }
  if (!commands::arity_fits(*command, words.size())) {
    return leave_out(words, fmt::format("wrong number of arguments for {}", words[0]));
  }
  if (command->handler == nullptr) return;  // PUBLISH and the like
  std::string output;
  resp::Writer reply(output, resp::Writer::Protocol::kResp2);
  store_.begin_entry(++index_, clock_ms_);
  Random random(index_);
  commands::Context context{store_, *this, *this, reply, random};
  context.command = command;
  context.arguments = words;
  context.db = db_;
  context.clock_ms = clock_ms_;
  context.index = index_;
  context.applying = true;
  context.may_block = false;
  context.from_source = true;
  commands::execute(context);
  ensure(!context.blocked, "no command of an append-only file blocks");
  store_.free_some(kFreedPerCommand);
  if (output.starts_with("-")) leave_out(words, output.substr(1, output.find('\r') - 1));
}

void AppendOnlyFile::leave_out(Words words, const std::string& reason) {
  PendingItem pending;
  pending.item.kind = RdbItem::Kind::kLeftOut;
  pending.item.reason = reason;
  rdb::put_string(pending.key, words.size() > 1 ? words[1] : words[0]);
  pending_.push_back(std::move(pending));
}

void AppendOnlyFile::finish_replay() {
  ensure(queued_.empty() && !in_transaction_, "every transaction has run or was reported as cut off");
  for (std::uint32_t db = 0; db < store_.database_count(); ++db) {
    size_ += store_.counts(db).keys;
    // MOVE, COPY and SWAPDB fill databases that were never selected.
    if (store_.counts(db).keys > 0) databases_ = std::max<std::uint64_t>(databases_, db + 1);
  }
  for (const auto& [name, library] : store_.scripts().libraries()) {
    PendingItem pending;
    pending.item.kind = RdbItem::Kind::kFunctions;
    rdb::put_string(pending.value, library.code);
    pending_.push_back(std::move(pending));
  }
  for (const std::vector<std::string>& command : search::registry_commands(store_)) {
    const rdb::IndexRecord record = rdb::read_search_field(rdb::encode_command(command));
    PendingItem& pending = pending_.emplace_back();
    pending.item.kind = RdbItem::Kind::kIndex;
    pending.item.command = rdb::encode_command(record.command);
    rdb::put_string(pending.key, record.index);
  }
}

void AppendOnlyFile::count_keys(KeyCensus& census) {
  for (std::uint32_t db = 0; db < store_.database_count(); ++db) {
    if (store_.counts(db).keys == 0) continue;
    std::uint64_t cursor = 0;
    do {
      cursor = store_.scan(db, cursor, 1000, [&](const store::Key& key) { census.add_key(db, key.name()); });
    } while (cursor != 0);
  }
}

void AppendOnlyFile::queue_key(std::uint32_t db, const store::Key& key) {
  PendingItem& pending = pending_.emplace_back();
  pending.item.kind = RdbItem::Kind::kKey;
  pending.item.db = db;
  pending.item.deadline_ms = key.has_deadline() ? key.deadline_ms() : 0;
  rdb::put_string(pending.key, key.name());
  std::ignore = rdb::save_value(store_, key, pending.value, *this);
  pending.item.type = static_cast<std::uint8_t>(pending.value.front());
  pending.value.erase(0, 1);
}

Result<RdbItem> AppendOnlyFile::next() {
  if (std::exchange(front_returned_, false)) pending_.pop_front();
  while (pending_.empty() && scan_db_ < store_.database_count()) {
    if (store_.counts(scan_db_).keys != 0) {  // scanning an empty database would visit every slot
      cursor_ = store_.scan(scan_db_, cursor_, 1, [&](const store::Key& key) { queue_key(scan_db_, key); });
    }
    if (cursor_ == 0) ++scan_db_;
  }
  if (pending_.empty()) {
    ensure(position_ == size_, "each key of the replayed file is returned exactly once");
    return RdbItem{};
  }
  front_returned_ = true;
  PendingItem& pending = pending_.front();
  if (pending.item.kind == RdbItem::Kind::kKey) ++position_;
  pending.item.key = pending.key;
  pending.item.value = pending.value;
  return pending.item;
}

}  // namespace redraft::redis_link
