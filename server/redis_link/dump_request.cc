#include "server/redis_link/dump_request.h"

#include <string_view>
#include <vector>

#include "base/check.h"
#include "resp/request.h"
#include "server/commands/letter_case.h"
#include "server/commands/rdb/values.h"

namespace redraft::net {

std::string payload_of(const RdbItem& item) {
  ensure(item.kind == RdbItem::Kind::kKey, "only a key has a payload");
  const bool valkey = item.type == static_cast<std::uint8_t>(rdb::ValueType::kHashOfValkey);
  const bool expires = item.type >= static_cast<std::uint8_t>(rdb::ValueType::kHashDeadlinesEarly);
  std::string payload(1, static_cast<char>(valkey ? rdb::kHashInValkey : item.type));
  payload += item.value;
  // Use the oldest sufficient RDB version, because the server may run an earlier release.
  rdb::seal_payload(payload, valkey    ? rdb::kVersionOfValkey
                             : expires ? rdb::kVersionOfDeadlines
                                       : rdb::kVersionOfActivity);
  return payload;
}

bool holds_no_data(std::span<const std::string_view> words) {
  return commands::equals_ignoring_case(words.front(), "xidmprecord");
}

std::string request_for(const RdbItem& item) {
  if (item.kind == RdbItem::Kind::kFunctions) {
    return resp::encode_request({"FUNCTION", "LOAD", "REPLACE", RdbItem::text(item.value)});
  }
  const std::string key = RdbItem::text(item.key);
  const std::string payload = payload_of(item);
  const std::string deadline = std::to_string(item.deadline_ms);
  std::vector<std::string_view> words{"RESTORE", key, deadline, payload, "REPLACE", "ABSTTL"};
  const std::string use = std::to_string(item.idle_seconds >= 0 ? item.idle_seconds : item.frequency);
  if (item.idle_seconds >= 0 || item.frequency >= 0) {
    words.push_back(item.idle_seconds >= 0 ? "IDLETIME" : "FREQ");
    words.push_back(use);
  }
  return resp::encode_request(words);
}

}  // namespace redraft::net
