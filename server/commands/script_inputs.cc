#include "server/commands/script_inputs.h"

#include <algorithm>
#include <array>
#include <set>
#include <string>
#include <utility>

#include "base/check.h"
#include "server/commands/glob.h"
#include "server/commands/script_run.h"
#include "server/store/store.h"

namespace redraft::commands {
namespace {

bool change_counts(store::SubscriberCounts& counts, std::string_view changes, store::Breather& breather) {
  const auto set = [&counts](std::string key, std::uint64_t count) {
    if (count == 0) {
      counts.erase(key);
    } else {
      counts[std::move(key)] = count;
    }
  };
  return store::read_count_changes(changes, breather, [&counts] { counts.clear(); }, set);
}

// A proxy repeats at every shard those subscriptions that may match keyspace events.
bool is_repeated_by_proxies(std::string_view key) {
  return key.substr(1).starts_with("__") || (key[0] == store::kPatternPrefix && key.find_first_of("*?[\\") == 1);
}

// The subscribers that a script's client can see. A proxied client also sees those of the home shard.
class VisibleSubscribers {
 public:
  explicit VisibleSubscribers(Context& context) : steps_(context.breather) {
    const store::ScriptInputs& logged = context.store.script_inputs();
    tables_ = {&logged.subscribers, &logged.home_subscribers};
    const ScriptHost::Node* const node = context.applying ? nullptr : script_host(context).node();
    if (node != nullptr) tables_ = {&node->subscribers(), &node->home_subscribers()};
    if (!context.sees_all_shards) tables_[1] = &none_;
  }

  [[nodiscard]] std::uint64_t count(char prefix, std::string_view name) const {
    const std::string key = prefix + std::string(name);
    const auto count_in = [&key](const store::SubscriberCounts* table) {
      const auto found = table->find(key);
      return found == table->end() ? 0 : found->second;
    };
    const std::uint64_t own = count_in(tables_[0]);
    const std::uint64_t home = count_in(tables_[1]);
    return is_repeated_by_proxies(key) ? std::max(own, home) : own + home;
  }
  [[nodiscard]] std::uint64_t receivers(std::string_view channel, bool sharded) {
    if (sharded) return count(store::kShardChannelPrefix, channel);
    std::uint64_t sum = count(store::kChannelPrefix, channel);
    const auto matches = [&](std::string_view pattern) { return glob_matches(pattern, channel, steps_); };
    for (const std::string_view pattern : select(store::kPatternPrefix, matches)) {
      sum += count(store::kPatternPrefix, pattern);
    }
    return sum;
  }
  // `filter` is empty or has one pattern.
  [[nodiscard]] std::set<std::string_view> names(char prefix, std::span<const std::string_view> filter) {
    return select(prefix,
                  [&](std::string_view name) { return filter.empty() || glob_matches(filter[0], name, steps_); });
  }
  [[nodiscard]] std::uint64_t work() const { return work_; }

 private:
  std::set<std::string_view> select(char prefix, auto is_wanted) {
    std::set<std::string_view> found;
    for (const store::SubscriberCounts* const table : tables_) {
      for (auto at = table->lower_bound(std::string_view(&prefix, 1)); at != table->end() && at->first[0] == prefix;
           ++at) {
        steps_.step();
        work_ += kLookupWork;
        if (const auto name = std::string_view(at->first).substr(1); is_wanted(name)) found.insert(name);
      }
    }
    return found;
  }

  const store::SubscriberCounts none_;
  std::array<const store::SubscriberCounts*, 2> tables_{};
  store::Steps steps_;
  std::uint64_t work_ = 0;
};

}  // namespace

void change_script_inputs(Context& context) {
  const auto change = store::decode<ScriptInputChange>(context.arguments.back());
  store::ScriptInputs& inputs = context.store.script_inputs();
  ensure(change && change_counts(inputs.subscribers, change->subscribers, context.breather) &&
             change_counts(inputs.home_subscribers, change->home_subscribers, context.breather),
         "the leader has encoded the inputs of scripts that it logged");
  inputs.last_time_us = std::max(inputs.last_time_us, change->read_time_us);
  inputs.memory_bytes = change->memory_bytes;
  inputs.quorum_replicas = change->quorum_replicas;
  inputs.renamed_commands = change->renamed_commands;
}

// A read cannot know the times of the scripts in flight. It gets an odd time and they get even ones, so all differ.
std::uint64_t next_script_time_us(Context& context) {
  std::uint64_t& logged_us = context.store.script_inputs().last_time_us;
  const std::uint64_t earliest_us = std::max(context.clock_ms * 1000, logged_us + 1);
  if (context.applying) return logged_us = earliest_us + earliest_us % 2;
  std::uint64_t& read_us = script_host(context).read_time_us;
  return read_us = std::max(earliest_us, read_us + 1) | 1U;
}

std::uint64_t count_receivers(Context& context, std::string_view channel, bool sharded) {
  return VisibleSubscribers(context).receivers(channel, sharded);
}

std::uint64_t answer_from_subscribers(Context& context, CommandId id, std::span<const std::string_view> arguments,
                                      resp::Writer& reply) {
  VisibleSubscribers subscribers(context);
  const auto integer = [&reply](std::uint64_t count) { reply.integer(static_cast<std::int64_t>(count)); };
  const bool sharded =
      id == CommandId::kSpublish || id == CommandId::kPubsubShardnumsub || id == CommandId::kPubsubShardchannels;
  const char prefix = sharded ? store::kShardChannelPrefix : store::kChannelPrefix;
  const auto operands = arguments.subspan(2);
  if (id == CommandId::kPublish || id == CommandId::kSpublish) {
    integer(subscribers.receivers(arguments[1], sharded));
  } else if (id == CommandId::kPubsubNumpat) {
    integer(subscribers.names(store::kPatternPrefix, {}).size());
  } else if (id == CommandId::kPubsubNumsub || id == CommandId::kPubsubShardnumsub) {
    reply.array(2 * operands.size());
    for (const std::string_view name : operands) {
      reply.bulk(name);
      integer(subscribers.count(prefix, name));
    }
  } else if (operands.size() > 1) {
    reply.error("ERR unknown subcommand or wrong number of arguments for '" + std::string(arguments[1]) +
                "'. Try PUBSUB HELP.");
  } else {
    const std::set<std::string_view> names = subscribers.names(prefix, operands);
    reply.array(names.size());
    for (const std::string_view name : names) reply.bulk(name);
  }
  return subscribers.work();
}

}  // namespace redraft::commands
