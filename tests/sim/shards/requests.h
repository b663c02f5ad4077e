#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <vector>

#include "tests/sim/client.h"
#include "tests/sim/shards/history.h"

// Random requests, how they are sent, and how their replies are read.
namespace redraft::sim::shards {

// All keys of a group have the same type. Only the strings of kExpiring get TTLs.
enum class GroupType : std::uint8_t { kStrings, kExpiring, kLists, kSets };

class RequestGenerator {
 public:
  explicit RequestGenerator(std::uint64_t seed) : random_(seed) {}

  // Returns a request whose first key is `keys[first]`. Every string and list element that it writes is unique.
  [[nodiscard]] Request draw(GroupType type, const GroupKeys& keys, std::size_t first, bool writes);
  // Returns a transaction that reads all keys.
  [[nodiscard]] static Request read_all(GroupType type, const GroupKeys& keys);

 private:
  // These functions use the keys in the order in which they are given.
  [[nodiscard]] Command read(GroupType type, const GroupKeys& keys);
  [[nodiscard]] Command write(GroupType type, const GroupKeys& keys);
  [[nodiscard]] Command write_string(const GroupKeys& keys);
  [[nodiscard]] Command add(GroupType type, const std::string& key);
  [[nodiscard]] Command with_keys(const std::string& name, const GroupKeys& keys, bool values);
  [[nodiscard]] GroupKeys shuffled(GroupKeys keys, std::size_t first);
  [[nodiscard]] std::string unique_value() { return "v" + std::to_string(++values_) + "."; }

  Random random_;
  std::uint64_t values_ = 0;
};

// Returns the group's keys that the request uses, in the order of their first use.
[[nodiscard]] std::vector<std::string> keys_used(const Request& request, const GroupKeys& keys);
// Returns the commands that a client sends for the request.
[[nodiscard]] std::vector<Command> commands_to_send(const Request& request, const GroupKeys& keys);
// Sets the request's fate and replies from the answers to `commands_to_send`. A transaction that WATCH has aborted
// counts as refused. Returns what is wrong with the answers whatever the data, if anything.
[[nodiscard]] Verdict read_answers(std::span<const Answer> answers, Request& request);

}  // namespace redraft::sim::shards
