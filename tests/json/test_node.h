#pragma once

#include <memory>
#include <string>
#include <vector>

#include "base/check.h"
#include "server/commands/context.h"
#include "server/commands/memory/memory_budget.h"
#include "server/store/store.h"

namespace redraft::json {

// Applies commands to a store of its own.
class TestNode final : public commands::Surroundings, public store::Breather {
 public:
  TestNode() = default;
  explicit TestNode(std::unique_ptr<store::Store> restored) : store(std::move(restored)) {}

  // Returns the reply in RESP2.
  std::string run(const std::vector<std::string>& words) {
    const std::vector<std::string_view> arguments(words.begin(), words.end());
    std::string out;
    resp::Writer reply(out, resp::Writer::Protocol::kResp2);
    Random random(1);
    commands::Context context{*store, *this, *this, reply, random};
    context.command = commands::find_command(arguments);
    ensure(context.command != nullptr && commands::arity_fits(*context.command, words.size()),
           "a test's command exists");
    context.arguments = arguments;
    context.applying = applying;
    context.budget = budget;
    context.level = level;
    store->begin_entry(store->index() + 1, 1000);
    commands::execute(context);
    return out;
  }

  resp::Writer* waiting_client(const commands::Origin& /*origin*/) override { return nullptr; }
  void notify(commands::Event /*event*/, std::string_view /*name*/, std::string_view /*key*/,
              std::uint32_t /*db*/) override {}
  void breathe() override { ++yields; }

  std::unique_ptr<store::Store> store = std::make_unique<store::Store>(store::Options{.databases = 1, .hash_seed = 1});
  commands::MemoryBudget* budget = nullptr;
  bool applying = true;
  std::uint8_t level = commands::kNewestLevel;
  std::uint64_t yields = 0;
};

inline std::string bulk(const std::string& text) {
  return std::string("$").append(std::to_string(text.size())).append("\r\n").append(text).append("\r\n");
}

inline std::string integer(std::size_t value) {
  return std::string(":").append(std::to_string(value)).append("\r\n");
}

}  // namespace redraft::json
