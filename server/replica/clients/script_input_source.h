#pragma once

#include <cstdint>
#include <span>
#include <string_view>

#include "server/commands/script_host.h"
#include "server/replica/clients/client_services.h"
#include "server/replica/clients/command_names.h"
#include "server/replica/subscribers/pubsub.h"

namespace redraft::replica {

// This node's present values of what scripts learn from outside the keyspace. A script that runs as a read uses them
// directly. The leader logs their changes before each other script (store::ScriptInputs).
class ScriptInputSource final : private ClientComponent, public commands::ScriptHost::Node {
 public:
  ScriptInputSource(const ClientServices& services, const PubSub& pubsub)
      : ClientComponent(services),
        own_(pubsub.history()),
        renamed_(CommandNames::of(services.settings.values().renamed_commands).value().renamed()) {}

  void log_changes();
  // Call it when the log may lack the earlier changes. The next script then logs all values.
  void forget_logged() { logged_ = {}; }
  // The copy of the home shard's subscriber counts, which ShardServices maintains.
  [[nodiscard]] CountHistory& home() { return home_; }

  // commands::ScriptHost::Node
  [[nodiscard]] std::uint64_t script_memory() override { return group_.machine_memory().script_bytes(); }
  [[nodiscard]] const store::SubscriberCounts& subscribers() const override { return own_.counts(); }
  [[nodiscard]] const store::SubscriberCounts& home_subscribers() const override { return home_.counts(); }
  [[nodiscard]] const store::RenamedCommands& renamed_commands() const override { return renamed_; }

 private:
  struct Values {
    std::uint64_t read_time_us = 0;
    std::uint64_t own_version = 0;
    std::uint64_t home_version = 0;
    std::uint64_t memory_bytes = 0;
    std::uint64_t quorum_replicas = 0;
    bool renames_commands = false;

    friend bool operator==(const Values&, const Values&) = default;
  };
  void survey_members(Values& values);

  const CountHistory& own_;
  const store::RenamedCommands renamed_;
  CountHistory home_;
  Values logged_;
  std::uint64_t surveyed_us_ = 0;
};

// Returns true for a script call that may publish or ask for subscribers, judging by its code and arguments.
[[nodiscard]] bool script_may_count_subscribers(Group& group, const commands::Command& command,
                                                std::span<const std::string_view> arguments);

}  // namespace redraft::replica
