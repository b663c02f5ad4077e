// redraft-generate runs generated commands against the state machine, one episode for each seed.
#include <unistd.h>

#include <array>
#include <csignal>
#include <cstdio>
#include <ctime>
#include <fstream>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "resp/number.h"
#include "server/commands/migrate.h"
#include "tests/generator/checked_node.h"
#include "tests/generator/comparison.h"
#include "tests/generator/episode.h"

namespace redraft::generator {
namespace {

constexpr std::string_view kUsage =
    "usage: redraft-generate [--first SEED] [--seeds N | --commands N] [--redis PROGRAM] [--trace | --resp]\n"
    "                        [--no-modules]\n"
    "       redraft-generate [--first SEED] [--seeds N | --commands N] --compare PROGRAM [--only GLOB]\n"
    "                        [--record FILE] [--trace]\n"
    "  --first SEED     the first seed (1)\n"
    "  --seeds N        how many seeds to run (100); each runs about 4000 commands\n"
    "  --commands N     run as many seeds as this many commands need\n"
    "  --redis PROGRAM  start this redis-server, send it the replication stream and compare the data\n"
    "  --trace          print every command, reply and piece of background work\n"
    "  --resp           print the commands in RESP, for a test server: they include FLUSHALL and CONFIG SET\n"
    "  --no-modules     leave out the JSON, BF and FT commands, as --redis and --compare do\n"
    "  --compare PROGRAM  start this Redis 8.8 or Valkey 9.1, and compare replies, events and data\n"
    "  --only GLOB      compare only the commands whose name matches\n"
    "  --record FILE    write the commands and the real server's answers to this file\n";

struct ProgramOptions {
  std::uint64_t first = 1;
  std::uint64_t seeds = 100;
  std::uint64_t commands = ~std::uint64_t{0};
  std::string redis;
  std::string compare;
  std::string only;
  std::string record;
  bool trace = false;
  bool resp = false;
  bool no_modules = false;
};

std::optional<ProgramOptions> parse_options(const std::vector<std::string_view>& words) {
  ProgramOptions options;
  for (std::size_t i = 0; i < words.size(); ++i) {
    const std::string_view name = words[i];
    if (name == "--trace" || name == "--resp" || name == "--no-modules") {
      (name == "--trace" ? options.trace : name == "--resp" ? options.resp : options.no_modules) = true;
      continue;
    }
    if (++i == words.size()) return std::nullopt;
    const std::optional<std::uint64_t> number = resp::parse_uint64(words[i]);
    if (name == "--redis") {
      options.redis = words[i];
    } else if (name == "--compare") {
      options.compare = words[i];
    } else if (name == "--only") {
      options.only = words[i];
    } else if (name == "--record") {
      options.record = words[i];
    } else if (name == "--first" && number) {
      options.first = *number;
    } else if (name == "--seeds" && number) {
      options.seeds = *number;
    } else if (name == "--commands" && number) {
      options.commands = *number;
      options.seeds = ~std::uint64_t{0};
    } else {
      return std::nullopt;
    }
  }
  return options.trace && options.resp ? std::nullopt : std::optional(options);
}

// Prints commands so that one connection can send them all: blocking commands go inside MULTI, where they do not
// block, and MIGRATE, which would connect to another server, is left out.
class RespPrinter {
 public:
  void operator()(std::span<const std::string_view> words, bool internal) {
    const commands::Command* const command = internal ? nullptr : commands::find_command(words);
    if (command == nullptr || command->handler == commands::migrate) return;
    if (command->name == "multi" || command->name == "exec") in_multi_ = command->name == "multi";
    const bool wrap = command->is(commands::kBlocking) && !in_multi_;
    std::string bytes;
    if (wrap) append_resp(bytes, std::array<std::string_view, 1>{"multi"});
    append_resp(bytes, words);
    if (wrap) append_resp(bytes, std::array<std::string_view, 1>{"exec"});
    std::fwrite(bytes.data(), 1, bytes.size(), stdout);
  }

 private:
  bool in_multi_ = false;
};

void print_trace(std::span<const std::string_view> words, bool internal) {
  const std::string line =
      internal ? "  # " + std::string(words[0]) + " " + quote_words(words.subspan(1), 600) : quote_words(words, 600);
  std::puts(line.c_str());
  std::fflush(stdout);
}

// The message that tells how to repeat the current seed. It is prepared in advance, so that a signal handler can print
// it.
std::string repeat_line;

void report_crash(int signal) {
  static_cast<void>(!write(STDERR_FILENO, repeat_line.data(), repeat_line.size()));
  std::signal(signal, SIG_DFL);
  std::raise(signal);
}

void report_crashes() {
  // The sanitizers report SIGSEGV themselves.
#ifndef REDRAFT_SANITIZED
  std::signal(SIGSEGV, report_crash);
#endif
  for (const int signal : {SIGABRT, SIGFPE, SIGINT, SIGTERM}) std::signal(signal, report_crash);
}

int compare(const ProgramOptions& options) {
  Result<std::unique_ptr<ReferenceServer>> server = ReferenceServer::start(options.compare);
  if (!server) return std::fprintf(stderr, "%s\n", server.error().message.c_str()), 2;
  report_crashes();
  std::string recording;
  ComparisonOptions comparison;
  comparison.trace = options.trace;
  if (!options.only.empty()) comparison.only = options.only;
  if (!options.record.empty()) {
    comparison.recording = &recording;
    comparison.commands = 400;  // each seed uses only a few data types, so many short seeds cover more
  }

  std::uint64_t seeds = 0;
  std::uint64_t failed = 0;
  std::uint64_t commands = 0;
  for (; seeds < options.seeds && commands < options.commands; ++seeds) {
    const std::string seed = std::to_string(options.first + seeds);
    repeat_line = "repeat: redraft-generate --first " + seed + " --seeds 1 --trace --compare " + options.compare +
                  (options.only.empty() ? "" : " --only '" + options.only + "'") + "\n";
    Choices choices(options.first + seeds);
    const ComparisonResult result = run_comparison(choices, **server, comparison);
    commands += result.commands;
    if (result.differences.empty()) continue;
    ++failed;
    for (const std::string& difference : result.differences) {
      std::fprintf(stderr, "FAILED seed %s: %s\n", seed.c_str(), difference.c_str());
    }
    std::fputs(repeat_line.c_str(), stderr);
  }
  if (!options.record.empty() && !(std::ofstream(options.record, std::ios::binary) << recording << std::flush)) {
    return std::fprintf(stderr, "cannot write %s\n", options.record.c_str()), 2;
  }
  const std::string summary = std::to_string(commands) + " commands\n" + std::to_string(seeds - failed) + " passed, " +
                              std::to_string(failed) + " failed, 0 skipped\n";
  std::fputs(summary.c_str(), stdout);
  return failed == 0 ? 0 : 1;
}

int run(const ProgramOptions& options) {
  if (!options.compare.empty()) return compare(options);
  EpisodeOptions episode;
  episode.trace = options.trace;
  episode.dooms_requests = !options.resp;
  episode.with_modules = !options.no_modules;
  if (options.trace) episode.listener = print_trace;
  if (options.resp) episode.listener = RespPrinter();
  std::unique_ptr<RedisMirror> redis;
  if (!options.redis.empty()) {
    Result<std::unique_ptr<RedisMirror>> started = RedisMirror::start(options.redis);
    if (!started) return std::fprintf(stderr, "%s\n", started.error().message.c_str()), 2;
    redis = std::move(*started);
    episode.redis = redis.get();
  }
  report_crashes();

  std::uint64_t seeds = 0;
  std::uint64_t failed = 0;
  EpisodeResult total;
  for (; seeds < options.seeds && total.commands < options.commands; ++seeds) {
    const std::uint64_t seed = options.first + seeds;
    repeat_line = "repeat: redraft-generate --first " + std::to_string(seed) + " --seeds 1 --trace" +
                  (options.no_modules ? " --no-modules" : "") + (redis == nullptr ? "" : " --redis " + options.redis) +
                  "\n";
    Choices choices(seed);
    const EpisodeResult result = run_episode(choices, episode);
    total.commands += result.commands;
    total.snapshots += result.snapshots;
    if (result.failure.empty()) continue;
    ++failed;
    std::fprintf(stderr, "FAILED seed %s: %s\n%s", std::to_string(seed).c_str(), result.failure.c_str(),
                 repeat_line.c_str());
  }
  const std::string summary = std::to_string(total.commands) + " commands, " + std::to_string(total.snapshots) +
                              " snapshots restored, " + std::to_string(std::clock() / CLOCKS_PER_SEC) + " s of CPU\n" +
                              std::to_string(seeds - failed) + " passed, " + std::to_string(failed) +
                              " failed, 0 skipped\n";
  std::fputs(summary.c_str(), options.resp ? stderr : stdout);
  return failed == 0 ? 0 : 1;
}

}  // namespace
}  // namespace redraft::generator

int main(int count, char** arguments) {
  const auto options = redraft::generator::parse_options({arguments + 1, arguments + count});
  if (options) return redraft::generator::run(*options);
  std::fputs(redraft::generator::kUsage.data(), stderr);
  return 2;
}
