#include "tests/sim/shards/requests.h"

#include <algorithm>
#include <utility>

namespace redraft::sim::shards {
namespace {

// Runs the commands in ARGV, each of which follows its number of words, and returns their replies.
constexpr std::string_view kRunCommandsScript =
    "local r, i = {}, 1 while i <= #ARGV do local n = tonumber(ARGV[i]) "
    "r[#r + 1] = redis.pcall(unpack(ARGV, i + 1, i + n)) i = i + n + 1 end return r";

Command read_whole(GroupType type, const std::string& key) {
  if (type == GroupType::kLists) return {"LRANGE", key, "0", "-1"};
  return {type == GroupType::kSets ? "SMEMBERS" : "GET", key};
}

}  // namespace

GroupKeys RequestGenerator::shuffled(GroupKeys keys, std::size_t first) {
  std::swap(keys[0], keys[first]);
  for (std::size_t i = 1; i + 1 < kGroupKeys; ++i) std::swap(keys[i], keys[random_.between(i, kGroupKeys - 1)]);
  return keys;
}

Command RequestGenerator::with_keys(const std::string& name, const GroupKeys& keys, bool values) {
  Command command{name};
  const std::size_t count = random_.between(2, kGroupKeys);
  for (std::size_t i = 0; i < count; ++i) {
    command.push_back(keys[i]);
    if (values) command.push_back(unique_value());
  }
  return command;
}

Command RequestGenerator::read(GroupType type, const GroupKeys& keys) {
  if (random_.chance(1, 8)) return with_keys("EXISTS", keys, false);
  if (type == GroupType::kLists || random_.chance(1, 3)) return read_whole(type, keys[0]);
  if (type == GroupType::kSets) return {random_.chance(1, 3) ? "SINTER" : "SUNION", keys[0], keys[1]};
  if (type == GroupType::kExpiring && random_.chance(1, 4)) return {"PTTL", keys[0]};
  return with_keys("MGET", keys, false);
}

// Returns a command that always changes the key.
Command RequestGenerator::add(GroupType type, const std::string& key) {
  if (type == GroupType::kLists) return {"RPUSH", key, unique_value()};
  if (type == GroupType::kSets) return {"SADD", key, unique_value()};
  return {"APPEND", key, unique_value()};
}

Command RequestGenerator::write_string(const GroupKeys& keys) {
  if (random_.chance(1, 4)) return {"SET", keys[0], unique_value()};
  return with_keys(random_.chance(1, 6) ? "MSETNX" : "MSET", keys, true);
}

Command RequestGenerator::write(GroupType type, const GroupKeys& keys) {
  const std::uint64_t dice = random_.below(20);
  if (dice < 1) return with_keys(random_.chance(1, 2) ? "DEL" : "UNLINK", keys, false);
  if (dice < 3) return {"RENAME", keys[0], keys[1]};
  if (dice < 5) return {"COPY", keys[0], keys[1], "REPLACE"};
  if (dice < 11) return add(type, keys[0]);
  switch (type) {
    case GroupType::kStrings:
      return write_string(keys);
    case GroupType::kExpiring:
      if (dice < 13) return {"RENAME", keys[0], keys[1]};
      return {"SET", keys[0], unique_value(), "PX", std::to_string(random_.skewed(10, 2'000))};
    case GroupType::kLists:
      if (dice < 13) return {"LPOP", keys[0]};
      return {"LMOVE", keys[0], keys[1], "LEFT", "RIGHT"};
    case GroupType::kSets:
      break;
  }
  return {dice < 14 ? "SINTERSTORE" : "SUNIONSTORE", keys[0], keys[random_.below(2)], keys[2]};
}

Request RequestGenerator::draw(GroupType type, const GroupKeys& keys, std::size_t first, bool writes) {
  Request request;
  const GroupKeys order = shuffled(keys, first);
  const std::uint64_t dice = random_.below(10);
  if (dice < 6) {
    request.commands = {writes ? write(type, order) : read(type, order)};
    if (writes && type == GroupType::kLists && random_.chance(1, 6)) {
      request.commands = {dice < 3 ? Command{"BLPOP", order[0], "0.05"} : Command{"BLPOP", order[0], order[1], "0.05"}};
    }
    return request;
  }
  request.form = dice < 9 ? Request::Form::kTransaction : Request::Form::kScript;
  // A request that may write always does, because a script that only reads does not use up its CLIENT ONCE id.
  request.commands = {writes ? add(type, order[0]) : read(type, order)};
  for (std::uint64_t more = random_.between(1, 3); more > 0; --more) {
    const GroupKeys others = shuffled(keys, random_.below(kGroupKeys));
    request.commands.push_back(writes && random_.chance(2, 3) ? write(type, others) : read(type, others));
  }
  return request;
}

Request RequestGenerator::read_all(GroupType type, const GroupKeys& keys) {
  Request request{.form = Request::Form::kTransaction};
  for (const std::string& key : keys) request.commands.push_back(read_whole(type, key));
  return request;
}

std::vector<std::string> keys_used(const Request& request, const GroupKeys& keys) {
  std::vector<std::string> used;
  for (const Command& command : request.commands) {
    for (const std::string& word : command) {
      const bool is_key = std::ranges::find(keys, word) != keys.end();
      if (is_key && std::ranges::find(used, word) == used.end()) used.push_back(word);
    }
  }
  return used;
}

std::vector<Command> commands_to_send(const Request& request, const GroupKeys& keys) {
  std::vector<Command> commands = request.commands;
  if (request.form == Request::Form::kTransaction) {
    commands.insert(commands.begin(), {"MULTI"});
    commands.push_back({"EXEC"});
  }
  if (request.form != Request::Form::kScript) return commands;
  const std::vector<std::string> used = keys_used(request, keys);
  Command call{request.writes() ? "EVAL" : "EVAL_RO", std::string(kRunCommandsScript), std::to_string(used.size())};
  call.insert(call.end(), used.begin(), used.end());
  for (const Command& command : commands) {
    call.push_back(std::to_string(command.size()));
    call.insert(call.end(), command.begin(), command.end());
  }
  return {call};
}

Verdict read_answers(std::span<const Answer> answers, Request& request) {
  for (const Answer& queued : answers.first(answers.size() - 1)) {
    if (queued.fate != Fate::kDone || queued.reply.text == (&queued == answers.data() ? "OK" : "QUEUED")) continue;
    return "a command of a transaction was answered with " + resp::to_string(queued.reply);
  }
  const resp::Reply& reply = answers.back().reply;
  request.fate = answers.back().fate;
  if (request.fate != Fate::kDone) return std::nullopt;
  const bool single = request.form == Request::Form::kCommand || request.form == Request::Form::kWatch;
  if (reply.type == resp::Reply::Type::kError && !(single && reply.text == "ERR no such key")) {
    return "unexpected error " + reply.text;
  }
  if (single) {
    request.replies = {comparable_reply(request.commands[0], reply)};
    return std::nullopt;
  }
  if (reply.type == resp::Reply::Type::kNullArray) {
    request.fate = Fate::kRefused;
    return request.watched ? Verdict() : "EXEC has failed without WATCH";
  }
  if (reply.elements.size() != request.commands.size()) return "unexpected reply " + resp::to_string(reply);
  request.replies.clear();
  for (std::size_t n = 0; n < request.commands.size(); ++n) {
    request.replies.push_back(comparable_reply(request.commands[n], reply.elements[n]));
  }
  return std::nullopt;
}

}  // namespace redraft::sim::shards
