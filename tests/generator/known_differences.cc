#include "tests/generator/known_differences.h"

#include <algorithm>
#include <cmath>
#include <cstdlib>
#include <string>
#include <string_view>
#include <vector>

#include "resp/number.h"
#include "server/commands/scripts.h"
#include "tests/generator/equivalence.h"

namespace redraft::generator {
namespace {

double number_in(const std::string& word) {
  return std::strtod(word.c_str(), nullptr);
}

bool is_valkey_form(std::string_view name, const Words& words) {
  const bool expires_fields = is_one_of(name, {"hexpire", "hpexpire", "hexpireat", "hpexpireat"});
  return is_one_of(name, {"delifeq", "script|show"}) || (name == "hsetex" && has_option(words, {"NX", "XX"})) ||
         (expires_fields && has_option(words, {"XX"}) && has_option(words, {"GT", "LT"})) ||
         (name == "bitcount" && words.size() == 3) || has_option(words, {"BYPOLYGON", "NOSCORES"});
}

bool is_comparable_with_valkey(std::string_view name, const Words& words) {
  if (has_option(words, {"0x10"})) return false;                  // Valkey refuses hexadecimal floats
  if (commands::is_script_call(command_of(words))) return false;  // their error texts are Redis's
  // A key with such a name is no option. Valkey's HSETEX mistakes it for one in its events.
  if (words.size() > 1 && is_one_of(words[1], {"NX", "XX", "GT", "LT", "BYPOLYGON", "NOSCORES"})) return false;
  // Valkey prints coordinates with other digits, and may find nothing in a polygon that spans a large part of the map.
  if (has_option(words, {"BYPOLYGON"}) &&
      has_option(words, {"WITHCOORD", "180", "-180", "179.9999", "84.9", "85.05112878", "-85.05112878"})) {
    return false;
  }
  // Valkey refuses conditions that can never hold, repeated ones, and options after the fields.
  const auto is_option = [](const std::string& word) {
    return is_one_of(word, {"NX", "XX", "GT", "LT", "FNX", "FXX", "KEEPTTL"});
  };
  if (std::any_of(std::ranges::find(words, "FIELDS"), words.end(), is_option)) return false;
  const auto repeats = [&](std::string_view one, std::string_view other) {
    return std::ranges::count(words, one) + std::ranges::count(words, other) > 1;
  };
  if (name == "hsetex" &&
      (repeats("NX", "XX") || repeats("FNX", "FXX") || (has_option(words, {"NX"}) && has_option(words, {"FXX"})))) {
    return false;
  }
  // Valkey raises other events for an expiry time that has passed, and checks an expiry time after the conditions.
  const auto is_odd_time = [](const std::string& word) {
    const std::int64_t time = resp::parse_int64(word).value_or(0);
    return time <= 0 || time > 1'000'000;
  };
  const auto has_odd_time = [&](const std::string& option, const std::string& time) {
    return is_one_of(option, {"EX", "PX"}) && is_odd_time(time);
  };
  if (name == "hsetex" &&
      (has_option(words, {"EXAT", "PXAT"}) || std::ranges::adjacent_find(words, has_odd_time) != words.end())) {
    return false;
  }
  if (name.ends_with("expireat") || (name.ends_with("expire") && is_odd_time(words[2]))) return false;
  return is_valkey_form(name, words) ||
         is_one_of(name, {"del", "get", "hdel", "hset", "geoadd", "zadd", "setnx", "rpush", "script|load"});
}

// A real server tries to build a reply of any size, while redraft refuses one above proto-max-bulk-len.
bool asks_for_huge_reply(std::string_view name, const Words& words) {
  return is_one_of(name, {"srandmember", "hrandfield", "zrandmember"}) && words.size() > 2 && number_in(words[2]) < -50;
}

// Redis drops expired idempotency keys at times that depend on the real clock, and whether it accepts a huge COUNT for
// XAUTOCLAIM depends on its memory.
bool is_unpredictable_stream_command(std::string_view name, const Words& words) {
  const auto number_after = [&](std::string_view option, double otherwise) {
    const auto found = std::find(words.rbegin() + 1, words.rend(), option);
    return found == words.rend() ? otherwise : number_in(*found.base());
  };
  if (name == "xidmprecord") return number_in(words.back()) < 4e12;  // before the generator's clock
  if (name == "xcfgset") return number_after("IDMP-DURATION", 100) < 100;
  return name == "xautoclaim" && number_after("COUNT", 1) > 1e8;
}

// Redis 8.8 lets a number overflow in these commands, or sends two replies.
bool meets_redis_bug(std::string_view name, const Words& words) {
  if (name == "lset") return std::abs(number_in(words[2])) > 2e9;
  if (name == "restore") return number_in(words[2]) > 9e18;
  if (name.starts_with("bitfield")) {
    const auto is_huge_index = [](const std::string& word) { return word.starts_with('#') && word.size() > 16; };
    const auto is_very_negative = [](const std::string& word) { return number_in(word) < -4e18; };
    return std::ranges::any_of(words, is_huge_index) ||
           (has_option(words, {"SAT"}) && std::ranges::any_of(words, is_very_negative));
  }
  const auto is_bad_digest = [](const std::string& option, const std::string& digest) {
    return is_one_of(option, {"IFDEQ", "IFDNE"}) && digest.size() != 16;
  };
  return name == "set" && has_option(words, {"GET"}) && std::ranges::adjacent_find(words, is_bad_digest) != words.end();
}

// The log entry seeds math.random, and cmsgpack shows the hidden fields of Redis's error tables.
bool is_unpredictable_script(const std::string& word) {
  return word.find("math.random") != std::string::npos || word.find("cmsgpack") != std::string::npos;
}

// The generator's scripts run their arguments as commands, each after its number of words, and return all replies.
bool calls_only_exact_commands(const Words& words, Dialect dialect) {
  const auto count_at = [&](std::size_t i, double least) {
    const double number = number_in(words[i]);
    return static_cast<std::size_t>(number > least ? std::min(number, 1e6) : least);
  };
  for (std::size_t at = 3 + count_at(2, 0); at + 1 < words.size(); at += 1 + count_at(at, 1)) {
    const auto first = words.begin() + static_cast<std::ptrdiff_t>(at + 1);
    const Words call(first, first + static_cast<std::ptrdiff_t>(std::min(count_at(at, 1), words.size() - at - 1)));
    const commands::Command* const command =
        commands::find_command(std::vector<std::string_view>(call.begin(), call.end()));
    if (command == nullptr) continue;
    if (is_valkey_form(command->name, call)) return false;
    if (!commands::arity_fits(*command, call.size())) continue;
    if (!is_comparable(call, dialect) || !has_exact_reply(call) || has_arbitrary_effect(call)) return false;
    if (!data_probe(call).empty() || is_one_of(command->name, {"restore", "msetex"})) return false;
  }
  return true;
}

}  // namespace

bool is_comparable(const Words& words, Dialect dialect) {
  const commands::Command& command = command_of(words);
  const std::string_view name = command.name;
  // These need a second server or cluster mode, show a server's internals, or are our own prose.
  if (is_one_of(name, {"migrate", "clusterscan", "restore-asking", "pfdebug"}) || name.starts_with("cluster|") ||
      name.ends_with("|help")) {
    return false;
  }
  if (asks_for_huge_reply(name, words) || is_unpredictable_stream_command(name, words)) return false;
  if (name == "lrem" && words[2] == "-9223372036854775808") return false;  // only redraft accepts this count
  if (meets_redis_bug(name, words) || std::ranges::any_of(words, is_unpredictable_script)) return false;
  if (dialect == Dialect::kValkey) return is_comparable_with_valkey(name, words);
  if (commands::is_script_call(command) && !calls_only_exact_commands(words, dialect)) return false;
  return !is_valkey_form(name, words);
}

bool has_arbitrary_effect(const Words& words) {
  const std::string_view name = command_of(words).name;
  // In Redis, PFCOUNT caches its result in the string.
  if (is_one_of(name, {"spop", "pfcount"})) return true;
  // Distances may differ in their last digit, and ties in which member is chosen.
  if (name.starts_with("geo")) {
    const bool stores = name == "geosearchstore" || has_option(words, {"STORE"});
    return has_option(words, {"STOREDIST"}) || (stores && has_option(words, {"COUNT"}));
  }
  return name == "sort" && has_option(words, {"BY"}) && has_option(words, {"STORE"});
}

Words data_probe(const Words& words) {
  const std::string_view name = command_of(words).name;
  if (name.ends_with("bylex") || name == "zlexcount" || has_option(words, {"BYLEX"})) {
    return {"zrange", words[name == "zrangestore" ? 2 : 1], "0", "-1", "withscores"};
  }
  if (name.starts_with("geo") && name != "geoadd") {
    return {"zrangebyscore", words[name == "geosearchstore" ? 2 : 1], "-inf", "+inf", "withscores"};
  }
  const auto has_end_anchor = [](const std::string& word) { return word.find('$') != std::string::npos; };
  if (name == "argrep" && std::ranges::any_of(words, has_end_anchor)) {
    return {"arscan", words[1], "0", "18446744073709551614"};
  }
  if (!name.starts_with("sort")) return {};
  Words probe{"sort_ro", words[1], "alpha", "get", "#"};
  for (std::size_t i = 2; i + 1 < words.size(); ++i) {
    if (words[i] == "BY") probe.insert(probe.end(), {"get", words[i + 1]});
  }
  return probe;
}

bool suits_data(const Words& probe, const ReplyTree& reply) {
  const std::vector<ReplyTree>& elements = reply.elements;
  // A lexicographical range is defined only if all scores are equal.
  if (probe[0] == "zrange") return elements.empty() || elements[1].text == elements.back().text;
  // A score that does not fit into an unsigned integer is no position.
  if (probe[0] == "zrangebyscore") {
    return elements.empty() || (number_in(elements[1].text) >= 0 && number_in(elements.back().text) < 9e18);
  }
  const auto has_zero_byte = [](const ReplyTree& element) { return element.text.find('\0') != std::string::npos; };
  // In Redis's regular expressions, $ sometimes matches before a zero byte.
  if (probe[0] == "arscan") {
    return std::ranges::none_of(elements, [&](const ReplyTree& pair) {
      return has_zero_byte(pair) || std::ranges::any_of(pair.elements, has_zero_byte);
    });
  }
  // SORT reads numbers as Redis 7 does, which also accepts "", leading spaces, and anything after a zero byte.
  return std::ranges::none_of(elements, [&](const ReplyTree& element) {
    return element.text.empty() || element.text.front() == ' ' || has_zero_byte(element);
  });
}

}  // namespace redraft::generator
