#include "server/commands/effects.h"

#include <array>

#include "resp/number.h"
#include "resp/reply_reader.h"
#include "server/commands/arguments.h"
#include "server/commands/rdb/values.h"
#include "server/search/definition.h"
#include "server/search/registry.h"
#include "server/store/breather.h"
#include "server/store/stream.h"

namespace redraft::commands {
namespace {

std::string_view pop_of(std::string_view name, std::string_view side) {
  if (name == "blpop") return "LPOP";
  if (name == "brpop") return "RPOP";
  if (name == "bzpopmin") return "ZPOPMIN";
  if (name == "bzpopmax") return "ZPOPMAX";
  switch (side.empty() ? ' ' : side.front() | 0x20) {
    case 'l':
      return "LPOP";
    case 'r':
      return "RPOP";
    default:
      return (side.size() > 1 ? side[1] | 0x20 : ' ') == 'i' ? "ZPOPMIN" : "ZPOPMAX";
  }
}

std::string payload_of(const store::Store& store, const store::Key& key, std::uint16_t version_max) {
  std::string payload;
  store::NoBreather nobody;
  rdb::seal_payload(payload, rdb::save_value(store, key, payload, nobody, version_max));
  return payload;
}

}  // namespace

void Effects::begin(store::Store& store) {
  if (!watching()) {
    guards_field_ttls_ = false;
    extras_ = 0;
  }
  store_ = &store;
  store.observe_effects(this);
  roll_back({});
}

void Effects::roll_back(const Mark& to) {
  touched_.clear();
  values_to_send_.clear();
  handler_effects_.clear();
  commands_.resize(to.bytes);
  commands_.shrink_to_fit();
  count_ = to.count;
  expiry_count_ = to.expiry_count;
  flushed_ = false;
  db_.reset();
}

void Effects::end() {
  if (store_ != nullptr) store_->observe_effects(nullptr);
  store_ = nullptr;
}

void Effects::ran(Context& context, std::size_t reply_begin) {
  if (!watching()) return;  // the command has stopped the replication stream by calling `end`
  // An endless script must not fill this node's memory with its effects. The replicas resynchronize instead.
  constexpr std::size_t kScriptEffectsMax = std::size_t{1} << 30;
  // The effects of some commands are read from their replies.
  const bool lacks_reply =
      context.reply.omits() && context.command->is(kWrite) && context.command->effect != Effect::kSame;
  if (lacks_reply || (context.from_script && commands_.size() > kScriptEffectsMax)) {
    roll_back({});
    return end();
  }
  const std::string_view reply = std::string_view(context.reply.out()).substr(reply_begin);
  // An XREADGROUP that blocks has already created its consumer.
  if (context.blocked && context.command->id == CommandId::kXreadgroup) put_read(context, {});
  const bool sent = !reply.starts_with('-') && !context.blocked && put_command(context, reply);
  if (!sent) {
    for (const Key& key : touched_) put_value(key);
  }
  for (const Key& key : std::exchange(values_to_send_, {})) put_value(key);
  touched_.clear();
  handler_effects_.clear();
  flushed_ = false;
}

void Effects::put_handler_effects() {
  for (const HandlerEffect& effect : handler_effects_) {
    const std::vector<std::string_view> older(effect.older.begin(), effect.older.end());
    if (effect.newer.empty()) {
      put(effect.db, older);
    } else {
      put_newer(effect.db, std::vector<std::string_view>(effect.newer.begin(), effect.newer.end()), older);
    }
  }
  handler_effects_.clear();
}

bool Effects::put_command(Context& context, std::string_view reply) {
  Effect effect = context.command->effect;
  if (effect == Effect::kHyperLogLog) {
    // GET exposes a HyperLogLog's encoding, which depends on hll-sparse-max-bytes. A replica is assumed to have Redis's
    // default for that setting.
    constexpr std::uint64_t kRedisDefault = 3000;
    const bool is_default = context.store.setting_number("hll-sparse-max-bytes", kRedisDefault) == kRedisDefault;
    effect = is_default ? Effect::kSame : Effect::kValues;
  }
  // PFDEBUG SIMD changes nothing, and Redis 7 does not know it.
  if (context.command->id == CommandId::kPfdebug && option_is(context, 1, "simd")) return true;
  if ((context.command->categories & kSearchCategory) != 0 && context.command->is(kWrite)) changes_index_ = true;
  if (effect == Effect::kDroppedIndex) put_same(context, "ft.dropindex", 2);
  if (effect == Effect::kValues || effect == Effect::kDroppedIndex) return false;
  if (effect == Effect::kFromHandler || (effect == Effect::kString && !handler_effects_.empty())) {
    return put_handler_effects(), true;
  }
  const bool changed = flushed_ || !touched_.empty();
  if (effect == Effect::kAlways || (effect == Effect::kSame && changed)) {
    put_same(context, context.command->name, context.argument_count());
    put_handler_effects();
    for (const auto& [db, name] : touched_) {
      if (const store::Key* const key = store_->find(db, name)) extras_ |= rdb::extras_of(key->type());
    }
    return true;
  }
  if (effect == Effect::kRead) return put_read(context, resp::read_reply(reply).reply), true;
  if (effect == Effect::kClaimed) return put_claimed(context, resp::read_reply(reply).reply), true;
  if (!changed) return true;
  switch (effect) {
    case Effect::kExpiry:
      for (const Key& key : touched_) put_expiry(key);
      return true;
    case Effect::kString:
      for (const Key& key : touched_) put_value(key, expiry_command_);
      return true;
    case Effect::kMoved:
      put_same(context, context.command->name.substr(1), context.argument_count() - 1);
      return true;
    case Effect::kTrimmed:
      put_length(context);
      return true;
    case Effect::kFields:
      put_fields(context);
      return true;
    case Effect::kDeletedFields:
      put_deleted_fields(context);
      return true;
    default:
      break;
  }
  const resp::Reply read = resp::read_reply(reply).reply;
  if (effect == Effect::kEntry) put_entry(context, read);
  if (effect == Effect::kPopped) put(context.db, {pop_of(context.command->name, {}), touched_.begin()->second});
  if (effect == Effect::kPoppedMany) put_popped_many(context, read);
  if (effect == Effect::kRandom) put_popped(context, read);
  return true;
}

// Sends the command's first `count` words, with `name` as the command name that Redis knows.
void Effects::put_same(const Context& context, std::string_view name, std::size_t count) {
  std::vector<std::string_view> words(context.arguments.begin(),
                                      context.arguments.begin() + static_cast<std::ptrdiff_t>(count));
  words[0] = name.substr(0, name.find('|'));
  put(context.db, words);
}

void Effects::put_popped(const Context& context, const resp::Reply& reply) {
  std::vector<std::string_view> words{"SREM", context.argument(1)};
  if (reply.elements.empty()) words.push_back(reply.text);
  for (const resp::Reply& member : reply.elements) words.push_back(member.text);
  put(context.db, words);
}

// The reply holds the key, followed by the elements that were popped from it.
void Effects::put_popped_many(const Context& context, const resp::Reply& reply) {
  const std::size_t count_at = context.command->name.front() == 'b' ? 2 : 1;
  const std::size_t keys = resp::parse_uint64(context.argument(count_at)).value_or(0);
  const std::string_view side = context.argument(count_at + keys + 1);
  put(context.db, {pop_of({}, side), reply.elements.at(0).text, std::to_string(reply.elements.at(1).elements.size())});
}

void Effects::put_value(const Key& name, std::string_view deletion) {
  const auto& [db, key] = name;
  const store::Key* const found = store_->find(db, key);
  if (found == nullptr) return put(db, {deletion, key});
  const std::uint64_t deadline_ms = found->deadline_ms();
  const std::string deadline = std::to_string(deadline_ms == 0 ? 0 : store_->to_wall_ms(deadline_ms));
  if (found->is_string()) {
    std::string scratch;
    const std::string_view text = found->string(scratch);
    return deadline_ms == 0 ? put(db, {"SET", key, text}) : put(db, {"SET", key, text, "PXAT", deadline});
  }
  extras_ |= rdb::extras_of(found->type());
  const std::string payload = payload_of(*store_, *found, rdb::kVersionWritten);
  const auto restore = [&](std::string_view bytes) {
    return std::array<std::string_view, 6>{"RESTORE", name.second, deadline, bytes, "REPLACE", "ABSTTL"};
  };
  if (found->type() == store::Type::kStream && static_cast<const store::Stream*>(found->object())->has_redis8_state()) {
    return put_newer(db, restore(payload_of(*store_, *found, rdb::kVersionMax)), restore(payload));
  }
  put(db, restore(payload));
  // Redis and Valkey have different payloads for hashes with TTLs, but the same commands.
  std::vector<FieldTtl> ttls;
  collect_field_ttls(*found, ttls);
  put_field_ttls(db, ttls);
}

void Effects::send_all_indexes() {
  for (std::vector<std::string>& words : search::registry_commands(*store_)) {
    const bool is_alias = words[0] == "FT.ALIASADD";
    const std::vector<std::string_view> given(words.begin(), words.end());
    // The replica has the documents already, so it must scan them.
    if (Result<search::Definition> index = search::parse_create(given);
        !is_alias && index && index->skip_initial_scan) {
      index->skip_initial_scan = false;
      words = search::create_arguments(*index);
    }
    words[0] = is_alias ? "FT.ALIASUPDATE" : "FT._CREATEIFNX";
    put(0, std::vector<std::string_view>(words.begin(), words.end()));
    flush();
  }
}

void Effects::put_expiry(const Key& name) {
  const auto& [db, key] = name;
  const store::Key* const found = store_->find(db, key);
  if (found == nullptr) return put(db, {expiry_command_, key});
  if (!found->has_deadline()) return put(db, {"PERSIST", key});
  put(db, {"PEXPIREAT", key, std::to_string(store_->to_wall_ms(found->deadline_ms()))});
}

void Effects::expired(std::uint32_t db, std::string_view key) {
  if (!watching()) return;
  put(db, {expiry_command_, key});
  ++expiry_count_;
}

void Effects::put(std::uint32_t db, Words words) {
  const auto append = [this](Words parts) {
    commands_.append("*").append(std::to_string(parts.size())).append("\r\n");
    for (const std::string_view part : parts) {
      commands_.append("$").append(std::to_string(part.size())).append("\r\n").append(part).append("\r\n");
    }
    ++count_;
  };
  if (db_ != db) {
    const std::string number = std::to_string(db);
    append(std::array<std::string_view, 2>{"SELECT", number});
    --count_;
    db_ = db;
  }
  append(words);
}

void Effects::put_changed_values() {
  if (!watching()) return;
  for (const Key& key : std::exchange(touched_, {})) {
    if (!store_->shards().borrowed_keys.contains(key.second)) put_value(key);
  }
}

// An operation without a command handler, such as an eviction, leaves only touched keys. Send their values here.
void Effects::flush() {
  if (!watching()) return;
  put_changed_values();
  flushed_ = false;
  // Keys expire independently of each other, so their deletions alone need no transaction. A replica without the
  // search module would discard a whole transaction that has an FT command.
  if (!std::exchange(changes_index_, false) && count_ > 1 && count_ > expiry_count_) {
    commands_.insert(0, "*1\r\n$5\r\nMULTI\r\n");
    commands_ += "*1\r\n$4\r\nEXEC\r\n";
  }
  if (count_ > 0) send_(commands_);
  commands_.clear();
  count_ = expiry_count_ = 0;
}

}  // namespace redraft::commands
