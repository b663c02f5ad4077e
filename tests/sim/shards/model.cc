#include "tests/sim/shards/model.h"

#include <algorithm>
#include <iterator>
#include <map>
#include <string_view>
#include <utility>

#include "base/check.h"

namespace redraft::sim::shards {
namespace {

using Items = std::vector<std::string>;

std::string bracketed(const Items& items) {
  std::string text = "[";
  for (const std::string& item : items) text += (text.size() > 1 ? " " : "") + item;
  return text + "]";
}

// One command on the model's values. Each public function implements a command and returns its reply.
class ModelCall {
 public:
  ModelCall(const Command& command, const GroupKeys& keys, std::uint64_t may_expire_us, ModelValues& values)
      : command_(command), keys_(keys), may_expire_us_(may_expire_us), values_(values) {}

  std::string get() { return string_at(1); }
  std::string mget() {
    Items replies;
    for (std::size_t i = 1; i < command_.size(); ++i) replies.push_back(string_at(i));
    return bracketed(replies);
  }
  std::string set() {
    at(1) = {{command_[2]}, ttl_ms_of(command_) == 0 ? 0 : may_expire_us_};
    return "OK";
  }
  std::string append() {
    Items& items = at(1).items;
    items.resize(1);
    items[0] += command_[2];
    return std::to_string(items[0].size());
  }
  std::string mset() {
    for (std::size_t i = 1; i < command_.size(); i += 2) at(i) = {{command_[i + 1]}};
    return "OK";
  }
  std::string msetnx() {
    for (std::size_t i = 1; i < command_.size(); i += 2) {
      if (!at(i).items.empty()) return "0";
    }
    mset();
    return "1";
  }

  std::string exists() {
    std::size_t count = 0;
    for (std::size_t i = 1; i < command_.size(); ++i) count += at(i).items.empty() ? 0U : 1U;
    return std::to_string(count);
  }
  std::string del() {
    std::size_t count = 0;
    for (std::size_t i = 1; i < command_.size(); ++i) count += std::exchange(at(i), {}).items.empty() ? 0U : 1U;
    return std::to_string(count);
  }
  std::string rename() {
    if (at(1).items.empty()) return "error";
    at(2) = std::exchange(at(1), {});
    return "OK";
  }
  std::string copy() {  // with REPLACE
    if (at(1).items.empty()) return "0";
    at(2) = at(1);
    return "1";
  }
  std::string pttl() {
    if (at(1).items.empty()) return "-2";
    return at(1).may_expire_us == 0 ? "-1" : "ttl";
  }

  std::string items() { return bracketed(at(1).items); }
  std::string rpush() {
    at(1).items.push_back(command_[2]);
    return std::to_string(at(1).items.size());
  }
  std::string lpop() {
    Items& items = at(1).items;
    if (items.empty()) return "nil";
    std::string first = std::move(items.front());
    items.erase(items.begin());
    return first;
  }
  std::string blpop() {
    for (std::size_t i = 1; i + 1 < command_.size(); ++i) {
      Items& items = at(i).items;
      if (items.empty()) continue;
      std::string reply = bracketed({command_[i], items.front()});
      items.erase(items.begin());
      return reply;
    }
    return "nil";
  }
  std::string lmove() {  // LEFT RIGHT
    if (at(1).items.empty()) return "nil";
    std::string moved = lpop();
    at(2).items.push_back(moved);
    return moved;
  }

  std::string sadd() { return add_member(at(1).items, command_[2]) ? "1" : "0"; }
  std::string sinter() { return bracketed(intersection(1)); }
  std::string sunion() { return bracketed(both(1)); }
  std::string sinterstore() { return store(intersection(2)); }
  std::string sunionstore() { return store(both(2)); }

 private:
  ModelValue& at(std::size_t argument) {
    const auto key = std::ranges::find(keys_, command_[argument]);
    ensure(key != keys_.end(), "a command uses the keys of one group");
    return values_[static_cast<std::size_t>(key - keys_.begin())];
  }
  std::string string_at(std::size_t argument) { return at(argument).items.empty() ? "nil" : at(argument).items[0]; }
  static bool add_member(Items& set, const std::string& member) {
    const auto place = std::ranges::lower_bound(set, member);
    if (place != set.end() && *place == member) return false;
    set.insert(place, member);
    return true;
  }
  // These two functions combine the sets at the argument `first` and the next one.
  Items intersection(std::size_t first) {
    Items result;
    std::ranges::set_intersection(at(first).items, at(first + 1).items, std::back_inserter(result));
    return result;
  }
  Items both(std::size_t first) {
    Items result;
    std::ranges::set_union(at(first).items, at(first + 1).items, std::back_inserter(result));
    return result;
  }
  std::string store(Items members) {
    at(1) = {std::move(members)};
    return std::to_string(at(1).items.size());
  }

  const Command& command_;
  const GroupKeys& keys_;
  const std::uint64_t may_expire_us_;
  ModelValues& values_;
};

struct ModelCommand {
  std::string (ModelCall::*run)();
  bool only_reads = false;
};

const ModelCommand& model_command(const Command& command) {
  static const std::map<std::string_view, ModelCommand> commands{
      {"GET", {&ModelCall::get, true}},
      {"MGET", {&ModelCall::mget, true}},
      {"EXISTS", {&ModelCall::exists, true}},
      {"PTTL", {&ModelCall::pttl, true}},
      {"LRANGE", {&ModelCall::items, true}},
      {"SMEMBERS", {&ModelCall::items, true}},
      {"SINTER", {&ModelCall::sinter, true}},
      {"SUNION", {&ModelCall::sunion, true}},
      {"SET", {&ModelCall::set}},
      {"APPEND", {&ModelCall::append}},
      {"MSET", {&ModelCall::mset}},
      {"MSETNX", {&ModelCall::msetnx}},
      {"DEL", {&ModelCall::del}},
      {"UNLINK", {&ModelCall::del}},
      {"RENAME", {&ModelCall::rename}},
      {"COPY", {&ModelCall::copy}},
      {"RPUSH", {&ModelCall::rpush}},
      {"LPOP", {&ModelCall::lpop}},
      {"BLPOP", {&ModelCall::blpop}},
      {"LMOVE", {&ModelCall::lmove}},
      {"SADD", {&ModelCall::sadd}},
      {"SINTERSTORE", {&ModelCall::sinterstore}},
      {"SUNIONSTORE", {&ModelCall::sunionstore}},
  };
  return commands.at(command[0]);
}

}  // namespace

bool only_reads(const Command& command) {
  return model_command(command).only_reads;
}

std::uint64_t ttl_ms_of(const Command& command) {
  return command[0] == "SET" && command.size() == 5 ? std::stoull(command[4]) : 0;
}

std::string run_in_model(const Command& command, const GroupKeys& keys, std::uint64_t may_expire_us,
                         ModelValues& values) {
  ModelCall call(command, keys, may_expire_us, values);
  return (call.*model_command(command).run)();
}

std::string comparable_reply(const Command& command, const resp::Reply& reply) {
  using Type = resp::Reply::Type;
  switch (reply.type) {
    case Type::kNull:
    case Type::kNullArray:
      return "nil";
    case Type::kError:
      return reply.text.starts_with("ERR no such key") ? "error" : reply.text;
    case Type::kInteger:
      return command[0] == "PTTL" && reply.integer >= 0 ? "ttl" : std::to_string(reply.integer);
    case Type::kArray: {
      Items items;
      for (const resp::Reply& element : reply.elements) items.push_back(comparable_reply(command, element));
      if (command[0] == "SMEMBERS" || command[0] == "SINTER" || command[0] == "SUNION") std::ranges::sort(items);
      return bracketed(items);
    }
    default:
      return reply.text;
  }
}

}  // namespace redraft::sim::shards
