#include <algorithm>
#include <string>
#include <string_view>
#include <vector>

#include "base/check.h"
#include "resp/number.h"
#include "server/commands/arguments.h"
#include "server/commands/effects.h"

// Effects of commands on hash fields. Redis before 7.4 has no TTLs on hash fields, and keeps a field until it receives
// an HDEL, which is sent when the field expires here.

namespace redraft::commands {
namespace {

// Takes a key, a field and an expiry time for each field. A server that lacks the commands ignores them in a script,
// whereas it would discard a whole transaction that names them.
constexpr std::string_view kSetFieldTtlsScript =
    "for i=1,#ARGV,3 do local k,f,t=ARGV[i],ARGV[i+1],ARGV[i+2] if t=='0' then redis.pcall('HPERSIST',k,'FIELDS',1,f) "
    "else redis.pcall('HPEXPIREAT',k,t,'FIELDS',1,f) end end";
constexpr std::size_t kFieldsPerScript = 1000;

// Returns the fields of a command that has succeeded. Each field takes `words_each` arguments.
std::span<const std::string_view> fields_of(const Context& context, std::size_t words_each) {
  std::size_t at = 2;
  while (!option_is(context, at, "fields")) ++at;
  return context.arguments.subspan(at + 2, words_each * resp::parse_uint64(context.argument(at + 1)).value_or(0));
}

}  // namespace

void Effects::fields_expired(std::uint32_t db, std::string_view key, std::span<const std::string> fields) {
  if (!watching()) return;
  if (fields.empty()) return expired(db, key);
  ++expiry_count_;
  std::vector<std::string_view> words{"HDEL", key};
  words.insert(words.end(), fields.begin(), fields.end());
  put(db, words);
}

const store::Hash* Effects::hash_at(const Context& context) const {
  const store::Key* const key = store_->find(context.db, context.argument(1));
  return key == nullptr ? nullptr : static_cast<const store::Hash*>(key->object());
}

// HSET removes a field's TTL, so the TTLs follow the values.
void Effects::put_field_values(const Context& context, Words fields, std::size_t words_each) {
  const store::Hash* const hash = hash_at(context);
  const std::string_view key = context.argument(1);
  std::vector<FieldTtl> ttls;
  for (std::size_t i = 0; i < fields.size(); i += words_each) {
    store::NumberText scratch;
    const std::optional<std::string_view> value = hash == nullptr ? std::nullopt : hash->get(fields[i], scratch);
    if (!value) {
      put(context.db, {"HDEL", key, fields[i]});
      continue;
    }
    put(context.db, {"HSET", key, fields[i], *value});
    const std::uint64_t deadline_ms = hash->expires() ? hash->deadline_ms(fields[i]).value_or(0) : 0;
    if (deadline_ms != 0) ttls.push_back({key, std::string(fields[i]), deadline_ms});
  }
  put_field_ttls(context.db, ttls);
}

void Effects::put_fields(const Context& context) {
  if (context.command->id == CommandId::kHsetex) return put_field_values(context, fields_of(context, 2), 2);
  put_field_values(context, context.arguments.subspan(2, 1), 1);
}

void Effects::put_deleted_fields(const Context& context) {
  const store::Hash* const hash = hash_at(context);
  std::vector<std::string_view> words{"HDEL", context.argument(1)};
  std::vector<FieldTtl> ttls;
  for (const std::string_view field : fields_of(context, 1)) {
    if (hash == nullptr || !hash->contains(field)) {
      words.push_back(field);
    } else {
      ttls.push_back({context.argument(1), std::string(field), hash->deadline_ms(field).value_or(0)});
    }
  }
  if (words.size() > 2) put(context.db, words);
  put_field_ttls(context.db, ttls);
}

void Effects::collect_field_ttls(const store::Key& key, std::vector<FieldTtl>& to) {
  if (!key.fields_expire()) return;
  static_cast<const store::Hash*>(key.object())
      ->for_each_with_deadline([&](std::string_view field, std::string_view, std::uint64_t deadline_ms) {
        if (deadline_ms != 0) to.push_back({key.name(), std::string(field), deadline_ms});
      });
}

void Effects::put_field_ttls(std::uint32_t db, std::span<const FieldTtl> ttls) {
  if (!ttls.empty()) extras_ |= rdb::kFieldTtls;
  OwnedWords script;
  for (const FieldTtl& ttl : ttls) {
    const std::string time = std::to_string(ttl.deadline_ms == 0 ? 0 : store_->to_wall_ms(ttl.deadline_ms));
    if (guards_field_ttls_) {
      if (script.empty()) script = {"EVAL", std::string(kSetFieldTtlsScript), "0"};
      script.insert(script.end(), {std::string(ttl.key), ttl.field, time});
      if (script.size() < 3 * kFieldsPerScript && &ttl != &ttls.back()) continue;
      put(db, std::vector<std::string_view>(script.begin(), script.end()));
      script.clear();
    } else if (ttl.deadline_ms == 0) {
      put(db, {"HPERSIST", ttl.key, "FIELDS", "1", ttl.field});
    } else {
      put(db, {"HPEXPIREAT", ttl.key, time, "FIELDS", "1", ttl.field});
    }
  }
}

bool Effects::send_all_field_ttls(std::size_t size_max) {
  ensure(count_ == 0, "the effects of earlier commands have been sent");
  for (std::uint32_t db = 0; db < store_->database_count(); ++db) {
    std::vector<FieldTtl> ttls;
    store_->for_each_with_expiring_fields(db, [&](const store::Key& key) {
      // The size of a hash bounds the memory for its TTLs before they are collected.
      if (static_cast<const store::Hash*>(key.object())->expiring().size() > size_max / sizeof(FieldTtl)) {
        size_max = 0;
      } else {
        collect_field_ttls(key, ttls);
      }
      if (ttls.size() >= kFieldsPerScript) put_field_ttls(db, std::exchange(ttls, {}));
      return commands_.size() < size_max;
    });
    put_field_ttls(db, ttls);
  }
  const bool fits = commands_.size() < size_max;
  if (fits && count_ > 0) send_(commands_);
  roll_back({});
  return fits;
}

}  // namespace redraft::commands
