#include <fmt/core.h>

#include <algorithm>
#include <limits>
#include <set>
#include <sstream>

#include "base/format_utc.h"
#include "resp/number.h"
#include "server/admin/handlers.h"
#include "server/commands/command.h"
#include "server/commands/glob.h"
#include "server/commands/letter_case.h"
#include "server/net/clock.h"
#include "server/net/disk_threads.h"
#include "server/tools/log_listing.h"
#include "server/tools/restore/archived_cluster.h"
#include "server/tools/utc_time.h"

namespace redraft::admin {
namespace {

struct LogFilter {
  std::uint64_t from_ms = 0;
  std::uint64_t to_ms = std::numeric_limits<std::uint64_t>::max();
  std::optional<std::string> key_pattern;
  std::vector<std::string> names;

  static Result<LogFilter> parse(const Arguments& arguments) {
    LogFilter filter;
    for (const auto& [name, time_ms] : {std::pair("--from", &filter.from_ms), std::pair("--to", &filter.to_ms)}) {
      if (!arguments.has(name)) continue;
      const std::string text = arguments.text(name);
      const std::optional<std::uint64_t> number = resp::parse_uint64(text);
      const std::optional<std::uint64_t> parsed = number ? number : tools::parse_time_with_zone(text);
      if (!parsed) return refusal(fmt::format("{} '{}' is not a valid time, or has no time zone", name, text));
      *time_ms = *parsed;
    }
    if (filter.from_ms > filter.to_ms) return refusal("--from is later than --to");
    if (arguments.has("--key")) filter.key_pattern = arguments.text("--key");
    std::istringstream names(arguments.text("--command"));
    for (std::string name; std::getline(names, name, ',');) filter.names.push_back(commands::lowercase(name));
    return filter;
  }

  [[nodiscard]] bool accepts(const tools::LogLine& line) const {
    if (line.index == 0) return true;  // the missing entries may have matched
    if (line.time_ms < from_ms || line.time_ms > to_ms || line.remark == "(clock)" || line.remark == "(fragment)") {
      return false;
    }
    if (line.remark.contains("unreadable")) return true;  // it may have matched
    const auto is_its_name = [&](const std::string& name) {
      const std::string own = commands::lowercase(line.words.empty() ? "" : line.words.front());
      return own == name || own.starts_with(name + "|");  // as in "config|set"
    };
    return (names.empty() || std::ranges::any_of(names, is_its_name)) && (!key_pattern || concerns_key(line));
  }

  [[nodiscard]] bool concerns_key(const tools::LogLine& line) const {
    const auto matches = [&](std::string_view key) {
      store::Steps steps(nullptr);
      return *key_pattern == "*" || commands::glob_matches(*key_pattern, key, steps);
    };
    if (line.words.size() == 2 && line.words[0] == tools::kCrossShardWrite) return matches(line.words[1]);
    const commands::Command* command = line.db ? commands::find_command(line.words) : nullptr;
    if (command == nullptr || !commands::arity_fits(*command, line.words.size())) return false;
    if (command->has(commands::kDeletesUnnamedKeys)) return true;
    std::vector<std::uint32_t> positions;
    commands::find_key_positions(*command, line.words, positions);
    return std::ranges::any_of(positions, [&](std::uint32_t position) { return matches(line.words[position]); });
  }
};

void add_line_json(const tools::LogLine& line, std::uint64_t shard, Json& json) {
  json.begin_object();
  if (shard != 0) json.name("shard").number(shard);
  if (line.index != 0) json.name("index").number(line.index);
  if (line.time_ms != 0) json.name("time").text(format_utc(line.time_ms));
  if (line.db) json.name("db").number(*line.db);
  json.name(line.words.empty() ? "remark" : "command").text(line.command_text()).end_object();
}

// Returns the time up to which the archive has all commands.
std::uint64_t archived_until_ms(const tools::ArchivedNode& node) {
  const std::vector<replica::RestorableRange> ranges = node.ranges();
  return ranges.empty() ? 0 : ranges.back().last_ms;
}

std::string describe_lag(std::uint64_t end_ms) {
  return fmt::format("The archive {}. Newer entries are not archived yet. --wait waits until running nodes add them",
                     end_ms == 0 ? "is empty" : "is complete up to " + format_utc(end_ms));
}

}  // namespace

Status search_log(const Arguments& arguments, Console& console) {
  const Result<LogFilter> filter = LogFilter::parse(arguments);
  if (!filter) return console.usage_error(filter.error().message);
  std::uint64_t shard = 0;        // unless the archives of several shards are searched
  std::set<std::uint64_t> begun;  // the shards whose first entry was seen
  const auto show = [&](const tools::LogLine& line) {
    if (line.index != 0 && begun.insert(shard).second && line.index > 1 &&
        (line.time_ms == 0 || line.time_ms > filter->from_ms)) {
      console.note(fmt::format("The log{} begins at index {}. Earlier commands cannot be searched",
                               shard == 0 ? "" : fmt::format(" of shard {}", shard), line.index));
    }
    if (!filter->accepts(line)) return;
    console.print((shard == 0 ? "" : fmt::format("{}:", shard)) + line.text());
    add_line_json(line, shard, console.json());
    console.flush_json();
  };
  const std::unique_ptr<FileSystem> files = posix_file_system();
  const std::string path = arguments.text("PATH");
  console.json().name("entries").begin_array();
  Status listed = Done{};
  const std::uint64_t wanted_ms = std::min(filter->to_ms, net::read_clocks().wall_ms);
  std::optional<std::uint64_t> archived_ms;
  if (files->exists(path + "/wal")) {
    listed = tools::list_directory(*files, path, show);
  } else {
    if (arguments.has("--wait")) tools::wait_until_archived(*files, {path}, wanted_ms);
    const auto cluster =
        tools::ArchivedCluster::find(*files, {.paths = {path}, .cluster = arguments.text("--cluster")});
    if (!cluster) listed = cluster.error();
    for (const std::string& note : cluster ? cluster->notes : std::vector<std::string>()) console.note(note);
    for (const auto& [number, nodes] : cluster ? cluster->shards : tools::ArchivesByShard()) {
      shard = cluster->shards.size() > 1 ? number : 0;
      const Result<const tools::ArchivedNode*> node = cluster->folder_for(*files, number, {});
      const Status searched = node ? tools::list_archive(*files, (*node)->path(), show) : node.error();
      if (listed) listed = searched;
      const std::uint64_t end_ms = node ? archived_until_ms(**node) : 0;
      archived_ms = std::min(archived_ms.value_or(end_ms), end_ms);
    }
  }
  console.json().end_array();
  if (archived_ms) console.json().name("archived_until_ms").number(*archived_ms);
  if (archived_ms && *archived_ms < wanted_ms) {
    if (arguments.has("--json")) {
      console.json().name("note").text(describe_lag(*archived_ms));
    } else {
      console.note(describe_lag(*archived_ms));
    }
  }
  if (!listed) console.set_exit_status(static_cast<int>(net::status_of_start(listed.error())));
  return listed;
}

}  // namespace redraft::admin
