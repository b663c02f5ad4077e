#include "server/replica/state/shard_steps.h"

#include <array>

#include "server/replica/state/entry_payload.h"

namespace redraft::replica {

namespace {

void encode_names(const std::vector<std::string>& names, store::Encoder& to) {
  to.number(names.size());
  for (const std::string& name : names) to.bytes(name);
}

std::vector<std::string> decode_names(store::Decoder& from) {
  std::vector<std::string> names;
  for (std::size_t left = from.count(); left > 0; --left) names.emplace_back(from.bytes());
  return names;
}

bool is_list_of_watched_keys(std::string_view watched) {
  CommandReader reader(watched);
  std::vector<std::string_view> words;
  for (CommandHeader header; reader.next(header, words);) {
    if (words.size() != 1) return false;
  }
  return !reader.malformed();
}

bool is_list_of_known_commands(std::string_view queued) {
  CommandReader reader(queued);
  std::vector<std::string_view> words;
  for (CommandHeader header; reader.next(header, words);) {
    const commands::Command* const command = commands::find_command(header.id);
    if (command == nullptr || header.number != 0 || !commands::arity_fits(*command, words.size())) return false;
  }
  return !reader.malformed();
}

}  // namespace

bool has_wider_lock(const store::LockTable& locks, std::uint64_t until_index) {
  return std::ranges::any_of(locks.all(), [until_index](const auto& held) {
    return held.second.index <= until_index && std::ranges::count(held.second.keys, kWiderScopeKey) != 0;
  });
}

store::Lock ShardStep::lock() const {
  store::Lock wanted{
      .kind = slots.empty() ? store::Lock::Kind::kKeys : store::Lock::Kind::kExport, .keys = keys, .slots = slots};
  if (scope != LockScope::kKeys) wanted.keys.emplace_back(kWiderScopeKey);
  return wanted;
}

std::string_view ShardStep::name() const {
  static constexpr auto kNames = std::to_array<std::string_view>(
      {"lock", "import", "unlock", "abort", "hand-over", "fail-job", "done", "grant", "finished", "ask", "read",
       "values", "confirm", "confirmed", "query", "poll", "await"});
  return kNames[static_cast<std::size_t>(type)];
}

std::string ShardStep::encode() const {
  store::Encoder to;
  to.number(static_cast<std::uint64_t>(type));
  id.encode(to);
  to.number(static_cast<std::uint64_t>(outcome)).number(static_cast<std::uint64_t>(scope));
  to.flag(wait).flag(fetch).flag(needs_memory).flag(last).number(db);
  to.number(index).number(token).number(piece).number(job).number(max_bytes).signed_number(shift_ms);
  encode_names(keys, to);
  slots.encode(to);
  return to.bytes(watched).bytes(data).bytes(once_ids).bytes(probes).bytes(readiness).take();
}

std::optional<ShardStep> ShardStep::decode(std::string_view bytes) {
  store::Decoder from(bytes);
  ShardStep step{.type = from.enumerator(Type::kAwait),
                 .id = AttemptId::decode(from),
                 .outcome = from.enumerator(StepOutcome::kUnacceptable),
                 .scope = from.enumerator(LockScope::kWholeShard),
                 .wait = from.flag(),
                 .fetch = from.flag(),
                 .needs_memory = from.flag(),
                 .last = from.flag(),
                 .db = from.number32(),
                 .index = from.number(),
                 .token = from.number(),
                 .piece = from.number(),
                 .job = from.number(),
                 .max_bytes = from.number(),
                 .shift_ms = from.signed_number(),
                 .keys = decode_names(from),
                 .slots = store::SlotSet::decode(from),
                 .watched = std::string(from.bytes()),
                 .data = std::string(from.bytes()),
                 .once_ids = std::string(from.bytes()),
                 .probes = std::string(from.bytes()),
                 .readiness = std::string(from.bytes())};
  if (!from.done() || !is_list_of_watched_keys(step.watched) || !is_list_of_known_commands(step.probes)) {
    return std::nullopt;
  }
  return step;
}

std::string PartWork::encode() const {
  store::Encoder to;
  to.number(static_cast<std::uint64_t>(kind)).flag(resp3).number(db).bytes(commands).bytes(values);
  to.number(touched.size());
  for (const auto& [key_db, key] : touched) to.number(key_db).bytes(key);
  to.number(events.size());
  for (const Event& one : events) {
    to.number(static_cast<std::uint64_t>(one.event)).bytes(one.name).number(one.db).bytes(one.key);
  }
  to.number(epochs.size());
  for (const std::uint32_t epoch : epochs) to.number(epoch);
  if (drops_indexes) to.flag(true);
  return to.take();
}

std::optional<PartWork> PartWork::decode(std::string_view bytes) {
  store::Decoder from(bytes);
  PartWork work{.kind = from.enumerator(Kind::kSlots),
                .resp3 = from.flag(),
                .db = from.number32(),
                .commands = std::string(from.bytes()),
                .values = std::string(from.bytes())};
  for (std::size_t left = from.count(); left > 0; --left) {
    const std::uint32_t key_db = from.number32();
    work.touched.emplace_back(key_db, from.bytes());
  }
  for (std::size_t left = from.count(); left > 0; --left) {
    work.events.push_back({from.enumerator(commands::Event::kTypeChanged), std::string(from.bytes()), from.number32(),
                           std::string(from.bytes())});
  }
  for (std::size_t left = from.count(); left > 0; --left) work.epochs.push_back(from.number32());
  work.drops_indexes = from.more() && from.flag();
  if (!from.done() || !is_list_of_known_commands(work.commands)) return std::nullopt;
  return work;
}

std::string CommitPlan::encode() const {
  store::Encoder to;
  id.encode(to);
  to.number(static_cast<std::uint64_t>(form)).number(static_cast<std::uint64_t>(command)).flag(resp3);
  to.number(parts.size());
  for (const auto& [shard, part] : parts) {
    to.number(shard).number(part.lock_index).number(part.token).signed_number(part.shift_ms);
    encode_names(part.keys, to);
    to.bytes(part.data);
  }
  to.bytes(reply_layout);
  if (drops_indexes) to.flag(true);
  return to.take();
}

std::optional<CommitPlan> CommitPlan::decode(std::string_view bytes) {
  store::Decoder from(bytes);
  CommitPlan plan{.id = AttemptId::decode(from),
                  .form = from.enumerator(Form::kSplitMset),
                  .command = static_cast<commands::CommandId>(from.number(commands::kCommandIdsEnd)),
                  .resp3 = from.flag()};
  for (std::size_t left = from.count(); left > 0; --left) {
    const ShardId shard = from.number32();
    plan.parts[shard] = {from.number(), from.number(), from.signed_number(), decode_names(from),
                         std::string(from.bytes())};
  }
  plan.reply_layout = from.bytes();
  plan.drops_indexes = from.more() && from.flag();
  if (!from.done()) return std::nullopt;
  return plan;
}

}  // namespace redraft::replica
