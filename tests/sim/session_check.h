#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "server/replica/state/state_machine.h"
#include "tests/sim/history.h"
#include "tests/sim/ledger.h"
#include "tests/sim/observer.h"

namespace redraft::sim {

// Applies the committed log to a state machine of its own. It marks the deferred requests in the ledger, and checks
// after each command that no session of a proxy stores more than its budget and one reply.
class SessionCheck final : private replica::Replies {
 public:
  explicit SessionCheck(Ledger& ledger) : ledger_(ledger) {}

  [[nodiscard]] Verdict run(const std::vector<Observer::Committed>& entries);

 private:
  // replica::Replies
  resp::Writer& open(const replica::Applied& command) override;
  void close(const replica::Applied& command, const replica::Ran& ran) override;
  resp::Writer* waiting_client(const commands::Origin&) override { return nullptr; }
  void notify(commands::Event, std::string_view, std::string_view, std::uint32_t) override {}
  commands::ScriptHost* script_host() override { return &state_.scripts(); }
  void queued_ran(const commands::Context&, const commands::Command&, std::span<const std::string_view>,
                  std::string_view) override {}
  void run_on_node(const commands::Command&, std::span<const std::string_view>, resp::Writer& reply) override {
    reply.ok();
  }
  void denied(std::uint32_t, const commands::Command&, std::span<const std::string_view>, std::string_view) override {}
  void user_changed(std::string_view) override {}
  void users_replaced(const std::set<std::string>&) override {}
  void change_applied(const commands::Context&, std::string_view) override {}

  Ledger& ledger_;
  store::NoBreather breather_;
  replica::ApplyRecord record_;
  replica::StateMachine state_{*this, breather_};
  std::string reply_;
  resp::Writer writer_{reply_, resp::Writer::Protocol::kResp2};
  Verdict broken_;
};

}  // namespace redraft::sim
