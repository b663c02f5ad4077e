#include "server/tools/transfer/importer.h"

#include <fmt/core.h>
#include <algorithm>
#include <cstdio>
#include <limits>
#include <utility>

#include "base/check.h"
#include "resp/number.h"
#include "resp/request.h"
#include "server/commands/glob.h"
#include "server/redis_link/open_items.h"
#include "server/redis_link/restore_command.h"
#include "server/tools/tool_options.h"

namespace redraft::tools {
namespace {

using redis_link::Items;
using redis_link::RdbItem;

// A round sends its requests piece by piece while it reads them from the file, and then waits for their replies.
constexpr std::size_t kPieceSize = std::size_t{256} << 10;
constexpr std::size_t kRoundSize = std::size_t{2} << 20;
constexpr std::uint64_t kErrorsShown = 20;

// Fails if `bytes` exceeds the leaders' free memory or disk space. The size of an RDB file is a safe estimate, because
// its data almost never take less space on the server.
Status check_free_space(const std::vector<http::Info>& leaders, std::uint64_t bytes) {
  double memory = 0;
  double disk = 0;
  for (const http::Info& info : leaders) {
    const auto limit = [&info](std::string_view name) {
      return info.number(name) == 0 ? std::numeric_limits<double>::infinity() : info.number(name);
    };
    double memory_max = std::min(limit("raft_usable_memory_bytes"), limit("raft_data_memory_max"));
    if (info.text("maxmemory_policy") == "noeviction") memory_max = std::min(memory_max, limit("maxmemory"));
    memory += std::max(0.0, memory_max - info.number("used_memory_dataset"));
    disk += limit("raft_disk_free_bytes");
  }
  for (const auto& [free, where] :
       {std::pair(memory, "below maxmemory or the memory of its machine"), std::pair(disk, "on disk")}) {
    if (static_cast<double>(bytes) <= free) continue;
    return Error{
        ErrorCode::kInvalid,
        fmt::format("the file has {} MiB of data, and the server has only {} MiB free {}. Nothing was imported",
                    bytes >> 20, static_cast<std::uint64_t>(free) >> 20, where)};
  }
  return Done{};
}

// Returns true for RediSearch's reply to an FT.CREATE or FT.ALTER that has run before, such as one that was resent.
bool is_already_defined(const std::string& reply) {
  return reply.contains("Index already exists") || reply.contains("Duplicate field");
}

// An operator may make room while the import waits.
Error retry_if_full(const Error& error) {
  return error.code == ErrorCode::kNoSpace ? client::not_yet(error.message) : error;
}

}  // namespace

Status Importer::import() {
  const Result<redis_link::ImportInput> input = redis_link::open_all_items(options_.paths);
  if (!input) return Error{input.error().code, "Nothing was imported: " + input.error().message};
  const std::string problem = options_.is_own_data ? "" : input->coverage.problem;
  if (!problem.empty() && !options_.partial) {
    return Error{
        ErrorCode::kInvalid,
        fmt::format(
            "Nothing was imported: {}. Give one dump of each master, or add --partial to import these files anyway",
            problem)};
  }
  if (!problem.empty()) std::fprintf(stderr, "The import is partial: %s\n", problem.c_str());
  for (const std::string& note : input->coverage.notes) {
    if (!options_.is_own_data) std::fprintf(stderr, "%s\n", note.c_str());
  }
  Items& items = *input->items;
  last_shown_ = std::chrono::steady_clock::now();
  Status loaded = retry([&] { return check_server(items); });
  if (loaded) loaded = load(items);
  // A request whose reply was lost may have created its key. The survey tells how many keys the cluster had before.
  const std::uint64_t own = std::min(found_at_retry_, counts_.existing - std::min(counts_.existing, options_.existing));
  counts_.existing -= own;
  counts_.keys += own;
  if (loaded && options_.action != Action::kSurvey) loaded = retry([&] { return check_evictions(); });
  show_progress(loaded ? items.size() : items.position(), items.size(), true);
  return loaded ? loaded : Error{loaded.error().code, "Import failed: " + loaded.error().message};
}

Status Importer::retry(const std::function<Status()>& attempt) {
  std::string reason;
  Status outcome = wait_.until([&] {
    Status done = router_.find_leaders();
    if (done) done = attempt();
    if (done || !client::may_retry(done.error())) return done;
    router_.forget_leaders(done.error());
    // A redirect is no fault, and must not hide why its target cannot be reached.
    const bool is_fault = done.error().code != ErrorCode::kRedirected;
    if (is_fault || reason.empty()) reason = done.error().message;
    if (is_fault && reported_.insert(reason).second) {
      std::fprintf(stderr, "Retrying the import after an error: %s\n", reason.c_str());
    }
    return done;
  });
  if (outcome || !client::may_retry(outcome.error())) return outcome;
  return Error{outcome.error().code, fmt::format("no progress for {} seconds; the last error was: {}",
                                                 options_.server.change_timeout.count(), reason)};
}

Result<std::vector<http::Info>> Importer::ask_leaders() {
  std::vector<http::Info> infos;
  for (std::size_t shard = 0; shard < router_.shards(); ++shard) {
    const Result<client::Client*> leader = router_.connect(shard);
    if (!leader) return leader.error();
    Result<http::Info> info = (*leader)->info();
    if (!info && client::may_retry(info.error())) return info.error();
    if (!info && reported_.insert(info.error().message).second) {
      std::fprintf(stderr, "Warning: the import cannot check whether the server evicts keys: %s\n",
                   info.error().message.c_str());
    }
    infos.push_back(info ? std::move(*info) : http::Info());
  }
  return infos;
}

Status Importer::check_server(const Items& items) {
  const Result<client::Client*> leader = router_.connect(0);
  if (!leader) return leader.error();
  // If the user may not run CONFIG GET, a missing database is detected later, when SELECT fails.
  const auto limit = [&leader](std::string_view name) {
    const Result<std::string> value = (*leader)->setting(name);
    return resp::parse_uint64(value ? *value : "").value_or(~std::uint64_t{0});
  };
  request_max_ = std::min(limit("proto-max-bulk-len"), limit("client-query-buffer-limit"));
  if (const std::uint64_t databases = limit("databases"); databases < items.databases()) {
    return Error{ErrorCode::kInvalid,
                 fmt::format("the file needs {0} databases, and the server has {1}. Nothing was imported. "
                             "Bootstrap a new cluster with `databases {0}` or more",
                             items.databases(), databases)};
  }
  const Result<std::vector<http::Info>> infos = ask_leaders();
  if (!infos) return infos.error();
  for (const http::Info& info : *infos) {
    evicted_before_[std::string(info.text("master_replid"))] = info.number("evicted_keys");
  }
  if (options_.action == Action::kSurvey) return Done{};
  return check_free_space(*infos, options_.bytes.value_or(items.bytes()));
}

// Fails if the server has evicted keys during the import. Under an eviction policy every RESTORE succeeds, but may
// evict keys that were imported earlier. All nodes of a group count the same evictions, so the first count also serves
// after a change of leader. A node with a lower count has started later, and all of its evictions may be the import's.
Status Importer::check_evictions() {
  const Result<std::vector<http::Info>> infos = ask_leaders();
  if (!infos) return Error{infos.error().code, "cannot check whether keys were evicted: " + infos.error().message};
  double evicted = 0;
  for (const http::Info& info : *infos) {
    const double before = evicted_before_[std::string(info.text("master_replid"))];
    const double now = info.number("evicted_keys");
    evicted += now >= before ? now - before : now;
  }
  if (evicted == 0) return Done{};
  return Error{ErrorCode::kInvalid,
               fmt::format("the server evicted {:.0f} keys during the import, so some may be missing: "
                           "raise maxmemory and import again",
                           evicted)};
}

Status Importer::load(Items& items) {
  while (!is_at_end_ || !requests_.empty()) {
    Status done = requests_.empty() ? read_piece(items) : retry([&] { return run_round(items); });
    if (!done) return done;
    show_progress(items.position(), items.size(), false);
  }
  ensure(bytes_ == 0 &&
             counts_.keys + counts_.libraries + counts_.index_commands + counts_.refused + counts_.existing == added_,
         "every request was answered exactly once");
  return Done{};
}

Status Importer::read_piece(Items& items) {
  for (const std::size_t wanted = bytes_ + kPieceSize; !is_at_end_ && bytes_ < wanted;) {
    const Result<RdbItem> item = items.next();
    if (!item) return item.error();
    is_at_end_ = item->kind == RdbItem::Kind::kEnd;
    if (!is_at_end_) add(*item);
  }
  return Done{};
}

void Importer::add(const RdbItem& item) {
  const std::string name = item.kind == RdbItem::Kind::kFunctions ? "(function library)" : RdbItem::text(item.key);
  const bool is_key = item.kind == RdbItem::Kind::kKey || item.kind == RdbItem::Kind::kLeftOut;
  store::Steps steps(nullptr);
  const auto matches = [&](const std::string& pattern) { return commands::glob_matches(pattern, name, steps); };
  if (!options_.patterns.empty() && !(is_key && std::ranges::any_of(options_.patterns, matches))) return;
  if (item.kind == RdbItem::Kind::kFunctions && options_.keeps_functions) return;
  if (item.kind == RdbItem::Kind::kLeftOut) return leave_out(name, item.reason);
  const bool is_survey = options_.action == Action::kSurvey;
  if (is_survey && !is_key) return;
  counts_.bytes += item.value.size();
  std::string bytes = is_survey ? resp::encode_request({"EXISTS", name})
                                : redis_link::restore_command(item, options_.action == Action::kReplace);
  if (bytes.size() > request_max_) {
    return leave_out(
        name, fmt::format("the value is too large: raise proto-max-bulk-len and client-query-buffer-limit to {}mb",
                          (bytes.size() >> 20) + 1));
  }
  ++added_;
  bytes_ += bytes.size();
  requests_.push_back({item.kind, item.db, name, std::move(bytes)});
}

// Counts and reports a skipped item. An empty `reason` marks an empty collection, which is skipped silently as in
// Redis.
void Importer::leave_out(const std::string& name, const std::string& reason) {
  if (reason.empty() || ++counts_.skipped > kErrorsShown) return;
  std::fprintf(stderr, "Skipped '%s': %s\n", name.c_str(), reason.c_str());
}

// Sends requests up to the first one for another database, and removes those that get a final reply. Sends to all
// shards before it reads any reply, so that they work in parallel. A failure on one shard does not discard the replies
// of the others.
Status Importer::run_round(Items& items) {
  const std::uint64_t db = requests_.front().db;
  std::vector<Share> shares(router_.shards());
  Status outcome = Done{};
  std::size_t sent = 0;
  for (bool sends_more = true; sends_more;) {
    for (; sent < requests_.size() && requests_[sent].db == db; ++sent) route(requests_[sent], shares);
    outcome = send_shares(shares, db);
    sends_more = outcome && sent == requests_.size() && bytes_ < kRoundSize && !is_at_end_;
    if (sends_more) outcome = read_piece(items);
    if (!outcome && !client::may_retry(outcome.error())) return outcome;
  }
  for (const Share& share : shares) {
    if (Status received = receive_replies(share); !received) outcome = received;
  }
  const auto is_answered = [](const Request& request) { return request.replies_missing == 0; };
  for (const Request& request : requests_) {
    if (is_answered(request)) count_reply(request);
  }
  if (std::erase_if(requests_, is_answered) > 0) wait_.progressed();
  return outcome;
}

void Importer::route(Request& request, std::vector<Share>& shares) const {
  const std::span<Share> receivers = request.kind == RdbItem::Kind::kFunctions
                                         ? std::span(shares)
                                         : std::span(shares).subspan(router_.shard_of(request.name), 1);
  request.replies_missing = receivers.size();
  request.refusal.clear();
  ++request.attempts;
  for (Share& share : receivers) {
    share.requests.push_back(&request);
    share.unsent += request.bytes;
  }
}

Status Importer::send_shares(std::vector<Share>& shares, std::uint64_t db) {
  Status outcome = Done{};
  for (std::size_t shard = 0; shard < shares.size(); ++shard) {
    if (shares[shard].unsent.empty()) continue;
    const Result<client::Client*> leader = router_.connect(shard, db);
    const Status sent = leader ? (*leader)->send(shares[shard].unsent) : leader.error();
    shares[shard].unsent.clear();
    shares[shard].leader = sent ? *leader : nullptr;
    if (!sent && (outcome || client::may_retry(outcome.error()))) outcome = sent;
  }
  return outcome;
}

// Returns the first error that may be retried. A later refusal is not final, because it may be a consequence: an alias
// needs its index.
Status Importer::receive_replies(const Share& share) {
  if (share.leader == nullptr) return Done{};
  Status outcome = Done{};
  for (Request* const request : share.requests) {
    const Result<resp::Reply> reply = share.leader->receive();
    if (!reply && outcome && client::may_retry(retry_if_full(reply.error()))) outcome = retry_if_full(reply.error());
    if (!share.leader->connected()) break;
    if (!reply && !outcome) continue;
    if (!reply) request->refusal = reply.error().message;
    request->exists = reply ? reply->integer == 1 : request->refusal.contains("BUSYKEY");
    --request->replies_missing;
  }
  return outcome;
}

void Importer::count_reply(const Request& request) {
  const bool is_index = request.kind == RdbItem::Kind::kIndex;
  if (options_.surveyed && request.refusal.empty()) options_.surveyed(request.db, request.name, request.exists);
  if (request.exists && request.kind == RdbItem::Kind::kKey) {
    ++counts_.existing;
    if (request.attempts > 1 && options_.action == Action::kKeepExisting) ++found_at_retry_;
  } else if (is_index && is_already_defined(request.refusal)) {
    std::fprintf(stderr, "Kept the server's definition of the index '%s': %s\n", request.name.c_str(),
                 request.refusal.c_str());
    ++counts_.index_commands;
  } else if (request.refusal.empty()) {
    ++(request.kind == RdbItem::Kind::kFunctions ? counts_.libraries
       : is_index                                ? counts_.index_commands
                                                 : counts_.keys);
  } else if (++counts_.refused <= kErrorsShown) {
    std::fprintf(stderr, "The server refused '%s': %s\n", request.name.c_str(), request.refusal.c_str());
  }
  bytes_ -= request.bytes.size();
  unshown_bytes_ += request.bytes.size();
}

void Importer::show_progress(std::uint64_t done, std::uint64_t size, bool last) {
  if (options_.progress) return options_.progress(done, size);
  const auto now = std::chrono::steady_clock::now();
  if (!last && now - last_shown_ < std::chrono::seconds(1)) return;
  const double megabytes = static_cast<double>(std::exchange(unshown_bytes_, 0)) / 1e6;
  const double seconds = std::chrono::duration<double>(now - std::exchange(last_shown_, now)).count();
  std::string line = fmt::format("{}%: imported {} keys, {} function libraries", size == 0 ? 100 : done * 100 / size,
                                 counts_.keys, counts_.libraries);
  if (counts_.index_commands != 0) line += fmt::format(", {} index definitions", counts_.index_commands);
  if (counts_.refused != 0) line += fmt::format(", {} refused", counts_.refused);
  if (counts_.skipped != 0) line += fmt::format(", {} skipped", counts_.skipped);
  if (!last) line += fmt::format(", {:.1f} MB/s", megabytes / seconds);
  std::puts(line.c_str());
  std::fflush(stdout);
}

std::optional<int> run_import_tool(std::span<const std::string> arguments) {
  if (arguments.empty() || arguments[0] != "--import") return std::nullopt;
  const auto usage = [] {
    std::fputs(
        "Usage: redraft-server --import FILE|DIR... HOST:PORT [--partial] [--user NAME] [--pass PASSWORD]\n"
        "       [--tls [--cacert FILE] [--cacertdir DIR] [--cert FILE --key FILE]]\n",
        stderr);
    return 1;
  };
  // The address is the last argument before the options.
  std::size_t end = 2;
  while (end < arguments.size() && !arguments[end].starts_with("--")) ++end;
  if (end < 3) return usage();
  Importer::Options options;
  for (const std::string& path : arguments.subspan(1, end - 2)) options.paths.push_back(path);
  const Result<client::ServerAddress> server = client::ServerAddress::parse(arguments[end - 1]);
  if (!server) return usage();
  auto given = parse_tool_options(arguments.subspan(end), {}, {{"--partial", &options.partial}});
  if (!given) {
    std::fprintf(stderr, "%s\n", given.error().message.c_str());
    return usage();
  }
  options.server = {*server, std::move(*given)};
  Importer importer(std::move(options));
  const Status imported = importer.import();
  if (!imported) std::fprintf(stderr, "%s\n", imported.error().message.c_str());
  return imported && importer.counts().refused + importer.counts().skipped == 0 ? 0 : 1;
}

}  // namespace redraft::tools
