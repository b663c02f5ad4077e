#include "server/replica/settings/shared_setting.h"

#include <algorithm>
#include <array>

#include "resp/number.h"

namespace redraft::replica {
namespace {

constexpr std::string_view kSharedSettingPrefix = "all-nodes:";

// The beginnings of the names of the directives that each node has for itself.
constexpr auto kUnsharedDirectives = std::to_array<std::string_view>(
    {"availability-zone", "bind", "cluster-announce-", "cluster-follower-slots", "feature-level-max", "leader-priority",
     "machine-name", "maxclients", "port", "protected-mode", "rdma-", "read-mode", "replica-announce-", "tls-"});

constexpr auto kNoticedByApplications = std::to_array<std::string_view>(
    {"busy-reply-threshold", "client-output-buffer-limit", "client-query-buffer-limit",
     "cluster-preferred-endpoint-type", "cluster-require-full-coverage", "notify-keyspace-events",
     "proxy-indoubt-timeout", "proxy-pipeline-order", "proxy-publish", "pubsub-backlog-size", "redis-version",
     "tracking-table-max-keys"});

}  // namespace

bool can_be_shared(const Directive& directive) {
  constexpr int kUnsharedFlags =
      Directive::kCluster | Directive::kImmutable | Directive::kSensitive | Directive::kProtected;
  const auto begins_name = [&directive](std::string_view start) { return directive.name.starts_with(start); };
  return (directive.flags & kUnsharedFlags) == 0 && std::ranges::none_of(kUnsharedDirectives, begins_name);
}

bool outlasts_restore(const Directive& directive) {
  return can_be_shared(directive) && std::ranges::count(kNoticedByApplications, directive.name) != 0;
}

std::string shared_setting_name(const Directive& directive) {
  return std::string(kSharedSettingPrefix).append(directive.name);
}

bool is_shared_setting_name(std::string_view name) {
  return name.starts_with(kSharedSettingPrefix);
}

std::string shared_setting_record(std::string_view value, std::uint64_t wall_us) {
  return std::to_string(wall_us).append(" ").append(value);
}

std::string_view shared_setting_value(std::string_view record) {
  return record.substr(record.find(' ') + 1);
}

std::uint64_t shared_setting_time_us(std::string_view record) {
  return resp::parse_uint64(record.substr(0, record.find(' '))).value_or(0);
}

bool weakens_durability(const Directive& directive, std::string_view value, std::string_view configured) {
  if (value == configured) return false;
  if (directive.name == "appendfsync") return value == "no" || configured == "always";
  const auto number = [](std::string_view text) { return resp::parse_uint64(text).value_or(0); };
  if (directive.name == "min-replicas-to-write") return number(value) < number(configured);
  if (directive.name != "min-replicas-max-lag") return false;
  return value == "0" || (configured != "0" && number(value) > number(configured));  // 0 turns the check off
}

}  // namespace redraft::replica
