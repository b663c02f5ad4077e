#include "server/replica/shards/commit/fetched_values.h"

#include <algorithm>
#include <utility>

#include "server/commands/memory/transient_memory.h"
#include "server/commands/shards/key_transfer.h"
#include "server/commands/watch.h"
#include "server/replica/group/group.h"
#include "server/replica/state/entry_payload.h"

namespace redraft::replica {

namespace {

std::string answer_reads(Group& group, std::uint32_t db, const FetchRequest& request) {
  store::Store& store = *group.state().store();
  std::string replies;
  resp::Writer writer(replies, request.resp3 ? resp::Writer::Protocol::kResp3 : resp::Writer::Protocol::kResp2);
  Random random(group.next_seed());
  commands::Context context = group.state().context(writer, random);
  context.db = db;
  context.clock_ms = store.clock_ms();
  context.may_block = false;
  store.begin_read(context.clock_ms);
  run_read_share(context, request.commands, group);
  static_cast<void>(store.end_read());
  return replies;
}

// Appends the key with its value or a stand-in. Returns false if the value is far larger than `max_bytes`.
bool encode_fetched_key(commands::Context& context, const store::Key& key, const commands::Excerpt& excerpt,
                        std::uint64_t max_bytes, store::Encoder& to) {
  // A value that takes this many times the limit in memory is not encoded just to find that it is too large.
  constexpr std::uint64_t kMemoryPerEncodedByte = 8;
  if (!excerpt.covers(key)) {
    commands::encode_excerpt(context, key, excerpt, max_bytes, to);
    return true;
  }
  if (key.object() != nullptr && key.object()->memory() / kMemoryPerEncodedByte > max_bytes) return false;
  if (key.is_string() && key.string_size() > max_bytes) return false;
  commands::encode_key(context.store, context.db, key.name(), &key, to, context.breather);
  return true;
}

// Returns nothing if the values take more than the step's `max_bytes`.
std::optional<std::string> encode_values(Group& group, const ShardStep& step, const FetchRequest& request) {
  const bool is_read = step.type == ShardStep::Type::kRead;
  std::string unused;
  resp::Writer writer(unused, resp::Writer::Protocol::kResp2);
  Random random(0);
  commands::Context context = group.state().context(writer, random);
  const commands::Excerpt of_any_key{.whole_types = request.whole_types};
  store::Encoder values;
  store::Steps steps(context.breather);
  for (context.db = 0; context.db < context.store.database_count(); ++context.db) {
    if ((is_read && context.db != step.db) || context.store.counts(context.db).keys == 0) continue;
    for (const std::string& name : step.keys) {
      steps.step();
      const auto listed = request.excerpts.find(name);
      const bool is_listed = listed != request.excerpts.end();
      const store::Key* const key =
          is_listed || request.whole_types != 0 ? context.store.find(context.db, name) : nullptr;
      if (key == nullptr) continue;
      const commands::Excerpt& excerpt = is_listed ? listed->second : of_any_key;
      if (!encode_fetched_key(context, *key, excerpt, step.max_bytes, values) || values.size() > step.max_bytes) {
        return std::nullopt;
      }
    }
  }
  return values.take();
}

std::uint64_t memory_of_fetched_keys(const store::Store& store, const ShardStep& step) {
  std::uint64_t bytes = 0;
  for (std::uint32_t db = 0; db < store.database_count(); ++db) {
    if ((step.type == ShardStep::Type::kRead && db != step.db) || store.counts(db).keys == 0) continue;
    for (const std::string& name : step.keys) bytes += memory_of_key(store, db, name);
  }
  return bytes;
}

// Returns the size of the strings that an MGET would copy. Many clients may ask for large ones at once.
std::uint64_t bytes_of_mget(const store::Store& store, std::uint32_t db, const FetchRequest& request) {
  std::uint64_t bytes = 0;
  CommandReader reader(request.commands);
  std::vector<std::string_view> words;
  for (CommandHeader header; reader.next(header, words);) {
    if (commands::find_command(header.id)->name != "mget") continue;
    for (const std::string_view name : std::span(words).subspan(1)) {
      const store::Key* const key = store.peek(db, name);
      if (key != nullptr && key->is_string()) bytes += key->string_size();
    }
  }
  return bytes;
}

}  // namespace

bool FetchRequest::well_formed() const {
  CommandReader reader(commands);
  std::vector<std::string_view> words;
  for (CommandHeader header; reader.next(header, words);) {
    const commands::Command* const command = commands::find_command(header.id);
    if (command == nullptr || !command->is(commands::kReadonly) || command->split != commands::Split::kByKey ||
        !commands::arity_fits(*command, words.size())) {
      return false;
    }
  }
  return !reader.malformed();
}

void fetch_values(Group& group, const ShardStep& step, ShardStep& answer) {
  const auto refuse = [&](std::uint64_t bytes) {
    answer.outcome = StepOutcome::kTooLarge;
    answer.max_bytes = std::max(bytes, step.max_bytes + 1);
  };
  const store::Store& store = *group.state().store();
  const std::optional<FetchRequest> request =
      step.data.empty() ? FetchRequest{.whole_types = commands::kAllTypes} : store::decode<FetchRequest>(step.data);
  if (!request) return refuse(step.max_bytes * 2);
  if (step.type != ShardStep::Type::kRead || request->commands.empty()) {
    std::optional<std::string> values = encode_values(group, step, *request);
    if (!values) return refuse(memory_of_fetched_keys(store, step));
    answer.data = std::move(*values);
    return;
  }
  const std::uint64_t max_bytes = step.wait ? step.max_bytes : UINT64_MAX;
  if (const std::uint64_t bytes = bytes_of_mget(store, step.db, *request); bytes > max_bytes) return refuse(bytes);
  std::string replies = answer_reads(group, step.db, *request);
  if (replies.size() > max_bytes) return refuse(replies.size());
  answer.data = std::move(replies);
}

std::uint64_t memory_of_key(const store::Store& store, std::uint32_t db, std::string_view name) {
  const store::Key* const key = db < store.database_count() ? store.peek(db, name) : nullptr;
  if (key == nullptr) return 0;
  return key->memory() + (key->object() == nullptr ? 0 : key->object()->memory());
}

void run_guarded_read(commands::Context& context, Group& group) {
  constexpr std::uint64_t kCopiesOfReply = 4;  // on its way to the client
  const PoisonReads::Arguments arguments = context.arguments;
  const RunningRead read(group.poison().reads(), context.command->id, context.db, arguments);
  if (read.refused()) return context.reply.error(PoisonReads::kError);
  MachineMemory& machine = group.machine_memory();
  const std::uint64_t before = context.reply.size();
  const std::uint64_t bytes_max = std::max<std::uint64_t>(machine.free_with_quarters(1) / kCopiesOfReply, kPayloadMax);
  commands::run_within(context, excess(bytes_max, before), commands::execute);
  machine.note_growth(kCopiesOfReply * (context.reply.size() - before));
}

void run_read_share(commands::Context& context, std::string_view share, Group& group) {
  const resp::Writer::Deferred whole = context.reply.defer();
  std::size_t count = 0;
  CommandReader reader(share);
  std::vector<std::string_view> arguments;
  store::Steps steps(context.breather);
  for (CommandHeader header; reader.next(header, arguments); ++count) {
    steps.step();
    context.command = commands::find_command(header.id);
    context.arguments = arguments;
    const resp::Writer::Deferred start = context.reply.defer();
    try {
      run_guarded_read(context, group);
    } catch (const std::exception& error) {  // a read has changed nothing except this reply
      context.reply.rollback(start);
      context.reply.error(std::string("ERR ") + error.what());
    }
  }
  context.arguments = {};
  context.reply.end_array(whole, count);
}

std::string describe_for_watch(const store::Store& store, std::span<const std::string> keys, std::uint32_t db,
                               std::uint64_t clock_ms, std::uint64_t index) {
  std::string watched;
  for (const std::string_view key : keys) {
    const commands::WatchedKey seen = commands::watch_key(store, db, key, clock_ms, index);
    append_command(watched, {.number = index, .db = db, .details = {seen.absent ? 1U : 0U, seen.deadline_ms}},
                   std::span(&key, 1));
  }
  return watched;
}

bool any_expires_by(std::string_view watched, std::uint64_t clock_ms, std::int64_t shift_ms) {
  CommandReader reader(watched);
  std::vector<std::string_view> key;
  const std::int64_t limit_ms = static_cast<std::int64_t>(clock_ms) - shift_ms;
  for (CommandHeader header; reader.next(header, key);) {
    if (header.details[1] != 0 && std::cmp_less_equal(header.details[1], limit_ms)) return true;
  }
  return false;
}

}  // namespace redraft::replica
