#include "server/tools/importer.h"

#include <fmt/core.h>
#include <algorithm>
#include <cstdio>
#include <functional>
#include <thread>
#include <utility>

#include "base/check.h"
#include "resp/number.h"
#include "server/client/errors.h"
#include "server/redis_link/info_field.h"
#include "server/redis_link/open_items.h"
#include "server/redis_link/restore_command.h"

namespace redraft::tools {
namespace {

using client::ServerAddress;
using redis_link::Items;
using redis_link::RdbItem;

constexpr std::size_t kUnansweredMax = std::size_t{8} << 20;
constexpr std::size_t kShardBatchSize = std::size_t{2} << 20;
constexpr std::chrono::milliseconds kPause{200};
constexpr std::uint64_t kErrorsShown = 20;

// A node's free memory and disk space in bytes, where it has a limit.
struct FreeSpace {
  std::optional<std::uint64_t> memory;
  std::optional<std::uint64_t> disk;
};

FreeSpace free_space_in(const std::string& info) {
  const auto number = [&](std::string_view name) {
    return resp::parse_uint64(redis_link::info_field(info, name)).value_or(0);
  };
  FreeSpace space;
  const std::uint64_t memory_max = number("maxmemory");
  if (memory_max != 0 && info.find("maxmemory_policy:noeviction") != std::string::npos) {
    space.memory = memory_max - std::min(memory_max, number("used_memory_dataset"));
  }
  if (const std::uint64_t usable = number("raft_usable_memory_bytes"); usable != 0) {
    space.memory = std::min(space.memory.value_or(usable), usable - std::min(usable, number("used_memory_dataset")));
  }
  if (const std::uint64_t disk = number("raft_disk_free_bytes"); disk != 0) space.disk = disk;
  return space;
}

// Returns the main ports of all nodes that the text of INFO shards lists.
std::vector<ServerAddress> main_ports_in(std::string_view info) {
  constexpr std::string_view kLabel = ",addrs=";
  std::vector<ServerAddress> addresses;
  for (std::size_t at = info.find(kLabel); at != std::string_view::npos; at = info.find(kLabel)) {
    info.remove_prefix(at + kLabel.size());
    for (std::string_view list = info.substr(0, info.find_first_of(",\r")); !list.empty();) {
      const std::string_view text = list.substr(0, list.find(';'));
      list.remove_prefix(std::min(list.size(), text.size() + 1));
      if (const Result<ServerAddress> address = ServerAddress::parse(text)) addresses.push_back(*address);
    }
  }
  return addresses;
}

// Returns true for the reply to an FT.CREATE or FT.ALTER that has run before, such as one that was resent.
bool is_already_defined(const resp::Reply& reply) {
  return reply.text.find("Index already exists") != std::string::npos ||
         reply.text.find("Duplicate field") != std::string::npos;
}

}  // namespace

Status Importer::import() {
  const Result<redis_link::ImportInput> input = redis_link::open_all_items(options_.paths);
  if (!input) return Error{input.error().code, "Nothing was imported: " + input.error().message};
  const std::string& problem = input->coverage.problem;
  if (!problem.empty() && !options_.partial) {
    return Error{
        ErrorCode::kInvalid,
        fmt::format(
            "Nothing was imported: {}. Give one dump of each master, or add --partial to import these files anyway",
            problem)};
  }
  if (!problem.empty()) std::fprintf(stderr, "The import is partial: %s\n", problem.c_str());
  for (const std::string& note : input->coverage.notes) std::fprintf(stderr, "%s\n", note.c_str());
  Items& items = *input->items;
  last_answer_ = last_shown_ = std::chrono::steady_clock::now();
  Status loaded = check_server(items);
  if (loaded) loaded = load(items);
  if (loaded) loaded = check_evictions();
  show_progress(loaded ? items.size() : items.position(), items.size(), true);
  return loaded ? loaded : Error{loaded.error().code, "Import failed: " + loaded.error().message};
}

int Importer::run() {
  const Status loaded = import();
  if (!loaded) std::fprintf(stderr, "%s\n", loaded.error().message.c_str());
  return loaded.ok() && failed_ == 0 && left_out_ == 0 ? 0 : 1;
}

Status Importer::load(Items& items) {
  for (;;) {
    const Result<RdbItem> item = items.next();
    if (!item) return item.error();
    if (item->kind == RdbItem::Kind::kEnd) break;
    if (item->kind == RdbItem::Kind::kLeftOut) {
      leave_out(RdbItem::text(item->key), item->reason);
      continue;
    }
    add(*item);
    if (Status settled = settle(shards_ ? kShardBatchSize : kUnansweredMax); !settled) return settled;
    show_progress(items.position(), items.size(), false);
  }
  if (Status settled = settle(0); !settled) return settled;
  ensure(bytes_ == 0 && sent_ == 0, "no request is in flight at the end");
  ensure(keys_ + libraries_ + index_commands_ + failed_ == added_, "every request was answered exactly once");
  return Done{};
}

// Counts and reports a skipped item. An empty `reason` marks an empty collection, which is skipped silently as in
// Redis.
void Importer::leave_out(const std::string& name, const std::string& reason) {
  if (reason.empty()) return;
  if (++left_out_ > kErrorsShown) return;
  std::fprintf(stderr, "Skipped '%s': %s\n", name.c_str(), reason.c_str());
}

Status Importer::check_server(const Items& items) {
  while (!client_.connected()) {
    Status connected = connect();
    if (connected) break;
    if (!client::may_retry(connected.error())) return connected;
    restart(connected.error().message);
    if (std::chrono::steady_clock::now() - last_answer_ > options_.patience) return give_up();
  }
  if (Status found = find_shards(); !found) return found;
  request_max_ = std::min(setting("proto-max-bulk-len").value_or(request_max_),
                          setting("client-query-buffer-limit").value_or(request_max_));
  // If the user may not run CONFIG GET, a missing database is detected later, when SELECT fails.
  const std::optional<std::uint64_t> databases = setting("databases");
  const std::uint64_t needed = items.databases();
  if (!databases || *databases >= needed) return check_room(items.bytes());
  return Error{ErrorCode::kInvalid,
               fmt::format("the file needs {0} databases, and the server has {1}. Nothing was imported. "
                           "Bootstrap a new cluster with `databases {0}` or more",
                           needed, *databases)};
}

// A proxy port, which refuses CLUSTER commands, reports the memory and evictions of only one shard. The import
// therefore goes to the main ports.
Status Importer::find_shards() {
  if (count_shards(client_) == 1) return Done{};
  const Result<resp::Reply> reply = client_.call({"CLUSTER", "SHARDS"});
  if (!reply) return reply.error();
  std::vector<ServerAddress> nodes{address_};
  const bool is_proxy = reply->text.find("cluster support disabled") != std::string::npos;
  if (is_proxy) {
    const Result<resp::Reply> info = client_.call({"INFO", "shards"});
    if (!info) return info.error();
    nodes = main_ports_in(info->text);
    if (nodes.empty()) {
      return Error{ErrorCode::kInvalid, "this is a proxy port of several shards: give the main port of any node"};
    }
  } else if (reply->type == resp::Reply::Type::kError) {
    return Error{ErrorCode::kInvalid,
                 fmt::format("the cluster has several shards, and the server refused CLUSTER SHARDS: {}", reply->text)};
  }
  shards_.emplace(options_.login, std::move(nodes), options_.patience);
  const Result<std::uint64_t> evicted = shards_->count_evictions();
  if (evicted) return Done{};
  if (!is_proxy) return evicted.error();
  return Error{evicted.error().code,
               fmt::format("{} is a proxy port of several shards, so the import must reach their main ports: {}",
                           address_.text(), evicted.error().message)};
}

std::optional<std::uint64_t> Importer::setting(std::string_view name) {
  const Result<resp::Reply> reply = client_.call({"CONFIG", "GET", name});
  return reply && reply->elements.size() == 2 ? resp::parse_uint64(reply->elements[1].text) : std::nullopt;
}

// Fails if `bytes` exceeds the server's free memory or disk space. The size of an RDB file is a safe estimate, because
// its data almost never take less space on the server.
Status Importer::check_room(std::uint64_t bytes) {
  FreeSpace space;
  if (shards_) {
    const Result<ShardLoader::Replies> replies = shards_->ask_leaders({"INFO", "memory", "raft"});
    if (!replies) return replies.error();
    space = {0, 0};
    for (const auto& [shard, reply] : *replies) {
      const FreeSpace more = free_space_in(reply.text);
      space.memory = space.memory && more.memory ? std::optional(*space.memory + *more.memory) : std::nullopt;
      space.disk = space.disk && more.disk ? std::optional(*space.disk + *more.disk) : std::nullopt;
    }
  } else if (const Result<resp::Reply> reply = client_.call({"INFO", "memory", "raft"})) {
    space = free_space_in(reply->text);
  }
  const auto refuse = [&](std::uint64_t room, std::string_view limit) {
    return Error{ErrorCode::kInvalid,
                 fmt::format("the file has {} MiB of data, and the server has only {} MiB free {}. "
                             "Nothing was imported",
                             bytes >> 20, room >> 20, limit)};
  };
  if (space.memory && bytes > *space.memory)
    return refuse(*space.memory, "below maxmemory or the memory of its machine");
  if (space.disk && bytes > *space.disk) return refuse(*space.disk, "on disk");
  return Done{};
}

// Returns the number of keys that were evicted since the first call. Every node counts the same evictions, so the
// first node's count also serves after a change of leader. A node with a lower count has started later, and all of its
// evictions may belong to the import. A user who may not run INFO gets 0.
Result<std::uint64_t> Importer::count_evictions() {
  const Result<resp::Reply> reply = client_.call({"INFO", "stats"});
  if (!reply) return reply.error();
  if (!evicted_before_ && reply->type == resp::Reply::Type::kError) {
    std::fprintf(stderr, "Warning: the import cannot check whether the server evicts keys: %s\n", reply->text.c_str());
  }
  const std::uint64_t evicted = resp::parse_uint64(redis_link::info_field(reply->text, "evicted_keys")).value_or(0);
  if (!evicted_before_) evicted_before_ = evicted;
  return evicted >= *evicted_before_ ? evicted - *evicted_before_ : evicted;
}

// Fails if the server has evicted keys during the import. Under an eviction policy every RESTORE succeeds, but may
// evict keys that were imported earlier.
Status Importer::check_evictions() {
  const Result<std::uint64_t> evicted = shards_ ? shards_->count_evictions() : count_evictions();
  if (!evicted) {
    return Error{ErrorCode::kUnavailable,
                 fmt::format("cannot check whether keys were evicted: {}", evicted.error().message)};
  }
  if (*evicted == 0) return Done{};
  return Error{ErrorCode::kInvalid, fmt::format("the server evicted {} keys during the import, so some may be missing: "
                                                "raise maxmemory and import again",
                                                *evicted)};
}

void Importer::add(const RdbItem& item) {
  Request request;
  request.db = item.db;
  request.is_library = item.kind == RdbItem::Kind::kFunctions;
  request.is_index = item.kind == RdbItem::Kind::kIndex;
  request.name = request.is_library ? "(function library)" : RdbItem::text(item.key);
  request.bytes = redis_link::restore_command(item);
  if (request.bytes.size() > request_max_) {
    return leave_out(
        request.name,
        fmt::format("the value is too large: raise proto-max-bulk-len and client-query-buffer-limit to {}mb",
                    (request.bytes.size() >> 20) + 1));
  }
  ++added_;
  bytes_ += request.bytes.size();
  requests_.push_back(std::move(request));
}

Error Importer::give_up() const {
  return {ErrorCode::kIo,
          fmt::format("no progress for {} seconds; the last error was: {}", options_.patience.count(), trouble_)};
}

Status Importer::settle(std::size_t bytes_max) {
  if (shards_) {
    return bytes_ <= bytes_max ? Done{} : shards_->load(requests_, std::bind_front(&Importer::count_reply, this));
  }
  last_answer_ = std::chrono::steady_clock::now();  // time spent reading the file must not count toward the timeout
  for (;;) {
    if (std::chrono::steady_clock::now() - last_answer_ > options_.patience) return give_up();
    Status ready = client_.connected() ? Status(Done{}) : connect();
    if (ready) ready = send_new();
    if (!ready) {
      if (!client::may_retry(ready.error())) return ready;
      restart(ready.error().message);
      continue;
    }
    if (bytes_ <= bytes_max && (bytes_max != 0 || requests_.empty())) return Done{};
    const Result<resp::Reply> reply = client_.receive();
    if (reply) {
      take_reply(*reply);
    } else {
      restart(reply.error().message);
    }
  }
}

Status Importer::connect() {
  sent_ = 0;
  db_.reset();
  if (Status connected = options_.login.log_in(client_, address_); !connected) return connected;
  if (Status expected = options_.login.expect_cluster_of(client_); !expected) {
    client_.close();
    return expected;
  }
  const Result<std::uint64_t> evicted = count_evictions();
  return evicted ? Status(Done{}) : Status(evicted.error());
}

// Selects a database and waits for the reply, because no key may be sent before the server has confirmed the SELECT.
Status Importer::select(std::uint64_t db) {
  const Result<resp::Reply> reply = client_.call({"SELECT", std::to_string(db)});
  if (!reply) return reply.error();
  if (reply->type != resp::Reply::Type::kError) {
    db_ = db;
    return Done{};
  }
  if (not_executed(reply->text)) return Error{ErrorCode::kUnavailable, reply->text};
  return Error{ErrorCode::kInvalid, fmt::format("the server refused SELECT {}: {}", db, reply->text)};
}

Status Importer::send_new() {
  std::string bytes;
  for (; sent_ < requests_.size(); ++sent_) {
    const Request& request = requests_[sent_];
    if (db_ != request.db) {
      if (sent_ > 0) break;  // switch databases only after all earlier requests are answered
      if (Status selected = select(request.db); !selected) return selected;
    }
    bytes += request.bytes;
  }
  return client_.send(bytes);
}

void Importer::take_reply(const resp::Reply& reply) {
  ensure(sent_ > 0 && sent_ <= requests_.size(), "a reply belongs to a request that was sent on this connection");
  ensure(db_ == requests_.front().db, "a request runs in its own database");
  const bool refused = reply.type == resp::Reply::Type::kError;
  if (refused && reply.text.starts_with("MOVED ")) {
    const Result<ServerAddress> leader = ServerAddress::parse(reply.text.substr(reply.text.rfind(' ') + 1));
    if (leader) address_ = *leader;
    client_.close();
    return;
  }
  if (refused && not_executed(reply.text)) {
    restart(reply.text);
    if (reply.text.starts_with("READONLY")) find_leader();
    return;
  }
  last_answer_ = std::chrono::steady_clock::now();
  count_reply(requests_.front(), reply);
  requests_.pop_front();
  --sent_;
}

void Importer::count_reply(const Request& request, const resp::Reply& reply) {
  if (request.is_index && is_already_defined(reply)) {
    std::fprintf(stderr, "Kept the server's definition of the index '%s': %s\n", request.name.c_str(),
                 reply.text.c_str());
    ++index_commands_;
  } else if (reply.type == resp::Reply::Type::kError) {
    if (++failed_ <= kErrorsShown) {
      std::fprintf(stderr, "The server refused '%s': %s\n", request.name.c_str(), reply.text.c_str());
    }
  } else {
    ++(request.is_library ? libraries_ : request.is_index ? index_commands_ : keys_);
  }
  bytes_ -= request.bytes.size();
  sent_bytes_ += request.bytes.size();
}

void Importer::find_leader() {
  if (!connect()) return client_.close();
  const Result<resp::Reply> role = client_.call({"ROLE"});
  client_.close();
  if (!role || role->elements.size() < 3 || role->elements[0].text != "slave") return;
  address_ = {role->elements[1].text, role->elements[2].text};
}

void Importer::restart(const std::string& why) {
  if (trouble_ != why) std::fprintf(stderr, "Retrying the import after an error: %s\n", why.c_str());
  trouble_ = why;
  client_.close();
  std::this_thread::sleep_for(kPause);
}

void Importer::show_progress(std::uint64_t done, std::uint64_t size, bool last) {
  if (options_.progress) return options_.progress(done, size);
  const auto now = std::chrono::steady_clock::now();
  if (!last && now - last_shown_ < std::chrono::seconds(1)) return;
  const std::uint64_t moved = sent_bytes_ - std::exchange(shown_bytes_, sent_bytes_);
  const double seconds = std::chrono::duration<double>(now - std::exchange(last_shown_, now)).count();
  const std::uint64_t percent = size == 0 ? 100 : done * 100 / size;
  std::printf("%llu%%: imported %llu keys, %llu function libraries", static_cast<unsigned long long>(percent),
              static_cast<unsigned long long>(keys_), static_cast<unsigned long long>(libraries_));
  if (index_commands_ != 0) std::printf(", %llu index definitions", static_cast<unsigned long long>(index_commands_));
  if (failed_ != 0) std::printf(", %llu refused", static_cast<unsigned long long>(failed_));
  if (left_out_ != 0) std::printf(", %llu skipped", static_cast<unsigned long long>(left_out_));
  if (!last && seconds > 0) std::printf(", %.1f MB/s", static_cast<double>(moved) / 1e6 / seconds);
  std::printf("\n");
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
  const Result<ServerAddress> server = ServerAddress::parse(arguments[end - 1]);
  if (!server) return usage();
  options.server = *server;
  auto given = parse_tool_options(arguments.subspan(end), {}, {{"--partial", &options.partial}});
  if (!given) {
    std::fprintf(stderr, "%s\n", given.error().message.c_str());
    return usage();
  }
  options.login = std::move(*given);
  return Importer(std::move(options)).run();
}

}  // namespace redraft::tools
