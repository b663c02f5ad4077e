#include <string_view>
#include <vector>

#include "resp/number.h"
#include "server/commands/arguments.h"
#include "server/commands/effects.h"

// Redis before 7.4 has no TTLs on hash fields, so these TTLs are not sent to any replica. The replica keeps a field
// until it receives an HDEL, which is sent when the field expires here.

namespace redraft::commands {
namespace {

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

void Effects::put_field(const Context& context, const store::Hash* hash, std::string_view field) {
  store::NumberText scratch;
  const std::optional<std::string_view> value = hash == nullptr ? std::nullopt : hash->get(field, scratch);
  value ? put(context.db, {"HSET", context.argument(1), field, *value})
        : put(context.db, {"HDEL", context.argument(1), field});
}

void Effects::put_fields(const Context& context) {
  const store::Hash* const hash = hash_at(context);
  if (context.command->id != CommandId::kHsetex) return put_field(context, hash, context.argument(2));
  const Words pairs = fields_of(context, 2);
  for (std::size_t i = 0; i < pairs.size(); i += 2) put_field(context, hash, pairs[i]);
}

void Effects::put_deleted_fields(const Context& context) {
  const store::Hash* const hash = hash_at(context);
  std::vector<std::string_view> words{"HDEL", context.argument(1)};
  for (const std::string_view field : fields_of(context, 1)) {
    if (hash == nullptr || !hash->contains(field)) words.push_back(field);
  }
  if (words.size() > 2) put(context.db, words);
}

}  // namespace redraft::commands
