#include <fmt/core.h>

#include <algorithm>
#include <array>

#include "base/plain_text.h"
#include "server/admin/handlers.h"
#include "server/admin/status.h"
#include "server/commands/command.h"
#include "server/replica/settings/settings_table.h"
#include "server/replica/version.h"
#include "server/tools/output_file.h"

namespace redraft::admin {
namespace {

// A script chooses its error codes, and the error of a replication link may quote the source's data.
bool may_contain_data(const http::Info::Field& field) {
  constexpr std::array<std::string_view, 16> kOwnCodes{
      "BUSY",   "CLUSTERDOWN", "ERR",      "EXECABORT", "INDOUBT", "LOADING",  "MISCONF",  "MOVED",
      "NOAUTH", "NOPERM",      "NOSCRIPT", "OOM",       "POISON",  "READONLY", "TRYAGAIN", "WRONGTYPE"};
  constexpr std::string_view kPrefix = "errorstat_";
  if (field.name.starts_with(kPrefix)) return std::ranges::count(kOwnCodes, field.name.substr(kPrefix.size())) == 0;
  return field.name == "master_link_trouble";
}

std::string info_lines(const http::Info& info) {
  std::string lines;
  for (const http::Info::Field& field : info.fields()) {
    if (!may_contain_data(field)) lines += fmt::format("{}:{}\n", field.name, field.value);
  }
  return lines;
}

// A directive that this program does not know may be a secret of a newer release.
std::string setting_lines(const resp::Reply& settings) {
  std::string lines;
  for (std::size_t i = 0; i + 1 < settings.elements.size(); i += 2) {
    const std::string& name = settings.elements[i].text;
    const std::string& value = settings.elements[i + 1].text;
    const replica::Directive* directive = replica::find_directive(name);
    if (directive != nullptr && value == directive->text) continue;
    const bool is_secret = directive == nullptr || directive->is(replica::Directive::kSensitive);
    lines += fmt::format("{} {}\n", name, is_secret ? "(hidden)" : plain_text(value));
  }
  return lines;
}

// An entry of SLOWLOG GET has an id, a time, a duration and the command's words.
std::string slow_command_lines(const resp::Reply& log) {
  std::string lines;
  for (const resp::Reply& entry : log.elements) {
    if (entry.elements.size() < 4 || entry.elements[3].elements.empty()) continue;
    std::vector<std::string_view> words;
    for (const resp::Reply& word : entry.elements[3].elements) words.emplace_back(word.text);
    const commands::Command* command = commands::find_command(words);
    lines += fmt::format("time {}, {} us: {} with {} arguments\n", entry.elements[1].integer, entry.elements[2].integer,
                         command != nullptr ? command->name : "(renamed)", words.size() - 1);
  }
  return lines;
}

// Adds the parts that cannot be queried to `missing`.
std::string node_report(const Shard& shard, const Node& node, std::vector<std::string>& missing) {
  std::string text = fmt::format("\n======== Node {}{} at {}\n", node.member.id, shard.suffix(), node.member.address);
  if (!node.answered()) missing.push_back(fmt::format("{} ({})", shard.name_of(node), node.error));
  if (!node.answered()) return text + "The node cannot be queried: " + node.error + "\n";
  text += "\n---- INFO\n" + info_lines(node.info);
  Result<Client> client = Client::open(node.endpoint);
  const auto add = [&](std::string_view title, const Request& request, std::string (*format)(const resp::Reply&)) {
    const Result<resp::Reply> reply = client ? client->call(request) : client.error();
    if (!reply) missing.push_back(fmt::format("\"{}\" of {} ({})", title, shard.name_of(node), reply.error().message));
    text +=
        fmt::format("\n---- {}\n{}", title, reply ? format(*reply) : "Not available: " + reply.error().message + "\n");
  };
  add("Settings that differ from the defaults", {"CONFIG", "GET", "*"}, setting_lines);
  add("Slow commands", {"SLOWLOG", "GET", "128"}, slow_command_lines);
  add("Latency spikes", {"LATENCY", "LATEST"}, resp::to_string);
  return text;
}

}  // namespace

Status write_report(const Arguments& arguments, Console& console) {
  const std::string path = arguments.text("FILE", "redraft-report.txt");
  if (path == "-" || path == "/dev/stdout") console.free_standard_output();
  const Result<std::vector<Shard>> shards = open_shards(arguments);
  if (!shards) return shards.error();
  std::string text = fmt::format("Report of redraft-admin {} ({})\n\n{}\n", replica::kRedraftVersion,
                                 replica::kRedraftCommit, status_text(*shards, Health::of(*shards)));
  std::vector<std::string> missing;
  for (const Shard& shard : *shards) {
    if (!shard.cluster) missing.push_back(fmt::format("shard {}", shard.summary.id));
    for (const Node& node : shard.nodes()) text += node_report(shard, node, missing);
  }
  tools::OutputFile file(path);
  Status done = file.open();
  if (done) done = file.write(text);
  if (done) done = file.finish();
  if (!done) return done;
  if (path != "-") console.print("Wrote " + path);
  console.print("The report has no server logs, because those may name keys. Read them before you attach them.");
  console.json().name("file").text(path).name("bytes").number(text.size()).name("missing").begin_array();
  for (const std::string& part : missing) {
    console.note("Warning: the report lacks " + part);
    console.json().text(part);
  }
  console.json().end_array();
  return Done{};
}

}  // namespace redraft::admin
