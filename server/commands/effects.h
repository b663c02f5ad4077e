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
#include "server/store/store.h"

namespace redraft::resp {
struct Reply;
}

namespace redraft::commands {

// What applied commands do, as commands that do the same on a Redis that follows
// (docs/internals/decisions/0016-effects.md). A command goes as it came where that depends on nothing but its key; SPOP
// and the like go as what they did; of all others the keys' new values are sent.
class Effects final : public store::Observer {
 public:
  // Gets whole commands in RESP. What belongs together comes at once, in MULTI and EXEC.
  using Send = std::function<void(std::string_view)>;
  explicit Effects(Send send) : send_(std::move(send)) {}

  // From now on, and from a Redis that is in no database yet.
  void begin(store::Store& store);
  void end();
  // The store was another's since, or is gone.
  void lose_store() { store_ = nullptr; }
  [[nodiscard]] bool watching() const { return store_ != nullptr; }

  // For a handler of a command that Redis 7 does not know or may run differently: a part of what it does, as a command
  // that Redis 7 knows.
  void tell(std::uint32_t db, std::initializer_list<std::string_view> words) {
    told_.emplace_back(db, Told(words.begin(), words.end()));
  }
  // The handler of `context.command` has run, and its reply begins there in `context.reply`.
  void ran(Context& context, std::size_t reply_begin);
  void expired(std::uint32_t db, std::string_view key);
  // None are named when the key went with them.
  void fields_expired(std::uint32_t db, std::string_view key, std::span<const std::string> fields);
  // A command of the log is done, with all that it called and whom it served.
  void settle();

  // store::Observer
  void key_changed(std::uint32_t db, std::string_view name) override { touched_.emplace(db, name); }
  void database_changed(std::uint32_t) override { flushed_ = true; }
  void key_missed(std::uint32_t, std::string_view) override {}

 private:
  using Words = std::span<const std::string_view>;
  using Key = std::pair<std::uint32_t, std::string>;
  using Told = std::vector<std::string>;
  struct Group {
    std::uint32_t db;
    std::string_view key;
    std::string_view name;
  };
  void put(std::uint32_t db, Words words);
  void put(std::uint32_t db, std::initializer_list<std::string_view> words) {
    put(db, Words(words.begin(), words.end()));
  }
  void put_told();
  void put_value(const Key& key);
  void put_deadline(const Key& key);
  // False when the values say it.
  [[nodiscard]] bool put_command(Context& context, std::string_view reply);
  void put_same(const Context& context, std::string_view name, std::size_t count);
  void put_popped(const Context& context, const resp::Reply& reply);
  void put_popped_many(const Context& context, const resp::Reply& reply);

  // effects_fields.cc
  void put_fields(const Context& context);
  void put_lost_fields(const Context& context);
  void put_field(const Context& context, const store::Hash* hash, std::string_view field);
  [[nodiscard]] const store::Hash* hash_at(const Context& context) const;

  // effects_streams.cc
  void put_entry(Context& context, const resp::Reply& reply);
  void put_length(const Context& context);
  void put_read(const Context& context, const resp::Reply& reply);
  void put_claimed(const Context& context, const resp::Reply& reply);
  void put_deliveries(const Group& group, std::string_view consumer, std::span<const std::string_view> ids);

  Send send_;
  store::Store* store_ = nullptr;
  std::set<Key> touched_;
  std::vector<std::pair<std::uint32_t, Told>> told_;
  bool flushed_ = false;
  std::optional<std::uint32_t> db_;  // that the other is in
  std::string commands_;             // of the command that runs
  std::size_t count_ = 0;
};

}  // namespace redraft::commands
