#include "server/redis_link/replication.h"

#include <fmt/core.h>
#include <poll.h>
#include <time.h>

#include <algorithm>
#include <array>
#include <utility>

#include "base/check.h"
#include "resp/number.h"
#include "resp/request.h"
#include "server/commands/letter_case.h"
#include "server/http/info.h"
#include "server/net/say.h"
#include "server/redis_link/restore_command.h"
#include "server/redis_link/search_commands.h"

namespace redraft::redis_link {

using resp::encode_request;

namespace {

constexpr std::size_t kInputStep = std::size_t{1} << 20;  // bytes of the stream parsed between two polls of the source
constexpr std::chrono::milliseconds kShortPause{100};
constexpr std::chrono::seconds kLogInterval{60};   // how often to log a position that only pings have advanced
constexpr std::uint64_t kLoggedFailuresMax = 100;  // skipped keys and commands that are logged per connection

Error interrupted() {
  return {ErrorCode::kIo, "the link was stopped: this node is no longer the leader, or the source has changed"};
}

// EXEC only says that the transaction was discarded, so the reason is in the first error.
std::string_view first_error(const std::vector<resp::Reply>& replies) {
  const auto error = std::ranges::find(replies, resp::Reply::Type::kError, &resp::Reply::type);
  return error == replies.end() ? std::string_view("the transaction was aborted") : error->text;
}

// A cluster that replicated from itself would stay read-only, and keep replacing its data with an older copy.
Status check_other_cluster(std::string_view own_id, std::string_view source_id) {
  const std::string_view own_digits = own_id.substr(0, replica::local::kClusterDigitsInStreamId);
  if (own_digits.empty() || !source_id.starts_with(own_digits)) return Done{};
  return Error{ErrorCode::kInvalid, "the source is a node of this cluster, or a replica of one"};
}

}  // namespace

std::uint64_t monotonic_s() {
  timespec now{};
  clock_gettime(CLOCK_BOOTTIME, &now);
  return static_cast<std::uint64_t>(now.tv_sec);
}

Replication::Replication(const Options& options, int interrupt, Report report)
    : options_(options),
      interrupt_(interrupt),
      report_(std::move(report)),
      source_(options_.source, interrupt),
      node_(nullptr, interrupt) {}

// Keeps reading from the source while the node works, because a Redis disconnects a replica that does not read.
Result<std::vector<resp::Reply>> Replication::call_node(std::string_view pipeline, std::size_t count) {
  if (!node_.connected()) {
    if (Status connected = node_.connect_internal(options_.internal_socket); !connected) return connected.error();
  }
  return node_.exchange(pipeline, count, {.fd = [this] { return source_.fd(); }, .run = [this] { poll_source(); }});
}

Error Replication::run() {
  const Result<std::string> logged_now = query_position();
  if (!logged_now) return logged_now.error();
  logged_position_ = *logged_now;
  position_ = StreamPosition::parse(logged_position_);
  if (position_) view_.offset = position_->offset;
  const auto info = call_node(encode_request({"INFO", "replication"}), 1);
  if (!info) return info.error();
  own_id_ = http::Info(info->front().text).text("master_replid");
  Result<bool> attached = synchronize();
  if (attached && !*attached) attached = synchronize();
  if (!attached) return attached.error();
  say::notice("REPLICAOF: replicating from {}, starting at offset {}", source_name(), position_->offset);
  const Status ended = stream();
  return ended.ok() ? Error{ErrorCode::kIo, "the replication stream ended"} : ended.error();
}

std::string Replication::source_name() const {
  return options_.source.address.host + ":" + options_.source.address.port;
}

// Connects to the source and does a partial or a full resync. Returns false if the connection only transferred the RDB
// file, so that the caller must reconnect for the stream.
Result<bool> Replication::synchronize() {
  if (Status connected = source_.connect(); !connected) return connected.error();
  // Check that the source is not a node of this cluster. INFO reveals that before the source takes a snapshot. If
  // masteruser may not run INFO, the check is made on the reply to PSYNC.
  const Result<std::string> info = source_.info("replication");
  if (!info) return info.error();
  if (Status other = check_other_cluster(own_id_, http::Info(*info).text("master_replid")); !other)
    return other.error();
  const auto bloom_settings = source_.settings(BloomDefaults::kPattern);
  if (!bloom_settings) return bloom_settings.error();
  bloom_defaults_ = BloomDefaults(*bloom_settings);
  const bool has_position = position_.has_value();
  const Result<bool> rdb_only =
      !has_position && http::Info(*info).text("repl_backlog_active") == "0" ? detach_if_idle() : false;
  if (!rdb_only) return rdb_only.error();
  const Result<bool> dump = source_.psync(position_);
  if (!dump) return dump.error();
  ensure(position_.has_value(), "a source that accepts PSYNC has named a position");
  if (Status other = check_other_cluster(own_id_, position_->replid); !other) return other.error();
  if (!*dump) return true;
  if (has_position) {
    say::notice("REPLICAOF: {} refused a partial resync; starting a full resync", source_name());
  } else {
    say::notice("REPLICAOF: starting a full resync from {}", source_name());
  }
  if (Status loaded = load(); !loaded) return loaded.error();
  return !*rdb_only;
}

// Asks an idle source for the RDB file only, so that this node does not count as its replica during the load. A Redis
// that has never had a replica gives all its writes the offset 0, so its WAIT would count this node as soon as the RDB
// file is sent, whatever the node acknowledges. The source's backlog must hold all writes made during the load, so this
// is done only if the source is receiving no writes now.
Result<bool> Replication::detach_if_idle() {
  constexpr std::string_view kWrites = "rdb_changes_since_last_save";
  const Result<std::string> before = source_.info("persistence");
  if (!before) return before.error();
  if (!pause(-1, kShortPause)) return interrupted();
  const Result<std::string> after = source_.info("persistence");
  if (!after) return after.error();
  return http::Info(*before).text(kWrites) == http::Info(*after).text(kWrites) ? source_.request_rdb_only() : false;
}

// Returns the replication stream position that the cluster has committed. The query goes through the Raft log, so that
// any batch that was in flight has either been applied or never will be.
Result<std::string> Replication::query_position() {
  for (;;) {
    const auto replies = call_node(encode_request({"CLUSTER", "REPLICATED"}), 1);
    if (replies && replies->front().type == resp::Reply::Type::kBulk) return replies->front().text;
    if (!pause(-1, kShortPause)) return interrupted();
  }
}

bool Replication::pause(int fd, std::chrono::milliseconds time) const {
  std::array<pollfd, 2> polled{{{interrupt_, POLLIN, 0}, {fd, POLLIN, 0}}};
  return poll(polled.data(), polled.size(), static_cast<int>(time.count())) <= 0 || polled[0].revents == 0;
}

// ---- Full resync

Status Replication::load() {
  view_.syncing = true;
  view_.offset.reset();
  Result<MappedFile> dump = source_.receive_rdb([this](std::uint64_t received, std::uint64_t size) {
    view_.sync_bytes = std::max(received, size);
    view_.sync_bytes_read = received;
    report();
  });
  if (!dump) return dump.error();
  poll_source();  // from now on the source sees a replica that reads its stream
  Result<RdbFile> file = RdbFile::check(dump->bytes());
  if (!file) return file.error();
  const std::uint64_t databases = std::max(file->databases(), file->stream_db() + 1);
  if (databases > options_.databases) {
    return Error{ErrorCode::kInvalid, fmt::format("the source uses {0} databases, and this cluster has {1}: "
                                                  "bootstrap a new cluster with `databases {0}` or more",
                                                  databases, options_.databases)};
  }
  say::notice("REPLICAOF: loading an RDB file of {} bytes from {}; it replaces the cluster's data when complete",
              dump->bytes().size(), source_name());
  view_.sync_bytes = dump->bytes().size();
  position_->db = static_cast<std::uint32_t>(file->stream_db());
  Status loaded = load_items(*file);
  view_.syncing = false;
  return loaded;
}

Status Replication::load_items(RdbFile& file) {
  // During the load, the Raft log records a marker instead of a stream position, so a new leader that finds the marker
  // starts a full resync. The marker is unique to this load.
  const std::string load_id = "load " + std::to_string(Clock::now().time_since_epoch().count()) + " ";
  std::uint32_t db = 0;
  batch_.begin(db);
  batch_.add(encode_request({"CLUSTER", "REPLICATED", "BEGIN"}));
  std::vector<std::string> definitions;  // the commands that restore function libraries and indexes
  for (std::uint64_t number = 1;; ++number) {
    const Result<RdbItem> item = file.next();
    if (!item) return item.error();
    if (item->kind == RdbItem::Kind::kEnd) return finish_load(definitions);
    if (item->kind == RdbItem::Kind::kFunctions || item->kind == RdbItem::Kind::kIndex) {
      definitions.push_back(restore_command(*item));
      continue;
    }
    const bool left_out = item->kind == RdbItem::Kind::kLeftOut;
    if (left_out && item->reason.empty()) continue;  // an empty container, which Redis skips as well
    const auto item_db = static_cast<std::uint32_t>(item->db);
    if (batch_.empty()) {
      batch_.begin(item_db);
    } else if (item_db != db) {
      batch_.add(encode_request({"SELECT", std::to_string(item_db)}));
    }
    db = item_db;
    const std::string key = RdbItem::text(item->key);
    batch_.add(left_out ? Batch::left_out(fmt::format("'{}' of the RDB file is skipped: {}", key, item->reason))
                        : encode_request({"CLUSTER", "REPLICATED", "KEY", key, std::to_string(item->deadline_ms),
                                          dump_payload(*item)}));
    if (!batch_.full()) continue;
    if (Status logged = log_batch(load_id + std::to_string(number)); !logged) return logged;
    view_.sync_bytes_read = file.position();
    report();
  }
}

// The keys, the functions and the indexes are replaced in one transaction.
Status Replication::finish_load(std::span<const std::string> definitions) {
  batch_.add(encode_request({"CLUSTER", "REPLICATED", "END"}));
  batch_.add(encode_request({"FUNCTION", "FLUSH"}));
  batch_.add(encode_request({"SELECT", "0"}));  // indexes exist only in database 0
  for (const std::string& definition : definitions) batch_.add(definition);
  return log_batch(position_->text());
}

// ---- The stream

Status Replication::stream() {
  ensure(batch_.empty() && !view_.syncing, "the stream is read only after the whole dump is committed");
  view_.up = true;
  view_.offset = position_->offset;
  last_logged_ = Clock::now();
  for (;;) {
    poll_source();
    const std::size_t before = input_.size();
    if (Status read = source_.read_buffered(input_, kInputStep); !read) return read;
    const bool idle = input_.size() == before;
    if (Status processed = process_input(); !processed) return processed;
    if (!idle) continue;
    if (!source_.error().empty()) return Error{ErrorCode::kIo, source_.error()};
    if (!pause(source_.fd(), std::chrono::seconds(1))) return interrupted();
  }
}

Status Replication::process_input() {
  std::string_view rest = input_;
  for (;;) {
    const auto outcome = parser_.parse(rest);
    const std::string_view request = rest.substr(0, parser_.consumed());
    rest.remove_prefix(request.size());
    position_->offset += request.size();
    if (outcome == resp::RequestParser::Outcome::kError) {
      return Error{ErrorCode::kIo, fmt::format("the replication stream is invalid at offset {}: {}", position_->offset,
                                               parser_.error())};
    }
    if (outcome == resp::RequestParser::Outcome::kIncomplete) break;
    if (Status processed = process_command(parser_.arguments(), request); !processed) return processed;
    if (!batch_.full() || in_transaction_) continue;
    if (Status logged = log_batch(position_->text()); !logged) return logged;
  }
  input_.erase(0, input_.size() - rest.size());
  const bool stale = logged_position_ != position_->text() && Clock::now() - last_logged_ > kLogInterval;
  if (!in_transaction_ && (!batch_.empty() || stale)) {
    if (Status logged = log_batch(position_->text()); !logged) return logged;
  }
  if (in_transaction_) return Done{};
  ensure(batch_.empty(), "an offset is acknowledged only when all commands before it are committed");
  view_.offset = position_->offset;  // may be ahead of the offset in the Raft log, because pings are not logged
  source_.acknowledge(position_->offset, std::exchange(ack_requested_, false));
  return Done{};
}

Status Replication::process_command(std::span<const std::string_view> words, std::string_view request) {
  const auto is = [&](std::string_view name) { return commands::equals_ignoring_case(words[0], name); };
  if (is("ping")) return Done{};
  if (is("replconf")) {
    ack_requested_ = true;
    return Done{};
  }
  if (is("multi") || is("exec")) {
    in_transaction_ = is("multi");
    return Done{};
  }
  if (is("select") && words.size() == 2) {
    const std::uint64_t db = resp::parse_uint64(words[1]).value_or(options_.databases);
    if (db >= options_.databases) {
      return Error{ErrorCode::kInvalid,
                   fmt::format("the source writes to database {}, and this cluster has only {} databases", words[1],
                               options_.databases)};
    }
    position_->db = static_cast<std::uint32_t>(db);
    if (batch_.empty()) return Done{};
  } else if (batch_.empty()) {
    batch_.begin(position_->db);
  }
  std::optional<std::vector<std::string_view>> renamed = public_search_command(words);
  if (!renamed) renamed = bloom_defaults_.apply(words);
  batch_.add(renamed ? encode_request(*renamed) : std::string(request));
  return Done{};
}

// ---- Writing to the Raft log

Status Replication::log_batch(const std::string& to) {
  ensure(!in_transaction_, "a transaction of the source stays in one batch");
  std::vector<std::string> failures;
  bool warned = false;
  for (;;) {
    const auto replies = call_node(batch_.encode(logged_position_, to), batch_.replies());
    const Batch::Outcome outcome = replies ? batch_.evaluate(*replies, failures) : Batch::Outcome::kUnknown;
    if (outcome == Batch::Outcome::kCommitted) break;
    if (outcome == Batch::Outcome::kRewritten) continue;
    if (replies && !std::exchange(warned, true)) {
      say::warning("REPLICAOF: cannot commit the commands from {}, retrying: {}", source_name(), first_error(*replies));
    }
    const bool lacks_memory = replies && first_error(*replies).contains("OOM ");
    if (!pause(-1, lacks_memory ? std::chrono::seconds(1) : kShortPause)) return interrupted();
    const Result<std::string> logged_now = query_position();
    if (!logged_now) return logged_now.error();
    if (*logged_now == to) break;
    if (*logged_now != logged_position_) {
      return Error{ErrorCode::kIo, "the replication offset in the Raft log was changed by another link"};
    }
  }
  for (const std::string& failure : failures) {
    if (++view_.left_out > kLoggedFailuresMax) continue;
    say::warning("REPLICAOF: the data now differs from the source (see master_left_out): {}", failure);
  }
  batch_.clear();
  logged_position_ = to;
  last_logged_ = Clock::now();
  return Done{};
}

void Replication::poll_source() {
  source_.buffer_stream();
  report();
}

void Replication::report() {
  if (view_.read_offset != source_.received() || view_.syncing) view_.last_io_monotonic_s = monotonic_s();
  view_.read_offset = source_.received();
  report_(view_);
}

}  // namespace redraft::redis_link
