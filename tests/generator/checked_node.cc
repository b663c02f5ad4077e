#include "tests/generator/checked_node.h"

#include <algorithm>
#include <cctype>
#include <optional>
#include <utility>

#include "base/check.h"
#include "base/hex.h"
#include "resp/number.h"
#include "server/commands/waiters.h"

namespace redraft::generator {
namespace {

resp::Writer::Protocol protocol_of(bool resp3) {
  return resp3 ? resp::Writer::Protocol::kResp3 : resp::Writer::Protocol::kResp2;
}

// Checks the framing only. resp::read_reply would build a tree, and refuses the long doubles that INCREX returns.
bool is_one_reply(std::string_view bytes) {
  for (std::int64_t open = 1; open > 0; --open) {
    const std::size_t end = bytes.find("\r\n");
    if (end == std::string_view::npos || end == 0) return false;
    const char type = bytes.front();
    const std::optional<std::int64_t> count = resp::parse_int64(bytes.substr(1, end - 1));
    bytes.remove_prefix(end + 2);
    if (std::string_view("+-_,#(").find(type) != std::string_view::npos) continue;
    if (!count) return false;
    if (type == ':' || *count == -1) continue;
    if (type == '$' || type == '=') {
      const auto size = static_cast<std::size_t>(*count);
      if (size > bytes.size() || !bytes.substr(size).starts_with("\r\n")) return false;
      bytes.remove_prefix(size + 2);
    } else if (type == '*' || type == '~' || type == '%') {
      open += type == '%' ? 2 * *count : *count;
    } else {
      return false;
    }
  }
  return bytes.empty();
}

}  // namespace

std::string quote_words(std::span<const std::string_view> words, std::size_t word_max) {
  std::string line;
  for (const std::string_view word : words) {
    if (!line.empty()) line += ' ';
    const auto is_plain = [](unsigned char c) { return std::isgraph(c) != 0 && c != '"' && c != '\'' && c != '\\'; };
    const bool quoted = word.empty() || !std::ranges::all_of(word, is_plain);
    if (quoted) line += '"';
    for (const char c : word.substr(0, word_max)) {
      const auto byte = static_cast<unsigned char>(c);
      if (is_plain(byte) || c == ' ' || c == '\'') {
        line += c;
      } else {
        line += {'\\', 'x', kHexDigits[byte >> 4], kHexDigits[byte & 15]};
      }
    }
    if (word.size() > word_max) line += "...(" + std::to_string(word.size()) + " bytes)";
    if (quoted) line += '"';
  }
  return line;
}

CheckedNode::CheckedNode(std::unique_ptr<store::Store> store, std::uint64_t applied, std::uint64_t log_end,
                         Checks checks)
    : checks_(checks) {
  store->on_expired([this](std::uint32_t db, std::string_view name) {
    if (effects_ != nullptr) effects_->expired(db, name);
  });
  store->on_fields_expired([this](std::uint32_t db, std::string_view name, std::span<const std::string> fields, auto) {
    key_changed(db, name);
    if (effects_ != nullptr) effects_->fields_expired(db, name, fields);
  });
  store->observe_changes(this);
  state_.start(std::move(store), {}, raft::LogIndex{applied}, raft::Term{1}, raft::LogIndex{log_end});
  state_.scripts().set_watcher(this);
  indexes_.attach(*state_.store());
}

void CheckedNode::replicate(commands::Effects::Send send) {
  effects_ = std::make_unique<commands::Effects>(std::move(send));
  effects_->begin(store());
  effects_->guard_field_ttls();  // the mirror may be a Redis 7.0
}

void CheckedNode::apply(const raft::Entry& entry) {
  transcript_.clear();
  const Result<replica::Payload> payload = replica::read_payload(entry.payload.view());
  ensure(payload.ok(), "the generator writes valid entries");
  state_.apply(entry, &*payload);
  transcript_ += std::exchange(events_, {});
  if (store().waiters().any_ready()) record_violation("an entry serves all clients whose keys became ready", {});
}

void CheckedNode::read(const Read& read) {
  transcript_.clear();
  reply_.clear();
  reply_writer_.set_protocol(protocol_of(read.resp3));
  arguments_.assign(read.request.words.begin(), read.request.words.end());
  Random random(read.seed);
  commands::ReadWait wait;
  commands::Context context = state_.context(reply_writer_, random);
  context.command = read.request.command;
  context.arguments = arguments_;
  context.db = read.db;
  context.clock_ms = read.clock_ms;
  context.may_block = false;
  context.migration = read.migration;
  if (context.command->is(commands::kBlocking)) context.read_wait = &wait;

  reading_ = true;
  saw_node_local_reply_ = false;
  store().begin_read(read.clock_ms);
  commands::execute(context);
  static_cast<void>(store().end_read());
  const bool answered = !state_.scripts().take_wants_log() && !context.blocked;
  if (answered && on_reply_ && !is_one_reply(reply_)) {
    record_violation("a command writes exactly one reply", arguments_);
  }
  if (answered) record(context.command, reply_);
  transcript_ += std::exchange(events_, {});
  if (saw_node_local_reply_) transcript_.clear();
  command_ran(context.command, arguments_);
  reading_ = false;
}

void CheckedNode::expire(std::size_t count) {
  if (store().expire_due(count) == 0) return;
  if (effects_ != nullptr) effects_->flush();
  command_ran(nullptr, {});
}

void CheckedNode::expire_noted() {
  store().expire_noted();
  if (effects_ != nullptr) effects_->flush();
  command_ran(nullptr, {});
}

void CheckedNode::work_on_indexes(std::size_t steps) {
  indexes_.catch_up();
  if (indexes_.work_is_left()) indexes_.work(steps);
}

void CheckedNode::check_all() {
  record_violation(checker_.check_all(store()), {});
}

resp::Writer& CheckedNode::open(const replica::Applied& command) {
  reply_.clear();
  reply_writer_.set_protocol(protocol_of(speaks_resp3(command.header.connection)));
  return reply_writer_;
}

void CheckedNode::close(const replica::Applied& command, const replica::Ran& ran) {
  if (effects_ != nullptr) effects_->flush();
  const bool expects_reply = !ran.waits && command.header.id != commands::CommandId::kNone;
  if (on_reply_ && !(expects_reply ? is_one_reply(reply_) : reply_.empty())) {
    record_violation("a command writes exactly one reply, or none if it blocks", command.arguments);
  }
  // Do not record a transaction's array of replies, because its commands' replies were already recorded one by one. The
  // stored reply to a retried idempotent command is skipped too, because it may be such an array.
  const bool is_transaction = command.header.id == commands::CommandId::kTransaction;
  const commands::Command* const known = commands::find_command(command.header.id);
  if ((!is_transaction || !reply_.starts_with('*') || reply_ == "*-1\r\n") && ran.earlier_index == 0) {
    record(known, reply_);
  }
  command_ran(known, command.arguments);
}

void CheckedNode::queued_ran(const commands::Context&, const commands::Command& command, Arguments arguments,
                             std::string_view reply) {
  record(&command, reply);
  command_ran(&command, arguments);
}

void CheckedNode::script_called(const commands::Command& command, Arguments arguments, std::string_view reply) {
  saw_node_local_reply_ = saw_node_local_reply_ || has_node_local_reply(command);
  // These counts decide when a script ends, so they must be the same on all nodes.
  if (const store::Journal* const journal = store().journal(); journal != nullptr && !journal->is_legacy()) {
    transcript_ += "journal " + std::to_string(journal->bytes()) + " keys " + std::to_string(journal->old_key_count()) +
                   " work " + std::to_string(work_of(state_.scripts().machine())) + " at " + std::string(command.name) +
                   "\n";
  }
  if (on_reply_) on_reply_(command, reply);
  command_ran(&command, arguments);
}

void CheckedNode::run_on_node(const commands::Command&, Arguments, resp::Writer&) {
  fail("the generator queues no command that a node answers by itself");
}

resp::Writer* CheckedNode::waiting_client(const commands::Origin& origin) {
  blocked_client_writer_.set_protocol(protocol_of(speaks_resp3(origin.connection)));
  return &blocked_client_writer_;
}

void CheckedNode::notify(commands::Event, std::string_view name, std::string_view key, std::uint32_t db) {
  if (on_event_) on_event_(db, name, key);
  // Ignore "del" events, which can differ between nodes: a hash that loses its last live field while it still holds
  // expired fields is reported through `on_fields_expired` instead.
  if (name == "del") return;
  events_.append(name).append(" ").append(key).append("\r\n");
}

void CheckedNode::key_changed(std::uint32_t, std::string_view name) {
  if (reading_) record_violation("a read changes no key", arguments_);
  if (checks_ == Checks::kAfterEveryCommand) checker_.mark_changed(name);
}

void CheckedNode::record(const commands::Command* command, std::string_view reply) {
  if (command != nullptr && on_reply_) on_reply_(*command, reply);
  if (command == nullptr || !has_node_local_reply(*command)) transcript_.append(reply);
}

void CheckedNode::command_ran(const commands::Command* command, Arguments arguments) {
  if (checks_ == Checks::kNone) return;
  // Commands on consumer groups change a stream without notifying the store's observers.
  if (command != nullptr && command->is(commands::kWrite)) {
    key_positions_.clear();
    commands::find_key_positions(*command, arguments, key_positions_);
    for (const std::uint32_t position : key_positions_) checker_.mark_changed(arguments[position]);
  }
  record_violation(checker_.check(store()), arguments);
}

void CheckedNode::record_violation(std::string_view violation, Arguments arguments) {
  if (violation.empty() || !violation_.empty()) return;
  violation_ = "broken invariant: " + std::string(violation);
  if (!arguments.empty()) violation_ += ", after " + quote_words(arguments);
}

}  // namespace redraft::generator
