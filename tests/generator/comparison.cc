#include "tests/generator/comparison.h"

#include <fnmatch.h>

#include <array>
#include <cstdio>
#include <optional>
#include <utility>

#include "tests/generator/equivalence.h"
#include "tests/generator/known_differences.h"
#include "tests/generator/reply_tree.h"
#include "tests/generator/step_runner.h"

namespace redraft::generator {
namespace {

constexpr std::uint64_t kComparisonStartMs = 4'102'444'800'001;
constexpr std::uint32_t kComparedDatabases = 3;
constexpr std::uint64_t kCommandsPerDataCheck = 200;
constexpr std::size_t kDifferencesMax = 10;
constexpr int kAttemptsMax = 10'000;  // a seed may leave out all the commands that can be compared

// Each seed gives all of these settings a value, because the real server keeps those of the previous seed.
constexpr auto kComparedSettings = std::to_array<std::string_view>(
    {"hash-max-listpack-entries", "hash-max-listpack-value", "list-max-listpack-size", "set-max-intset-entries",
     "set-max-listpack-entries", "set-max-listpack-value", "stream-node-max-entries", "zset-max-listpack-entries",
     "zset-max-listpack-value"});

class Comparison {
 public:
  Comparison(Choices& choices, ReferenceServer& server, const ComparisonOptions& options)
      : choices_(choices),
        server_(server),
        options_(options),
        values_(choices, false),
        generator_(choices, values_, Family::kJson) {
    values_.set_clock(clock_ms_);
  }

  ComparisonResult run() {
    reset();
    exchange(Step::Kind::kSetting, 0, {{"proto-max-bulk-len", "1048576"}});
    for (const std::string_view name : kComparedSettings) {
      exchange(Step::Kind::kSetting, 0, {{std::string(name), choices_.pick({"128", "128", "16", "4"})}});
    }
    std::uint64_t next_check = kCommandsPerDataCheck;
    while (result_.commands < options_.commands && result_.differences.size() < kDifferencesMax && step()) {
      if (result_.commands < next_check) continue;
      compare_data();
      next_check += kCommandsPerDataCheck;
    }
    compare_data();
    return std::move(result_);
  }

 private:
  // Returns false if no command could be generated.
  bool step() {
    // Valkey keeps expired hash fields until its active expiry finds them, so its clock stays unchanged.
    if (server_.dialect() == Dialect::kRedis && choices_.one_in(6)) advance_clock();
    const std::uint32_t db = choices_.one_in(6) ? static_cast<std::uint32_t>(choices_.below(kComparedDatabases)) : 0;
    const std::optional<Words> first = next_command();
    if (!first) return false;
    if (const Words probe = data_probe(*first); !probe.empty()) {
      const Answer data = runner_.run({Step::Kind::kCommand, clock_ms_, db, false, {probe}});
      if (!suits_data(probe, ReplyTree::of(data.reply))) return true;
    }
    std::vector<Words> commands{*first};
    Step::Kind kind = Step::Kind::kCommand;
    const commands::Command& command = command_of(*first);
    if (command.is(commands::kBlocking) || (!runs_alone(*first) && choices_.one_in(16))) {
      kind = Step::Kind::kTransaction;  // where no command blocks
      for (std::optional<Words> next; choices_.one_in(2) && (next = next_command());) {
        if (!runs_alone(*next)) commands.push_back(std::move(*next));
      }
    } else if (server_.dialect() == Dialect::kRedis && choices_.one_in(16)) {
      // A script that runs on every node may not read a node's access times.
      if (!is_one_of(command.name, {"object|freq", "object|idletime"})) kind = Step::Kind::kScript;
    }
    result_.commands += commands.size();
    exchange(kind, db, std::move(commands));
    if (has_arbitrary_effect(*first)) run_on_words("del", db, *first);
    // Redis stores keys whose expiry time has passed, and MEMORY USAGE sees them until another command looks them up.
    if (command.name == "msetex") run_on_words("exists", db, *first);
    if (command.name == "restore") {
      delete_expired();  // a payload may hold fields that have expired
      const Answer type = runner_.run({Step::Kind::kCommand, clock_ms_, db, false, {{"type", (*first)[1]}}});
      has_restored_stream_ = has_restored_stream_ || type.reply == "+stream\r\n";
    }
    if (std::exchange(diverged_, false)) reset();
    return true;
  }

  static bool runs_alone(const Words& words) {
    return has_arbitrary_effect(words) || !data_probe(words).empty() || is_one_of(words[0], {"restore", "msetex"});
  }

  std::optional<Words> next_command() {
    for (int attempt = 0; attempt < kAttemptsMax; ++attempt) {
      Request request = generator_.next();
      if (fnmatch(options_.only.c_str(), std::string(request.command->name).c_str(), 0) != 0) continue;
      // Redis would keep such a key until the millisecond ends.
      if (request.command->name == "msetex" && has_option(request.words, {std::to_string(clock_ms_)})) continue;
      // RESTORE repacks a stream, so approximate trimming may then stop at other entries.
      if (has_restored_stream_ && has_option(request.words, {"~"})) continue;
      if (is_comparable(request.words, server_.dialect())) return std::move(request.words);
    }
    return std::nullopt;
  }

  // Runs a step in both servers, and returns redraft's reply.
  std::string exchange(Step::Kind kind, std::uint32_t db, std::vector<Words> commands) {
    const Step step{kind, clock_ms_, db, !checking_data_ && choices_.one_in(2), std::move(commands)};
    if (options_.trace) std::puts(describe(step).c_str()), std::fflush(stdout);
    Answer ours = runner_.run(step);
    const Answer theirs = server_.run(step);
    if (options_.trace) std::puts(("  " + ReplyTree::of(theirs.reply).to_string().substr(0, 300)).c_str());
    if (options_.recording != nullptr) append_exchange(*options_.recording, {step, theirs});
    if (std::string found = difference(step, ours, theirs, server_.dialect()); !found.empty() && !diverged_) {
      if (options_.trace) std::puts(("DIFFERENCE " + found).c_str());
      result_.differences.push_back(std::move(found));
      diverged_ = true;
    }
    // RESTORE gets the payloads of both servers.
    if (kind == Step::Kind::kCommand && !checking_data_) {
      values_.learn(command_of(step.commands[0]), choices_.one_in(2) ? ours.reply : theirs.reply);
    }
    return std::move(ours.reply);
  }

  void reset() {
    exchange(Step::Kind::kUnchecked, 0, {{"flushall"}});
    exchange(Step::Kind::kUnchecked, 0, {{"function", "flush"}});
    exchange(Step::Kind::kUnchecked, 0, {{"script", "flush"}});
  }

  // Runs the command `name` with all arguments of another command as its keys.
  void run_on_words(std::string_view name, std::uint32_t db, Words words) {
    words[0] = name;
    exchange(Step::Kind::kUnchecked, db, {std::move(words)});
  }

  void advance_clock() {
    const std::uint64_t how = choices_.below(128);
    clock_ms_ += how < 100 ? 1 + how % 5 : how < 126 ? choices_.below(100) : choices_.below(5000);
    if (clock_ms_ % 1000 == 0) ++clock_ms_;  // so that no time in seconds is the current millisecond
    values_.set_clock(clock_ms_);
    delete_expired();
  }

  // Deletes in Redis what has expired in redraft. Redis counts keys and fields until it frees them, and keeps them for
  // the millisecond of their expiry time. The comparison of the data shows whether the expiry times agree.
  void delete_expired() {
    for (const auto& [db, words] : runner_.advance_clock(clock_ms_)) {
      if (words.size() == 1) exchange(Step::Kind::kUnchecked, db, {{"del", words[0]}});
      for (std::size_t i = 1; i < words.size(); ++i) {
        exchange(Step::Kind::kUnchecked, db, {{"hdel", words[0], words[i]}});
      }
    }
  }

  void compare_data() {
    checking_data_ = true;
    for (std::uint32_t db = 0; db < kComparedDatabases; ++db) {
      for (const ReplyTree& key : read(db, {"keys", "*"}).elements) compare_key(db, key.text);
    }
    checking_data_ = false;
    if (std::exchange(diverged_, false)) reset();
  }

  void compare_key(std::uint32_t db, const std::string& key) {
    const std::string type = read(db, {"type", key}).text;
    read(db, {"pexpiretime", key});
    if (type == "string") read(db, {"get", key});
    if (type == "list") read(db, {"lrange", key, "0", "-1"});
    if (type == "set") read(db, {"smembers", key});
    if (type == "zset") read(db, {"zrange", key, "0", "-1", "withscores"});
    if (type == "stream") read(db, {"xinfo", "stream", key, "full", "count", "0"});
    if (type == "array") {
      read(db, {"arscan", key, "0", "18446744073709551614"});
      read(db, {"arnext", key});
    }
    if (type != "hash") return;
    const std::vector<ReplyTree> pairs = read(db, {"hgetall", key}).elements;
    Words expiry_times{"hpexpiretime", key, "fields", std::to_string(pairs.size() / 2)};
    for (std::size_t i = 0; i < pairs.size(); i += 2) expiry_times.push_back(pairs[i].text);
    read(db, std::move(expiry_times));
  }

  ReplyTree read(std::uint32_t db, Words words) {
    return ReplyTree::of(exchange(Step::Kind::kCommand, db, {std::move(words)}));
  }

  Choices& choices_;
  ReferenceServer& server_;
  const ComparisonOptions& options_;
  Values values_;
  Generator generator_;
  StepRunner runner_;
  ComparisonResult result_;
  std::uint64_t clock_ms_ = kComparisonStartMs;
  bool has_restored_stream_ = false;
  bool checking_data_ = false;
  bool diverged_ = false;  // a difference was found since the last reset
};

}  // namespace

ComparisonResult run_comparison(Choices& choices, ReferenceServer& server, const ComparisonOptions& options) {
  return Comparison(choices, server, options).run();
}

}  // namespace redraft::generator
