#include "server/redis_link/restore_command.h"

#include <string_view>
#include <vector>

#include "base/check.h"
#include "resp/request.h"
#include "server/commands/rdb/values.h"

namespace redraft::redis_link {

std::string dump_payload(const RdbItem& item) {
  ensure(item.kind == RdbItem::Kind::kKey, "only a key has a payload");
  const bool valkey = item.type == static_cast<std::uint8_t>(rdb::ValueType::kHashOfValkey);
  const bool expires = item.type >= static_cast<std::uint8_t>(rdb::ValueType::kHashDeadlinesEarly);
  const bool array = item.type == static_cast<std::uint8_t>(rdb::ValueType::kArray);
  std::string payload(1, static_cast<char>(valkey ? rdb::kHashInValkey : item.type));
  payload += item.value;
  // Use the oldest sufficient RDB version, because the server may run an earlier release.
  rdb::seal_payload(payload, valkey    ? rdb::kVersionOfValkey
                             : array   ? rdb::kVersionOfArrays
                             : expires ? rdb::kVersionOfDeadlines
                                       : rdb::kVersionOfActivity);
  return payload;
}

std::string restore_command(const RdbItem& item, bool replaces_key) {
  if (item.kind == RdbItem::Kind::kIndex) return item.command;
  if (item.kind == RdbItem::Kind::kFunctions) {
    return resp::encode_request({"FUNCTION", "LOAD", "REPLACE", RdbItem::text(item.value)});
  }
  const std::string key = RdbItem::text(item.key);
  const std::string payload = dump_payload(item);
  const std::string expiry_time = std::to_string(item.deadline_ms);
  std::vector<std::string_view> words{"RESTORE", key, expiry_time, payload};
  if (replaces_key) words.emplace_back("REPLACE");
  words.emplace_back("ABSTTL");
  const std::string usage = std::to_string(item.idle_seconds >= 0 ? item.idle_seconds : item.frequency);
  if (item.idle_seconds >= 0 || item.frequency >= 0) {
    words.push_back(item.idle_seconds >= 0 ? "IDLETIME" : "FREQ");
    words.push_back(usage);
  }
  return resp::encode_request(words);
}

}  // namespace redraft::redis_link
