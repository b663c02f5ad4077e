#include "server/proxy/routing/every_leader_request.h"

#include <algorithm>
#include <array>
#include <functional>
#include <set>
#include <tuple>

#include "resp/number.h"
#include "resp/reply_reader.h"
#include "resp/reply_scanner.h"
#include "resp/request.h"
#include "resp/writer.h"
#include "server/commands/letter_case.h"
#include "server/proxy_protocol/fields.h"
#include "server/proxy_protocol/ids.h"

namespace redraft::proxy {
namespace {

using LeaderReplies = std::map<ShardId, std::string>;

std::vector<std::string> words_of_request(std::string_view request) {
  auto parser = resp::RequestParser::without_limits();
  if (parser.parse(request) != resp::RequestParser::Outcome::kRequest) return {};
  return {parser.arguments().begin(), parser.arguments().end()};
}

std::uint64_t integer_in_reply(std::string_view reply) {
  reply.remove_prefix(1);
  return protocol::take_number(reply);
}

// Unless the replies can be merged, the client gets the one with the highest rank.
std::uint64_t rank_of_reply(std::string_view reply) {
  if (reply.starts_with("-NOTBUSY ") || reply.starts_with("-ERR No such client")) return 0;
  return reply.starts_with('-') ? UINT64_MAX : 1 + integer_in_reply(reply);
}

// One line of CLIENT LIST.
struct ListedClient {
  ShardId shard = kOwnShard;
  std::string line;

  [[nodiscard]] std::string_view field(std::string_view name) const {
    const std::size_t at = line.find(' ' + std::string(name) + '=');
    std::string_view rest = at == std::string::npos ? "" : std::string_view(line).substr(at + name.size() + 2);
    return protocol::take_word(rest);
  }
  [[nodiscard]] std::uint64_t number(std::string_view name) const {
    return resp::parse_uint64(field(name)).value_or(0);
  }
  [[nodiscard]] std::uint64_t id() const {
    std::string_view rest = std::string_view(line).substr(std::min<std::size_t>(line.size(), 3));  // after "id="
    return protocol::take_number(rest);
  }
  [[nodiscard]] auto activity() const {
    const std::string_view flags = field("flags");
    return std::tuple(number("sub") + number("psub") + number("ssub"), flags.find_first_of("bx") != std::string::npos,
                      number("watch"), ~number("idle"));
  }
};

// Returns the connections of each client, the most active one first. The key is the client's id, and for a client of a
// main port also its shard.
std::map<std::pair<std::uint64_t, ShardId>, std::vector<ListedClient>> listed_clients(const LeaderReplies& replies) {
  std::map<std::pair<std::uint64_t, ShardId>, std::vector<ListedClient>> clients;
  for (const auto& [shard, reply] : replies) {
    const std::string text = resp::read_reply(reply).reply.text;
    for (std::string_view rest = std::string_view(text).substr(reply.starts_with('=') ? 4 : 0); !rest.empty();) {
      ListedClient listed{shard, std::string(rest.substr(0, rest.find('\n')))};
      rest.remove_prefix(std::min(listed.line.size() + 1, rest.size()));
      std::vector<ListedClient>& connections =
          clients[{listed.id(), protocol::is_proxied_id(listed.id()) ? kOwnShard : shard}];
      connections.push_back(std::move(listed));
      if (connections.size() > 1 && connections.back().activity() > connections.front().activity()) {
        std::swap(connections.front(), connections.back());
      }
    }
  }
  return clients;
}

// Another shard's id for a client of its main port would name a different client in CLIENT KILL, so it is shown as 0.
std::string merge_client_lists(const LeaderReplies& replies) {
  std::string text;
  for (const auto& [key, connections] : listed_clients(replies)) {
    const std::string& line = connections.front().line;
    text += key.second == kOwnShard ? line : "id=0" + line.substr(std::min(line.find(' '), line.size()));
    text += '\n';
  }
  std::string reply;
  const bool resp3 = replies.begin()->second.starts_with('=');
  resp::Writer(reply, resp3 ? resp::Writer::Protocol::kResp3 : resp::Writer::Protocol::kResp2).verbatim("txt", text);
  return reply;
}

// An entry of a log, with the time by which it is sorted.
struct TimedEntry {
  std::int64_t time = 0;
  std::string_view bytes;
};

// `position` is that of the time among an entry's elements. An entry with fewer elements has it last.
std::vector<TimedEntry> newest_entries_first(const LeaderReplies& replies, std::size_t position) {
  std::vector<TimedEntry> entries;
  for (const auto& [shard, reply] : replies) {
    for (const std::string_view bytes : resp::split_array(reply)) {
      const std::vector<resp::Reply> fields = resp::read_reply(bytes).reply.elements;
      entries.push_back({fields.empty() ? 0 : fields[std::min(position, fields.size() - 1)].integer, bytes});
    }
  }
  std::ranges::stable_sort(entries, std::greater<>(), &TimedEntry::time);
  return entries;
}

// LATENCY LATEST has each event's name, newest time, newest latency and highest latency.
std::string merge_latest_latencies(const LeaderReplies& replies) {
  std::map<std::string, std::array<std::int64_t, 3>> events;
  for (const TimedEntry& entry : newest_entries_first(replies, 1)) {
    const std::vector<resp::Reply> fields = resp::read_reply(entry.bytes).reply.elements;
    if (fields.size() < 4) continue;
    const std::array numbers{fields[1].integer, fields[2].integer, fields[3].integer};
    std::int64_t& highest = events.try_emplace(fields[0].text, numbers).first->second[2];
    highest = std::max(highest, numbers[2]);
  }
  std::string reply;
  resp::Writer writer(reply, resp::Writer::Protocol::kResp2);
  writer.array(events.size());
  for (const auto& [name, numbers] : events) {
    writer.array(4);
    writer.bulk(name);
    for (const std::int64_t number : numbers) writer.integer(number);
  }
  return reply;
}

// Merges the replies to SLOWLOG GET, COMMANDLOG GET, ACL LOG or LATENCY HISTORY.
std::string merge_logs(const RequestGroup& group, const LeaderReplies& replies) {
  constexpr std::size_t kShownByDefault = 10;
  const bool is_history = group.command->merge == commands::Merge::kTimeSeries;
  const bool is_acl_log = group.command->container == commands::CommandId::kAcl;
  std::vector<TimedEntry> entries = newest_entries_first(replies, is_history ? 0 : is_acl_log ? SIZE_MAX : 1);
  if (is_history) {
    std::ranges::reverse(entries);
  } else {
    const std::vector<std::string> words = words_of_request(group.bytes);
    const std::size_t shown = words.size() < 3 ? kShownByDefault : resp::parse_uint64(words[2]).value_or(SIZE_MAX);
    entries.resize(std::min(entries.size(), shown));
  }
  std::string reply = '*' + std::to_string(entries.size()) + "\r\n";
  for (const TimedEntry& entry : entries) reply += entry.bytes;
  return reply;
}

// Merges the replies to MEMORY STATS.
std::string merge_memory_stats(const LeaderReplies& replies) {
  std::vector<std::pair<std::string, std::string_view>> fields;  // with the first leader's value
  std::map<std::string, std::int64_t> sums;
  for (const auto& [shard, reply] : replies) {
    resp::ReplyScanner scanner;
    for (std::string_view rest = std::string_view(reply).substr(reply.find('\n') + 1); !rest.empty();) {
      const std::string name = resp::read_reply(rest).reply.text;
      rest.remove_prefix(scanner.scan(rest));
      const std::string_view value = rest.substr(0, scanner.scan(rest));
      rest.remove_prefix(value.size());
      if (!sums.contains(name)) fields.emplace_back(name, value);
      sums[name] += resp::read_reply(value).reply.integer;
    }
  }
  const auto ratio = [&sums](const std::string& part, const std::string& whole) {
    return sums[whole] == 0 ? 0.0 : static_cast<double>(sums[part]) / static_cast<double>(sums[whole]);
  };
  sums["keys.bytes-per-key"] = static_cast<std::int64_t>(ratio("dataset.bytes", "keys.count"));
  const std::map<std::string, double> ratios{
      {"dataset.percentage", 100 * ratio("dataset.bytes", "total.allocated")},
      {"peak.percentage", 100 * ratio("total.allocated", "peak.allocated")},
      {"allocator-rss.ratio", ratio("allocator.resident", "allocator.allocated")},
      {"fragmentation", ratio("allocator.resident", "total.allocated")}};
  std::string reply;
  const bool resp3 = replies.begin()->second.starts_with('%');
  resp::Writer writer(reply, resp3 ? resp::Writer::Protocol::kResp3 : resp::Writer::Protocol::kResp2);
  writer.map(fields.size());
  for (const auto& [name, value] : fields) {
    writer.bulk(name);
    if (ratios.contains(name)) {
      writer.number(ratios.at(name));
    } else {
      value.starts_with(':') ? writer.integer(sums[name]) : writer.raw(value);
    }
  }
  return reply;
}

bool filters_clients(const RequestGroup& group) {
  const bool lists = group.command->id == commands::CommandId::kClientList;
  if (!lists && group.command->id != commands::CommandId::kClientKill) return false;
  const std::vector<std::string> words = words_of_request(group.bytes);
  return words.size() > 3 && !(lists && words.size() == 4 && commands::equals_ignoring_case(words[2], "id"));
}

std::set<std::string> filter_names(const RequestGroup& group) {
  const std::vector<std::string> words = words_of_request(group.bytes);
  std::set<std::string> names;
  for (std::size_t i = 2; i < words.size(); i += 2) names.insert(commands::lowercase(words[i]));
  names.erase("skipme");
  return names;
}

// Returns true if the filters match at most one client, and do not depend on which of its connections they see.
bool names_one_client(const RequestGroup& group) {
  const std::set<std::string> names = filter_names(group);
  return !names.empty() && std::ranges::includes(std::set<std::string>{"addr", "id"}, names);
}

// Returns true for a CLIENT KILL that any node can check, also for a client that is connected elsewhere or nowhere.
bool is_exact_kill(const RequestGroup& group) {
  return group.command->id == commands::CommandId::kClientKill &&
         std::ranges::includes(std::set<std::string>{"addr", "id", "user"}, filter_names(group));
}

}  // namespace

void EveryLeaderRequest::begin(const RequestGroup& group) {
  replies_.clear();
  if (std::exchange(step_, Step::kCommand) == Step::kSurveyed) return;
  left_out_.clear();
  lists_each_client_once_ = false;
  if (filters_clients(group)) step_ = Step::kSurvey;
}

std::string EveryLeaderRequest::request_for(ShardId shard, std::string_view request) const {
  if (step_ == Step::kSurvey) return resp::encode_request({"CLIENT", "LIST"});
  const auto ids = left_out_.find(shard);
  if (ids == left_out_.end()) return std::string(request);
  const std::vector<std::string> given = words_of_request(request);
  std::vector<std::string_view> words(given.begin(), given.end());
  words.emplace_back("NOT-ID");
  words.insert(words.end(), ids->second.begin(), ids->second.end());
  return resp::encode_request(words);
}

// The survey fails if the user may not run CLIENT LIST. The client then gets that error, unless it needs no survey.
bool EveryLeaderRequest::finish_survey(const RequestGroup& group) {
  if (step_ != Step::kSurvey) return false;
  step_ = Step::kSurveyed;
  const LeaderReplies listings = std::exchange(replies_, {});
  const auto failed = std::ranges::find_if(listings, [](const auto& one) { return one.second.starts_with('-'); });
  lists_each_client_once_ = failed == listings.end();
  if (!lists_each_client_once_) {
    if (names_one_client(group)) return true;
    step_ = Step::kCommand;
    replies_.insert(*failed);
    return false;
  }
  // The own shard gets an exact kill unchanged, because NOT-ID would keep it from reaching the absent clients.
  const bool prefers_own_shard = is_exact_kill(group);
  for (auto& [key, connections] : listed_clients(listings)) {
    const auto own = std::ranges::find(connections, kOwnShard, &ListedClient::shard);
    if (prefers_own_shard && own != connections.end()) std::iter_swap(own, connections.begin());
    for (std::size_t i = 1; i < connections.size(); ++i) {
      left_out_[connections[i].shard].push_back(std::to_string(key.first));
    }
  }
  return true;
}

std::string EveryLeaderRequest::merge(const RequestGroup& group) const {
  const auto rank = [](const auto& one) { return rank_of_reply(one.second); };
  const std::string& highest = std::ranges::max_element(replies_, {}, rank)->second;
  const commands::Command& command = *group.command;
  if (command.merge == commands::Merge::kMemoryFields && !highest.starts_with('-')) return merge_memory_stats(replies_);
  if (highest.starts_with('$') || highest.starts_with('=')) return merge_client_lists(replies_);
  if (highest.starts_with('*')) {
    return command.merge == commands::Merge::kLatestByEvent ? merge_latest_latencies(replies_)
                                                            : merge_logs(group, replies_);
  }
  if (!highest.starts_with(':')) return highest;
  if (command.merge == commands::Merge::kMinimum) return std::ranges::min_element(replies_, {}, rank)->second;
  if (command.merge != commands::Merge::kSum && !lists_each_client_once_) return highest;
  std::uint64_t sum = 0;
  for (const auto& [shard, reply] : replies_) sum += integer_in_reply(reply);
  return ':' + std::to_string(sum) + "\r\n";
}

}  // namespace redraft::proxy
