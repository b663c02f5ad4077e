#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "resp/reply_reader.h"
#include "server/commands/context.h"
#include "server/commands/effects.h"
#include "server/commands/memory/memory_budget.h"
#include "server/commands/rdb/values.h"
#include "server/store/store.h"

namespace redraft::commands {

using TestWords = std::vector<std::string>;

// A store that applies one command per entry, and records the keyspace events.
class TestNode final : public Surroundings, public store::Breather {
 public:
  TestNode() { store->set_breather(*this); }

  // Returns the reply's bytes.
  std::string run(const TestWords& words) {
    constexpr std::uint64_t kClockMs = 1'700'000'000'000;
    store->begin_entry(++index_, kClockMs);
    const std::vector<std::string_view> arguments(words.begin(), words.end());
    std::string out;
    resp::Writer writer(out, protocol);
    Random random(index_);
    Context context{*store, *this, *this, writer, random};
    context.command = find_command(arguments);
    context.arguments = arguments;
    context.clock_ms = kClockMs;
    context.index = index_;
    context.level = level;
    context.applying = true;
    context.budget = &budget;
    execute(context);
    if (replication != nullptr) replication->flush();
    return out;
  }
  resp::Reply ask(const TestWords& words) { return resp::read_reply(run(words)).reply; }
  // Runs RESTORE with a value's type and bytes.
  std::string restore(const std::string& key, std::string value) {
    rdb::seal_payload(value, rdb::kVersionWritten);
    return run({"RESTORE", key, "0", value, "REPLACE"});
  }
  // Returns the type and bytes of a value from DUMP.
  std::string dump(const std::string& key) { return std::string(*rdb::open_payload(ask({"DUMP", key}).text)); }
  // Deletes all keys, and returns the memory that the store still counts.
  std::uint64_t free_all() {
    store->flush_all();
    while (store->garbage() > 0) store->free_some(100);
    return store->used_memory();
  }

  resp::Writer* waiting_client(const Origin& /*origin*/) override { return nullptr; }
  void notify(Event event, std::string_view name, std::string_view key, std::uint32_t /*db*/) override {
    events.append(event == Event::kModule ? "module:" : "").append(name).append(" ").append(key).append(";");
  }
  Effects* effects() override { return replication; }
  void breathe() override { ++breaths; }

  std::unique_ptr<store::Store> store = std::make_unique<store::Store>(store::Options{.databases = 1, .hash_seed = 1});
  MemoryBudget budget;
  Effects* replication = nullptr;
  resp::Writer::Protocol protocol = resp::Writer::Protocol::kResp2;
  std::uint8_t level = kNewestLevel;
  std::string events;
  std::uint64_t breaths = 0;

 private:
  std::uint64_t index_ = 0;
};

// Changes, inserts or removes a few bytes.
inline std::string mutated(std::string bytes, Random& random) {
  do {
    const std::size_t at = random.below(bytes.size());
    const std::uint64_t how = random.below(8);
    if (how == 0 && bytes.size() > 1) {
      bytes.erase(at, 1);
    } else if (how == 1) {
      bytes.insert(at, 1, static_cast<char>(random.next()));
    } else {
      bytes[at] = static_cast<char>(how < 5 ? bytes[at] ^ 1 << random.below(8) : static_cast<int>(random.below(256)));
    }
  } while (random.below(3) == 0);
  return bytes;
}

}  // namespace redraft::commands
