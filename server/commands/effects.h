#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <initializer_list>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/commands/context.h"
#include "server/commands/rdb/extras.h"
#include "server/store/store.h"

namespace redraft::resp {
struct Reply;
}

namespace redraft::commands {

// Translates applied commands into commands that have the same effect on a Redis replica
// (docs/internals/decisions/0016-effects.md). A command is forwarded unchanged if its effect depends only on its key.
// SPOP and similar commands are rewritten to what they did. For all other commands the new values of the keys are sent.
// All replicas read one stream, so what only newer servers know is sent in scripts that do no harm on older ones.
class Effects final : public store::Observer {
 public:
  // Receives complete commands in RESP. Commands that must be atomic arrive in one call, wrapped in MULTI and EXEC.
  using Send = std::function<void(std::string_view)>;
  explicit Effects(Send send) : send_(std::move(send)) {}

  // Starts observing `store`. The replica is assumed to have no database selected yet.
  void begin(store::Store& store);
  void end();
  // Forgets the store without accessing it, because it has been replaced or destroyed.
  void forget_store() { store_ = nullptr; }
  [[nodiscard]] bool watching() const { return store_ != nullptr; }

  // Chooses UNLINK instead of DEL for expired keys (lazyfree-lazy-expire).
  void unlink_expired(bool unlink) { expiry_command_ = unlink ? "UNLINK" : "DEL"; }

  // From now until the stream ends, a replica may read it that has no TTLs on hash fields.
  void guard_field_ttls() { guards_field_ttls_ = true; }
  // Returns the kinds of data that the stream has carried since it began.
  [[nodiscard]] rdb::Extras extras() const { return extras_; }
  // These send what the RDB file of a full resync lacks. Replicas that have it already do not change. The first sends
  // nothing and returns false if it would take more than `size_max` bytes.
  [[nodiscard]] bool send_all_field_ttls(std::size_t size_max);
  void send_all_indexes();

  // Lets a command handler record one part of its effect as a command that Redis 7 knows. Handlers use this if Redis 7
  // does not know their own command or may run it differently.
  void add_effect(std::uint32_t db, std::initializer_list<std::string_view> words) {
    handler_effects_.push_back({.db = db, .older = OwnedWords(words.begin(), words.end())});
  }
  // The same for a stream command that only Redis 8 knows. Other servers run `older` instead, unless it is empty.
  void add_newer_effect(std::uint32_t db, std::initializer_list<std::string_view> newer,
                        std::initializer_list<std::string_view> older = {}) {
    handler_effects_.push_back({db, OwnedWords(newer.begin(), newer.end()), OwnedWords(older.begin(), older.end())});
  }
  // Lets a command handler have a key's new value sent after its other effects, if no command can express the change.
  void send_value(std::uint32_t db, std::string_view key) {
    if (watching()) values_to_send_.emplace(db, key);
  }
  // Called after the handler of `context.command` has run. Its reply starts at offset `reply_begin` of `context.reply`.
  void ran(Context& context, std::size_t reply_begin);
  void expired(std::uint32_t db, std::string_view key);
  // Reports expired hash fields. `fields` is empty if the key was deleted with its last fields.
  void fields_expired(std::uint32_t db, std::string_view key, std::span<const std::string> fields);
  // Sends the new values of the keys that have changed without a call of `ran`. Borrowed keys are left out.
  void put_changed_values();
  // Sends the collected commands. Called when a logged command has finished, including the commands that it called and
  // the blocked clients that it served.
  void flush();
  // `roll_back` drops what was collected since `mark`, for a request that is undone. No `flush` may lie between them.
  struct Mark {
    std::size_t bytes = 0;
    std::size_t count = 0;
    std::size_t expiry_count = 0;
  };
  [[nodiscard]] Mark mark() const { return {commands_.size(), count_, expiry_count_}; }
  void roll_back(const Mark& to);

  // store::Observer
  void key_changed(std::uint32_t db, std::string_view name) override { touched_.emplace(db, name); }
  void database_changed(std::uint32_t) override { flushed_ = true; }
  void key_missed(std::uint32_t, std::string_view) override {}

 private:
  using Words = std::span<const std::string_view>;
  using Key = std::pair<std::uint32_t, std::string>;
  using OwnedWords = std::vector<std::string>;
  struct Group {
    std::uint32_t db;
    std::string_view key;
    std::string_view name;
  };
  struct HandlerEffect {
    std::uint32_t db;
    OwnedWords newer = {};
    OwnedWords older;
  };
  struct FieldTtl {
    std::string_view key;
    std::string field;
    std::uint64_t deadline_ms;  // 0 removes the TTL
  };
  void put(std::uint32_t db, Words words);
  void put(std::uint32_t db, std::initializer_list<std::string_view> words) {
    put(db, Words(words.begin(), words.end()));
  }
  void put_handler_effects();
  void put_value(const Key& key, std::string_view deletion = "DEL");
  void put_expiry(const Key& key);
  // Translates the running command for the replica. Returns false if the keys' new values must be sent instead.
  [[nodiscard]] bool put_command(Context& context, std::string_view reply);
  void put_same(const Context& context, std::string_view name, std::size_t count);
  void put_popped(const Context& context, const resp::Reply& reply);
  void put_popped_many(const Context& context, const resp::Reply& reply);

  // The following functions are defined in effects_fields.cc.
  void put_fields(const Context& context);
  void put_deleted_fields(const Context& context);
  void put_field_values(const Context& context, Words fields, std::size_t words_each);
  void put_field_ttls(std::uint32_t db, std::span<const FieldTtl> ttls);
  static void collect_field_ttls(const store::Key& key, std::vector<FieldTtl>& to);
  [[nodiscard]] const store::Hash* hash_at(const Context& context) const;

  // The following functions are defined in effects_streams.cc.
  void put_newer(std::uint32_t db, Words newer, Words older = {});
  void put_producer_state(const Context& context, std::string_view producer);
  void put_entry(Context& context, const resp::Reply& reply);
  void put_length(const Context& context);
  void put_read(const Context& context, const resp::Reply& reply);
  void put_claimed(const Context& context, const resp::Reply& reply);
  void put_deliveries(const Group& group, std::string_view consumer, std::span<const std::string_view> ids);

  Send send_;
  store::Store* store_ = nullptr;
  std::set<Key> touched_;
  std::set<Key> values_to_send_;
  std::vector<HandlerEffect> handler_effects_;
  bool flushed_ = false;
  bool changes_index_ = false;  // `commands_` has an FT command
  bool guards_field_ttls_ = false;
  rdb::Extras extras_ = 0;
  std::optional<std::uint32_t> db_;  // the database that the replica has selected
  std::string commands_;             // the output collected for the running command
  std::size_t count_ = 0;
  std::size_t expiry_count_ = 0;  // the part of count_ that deletes expired keys and fields
  std::string_view expiry_command_ = "DEL";
};

}  // namespace redraft::commands
