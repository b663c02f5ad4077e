#include "tests/sim/replay.h"

#include <algorithm>

#include "resp/number.h"
#include "server/commands/command.h"
#include "server/commands/command_command.h"
#include "server/commands/watch.h"
#include "server/replica/state/session_marks.h"

namespace redraft::sim {
namespace {

using commands::CommandId;
using Type = resp::Reply::Type;

std::uint64_t number(std::string_view text) {
  return static_cast<std::uint64_t>(resp::parse_int64(text).value_or(0));
}

bool is(const Command& command, std::string_view name) {
  return command.front() == name;
}

bool ends_watch(const Command& command) {
  return is(command, "EXEC") || command == Command{"DISCARD"};
}

// Returns the WATCH commands that have run and are in force at an EXEC.
std::vector<const Record*> watches_before(const Ledger::Connection& connection, std::size_t exec) {
  std::vector<const Record*> watches;
  for (std::size_t i = exec; i == exec || !ends_watch(connection[i].operation.command); --i) {
    const Record& record = connection[i];
    if (is(record.operation.command, "WATCH") && record.read) watches.push_back(&record);
    if (record.restored_watches) std::ranges::copy(*record.restored_watches, std::back_inserter(watches));
    if (record.restored_watches || i == 0) break;
  }
  return watches;
}

// A proxy's session logs such a read if a write follows it.
bool is_simple_read(const Command& command) {
  const commands::Command* const found =
      commands::find_command(std::vector<std::string_view>(command.begin(), command.end()));
  return found != nullptr && found->is(commands::kReadonly) && commands::is_simple(*found);
}

// EVALSHA's EVAL.
Command with_body(Command command, std::string_view body) {
  command[0] = "EVAL";
  command[1] = body;
  return command;
}

std::string one_line(const resp::Reply& reply) {
  std::string text = resp::to_string(reply);
  std::ranges::replace(text, '\n', ' ');
  return text.size() > 200 ? text.substr(0, 200) + "..." : text;
}

std::string describe(const Record& record) {
  return "client " + std::to_string(record.operation.client) + "'s " + to_text(record.operation.command) + " of " +
         std::to_string(record.operation.begin_us) + " us";
}

}  // namespace

Replay::Replay(Ledger& ledger, const WatchPlace& watch_place) : ledger_(ledger) {
  gather_reads();
  find_collisions(watch_place);
}

void Replay::find_collisions(const WatchPlace& watch_place) {
  std::map<std::size_t, std::set<std::string_view>> names;
  for (const auto& [name, connection] : ledger_.connections()) {
    for (const Record& record : connection) {
      const std::vector<std::string_view> arguments(record.operation.command.begin(), record.operation.command.end());
      const commands::Command* command = commands::find_command(arguments);
      if (command == nullptr) continue;
      for (const commands::FoundKey& key : commands::find_keys_with_flags(*command, arguments)) {
        const std::string_view found = arguments[key.position];
        names[watch_place(found)].insert(found);
      }
    }
  }
  for (const auto& [slot, alike] : names) {
    if (alike.size() > 1) colliding_.insert(alike.begin(), alike.end());
  }
}

void Replay::gather_reads() {
  for (auto& [name, connection] : ledger_.connections()) {
    for (std::size_t i = 0; i < connection.size(); ++i) {
      if (connection[i].read) reads_.push_back({*connection[i].read, &connection, i, &connection[i]});
      const Command& command = connection[i].operation.command;
      if (is(command, "EVAL")) tried_.emplace(Reference::digest(command[1]), command[1]);
    }
  }
  // Those that saw the same state have no order but that of time.
  std::ranges::stable_sort(reads_, [](const Read& a, const Read& b) {
    return std::tuple(a.place.index, a.place.commands, a.record->operation.begin_us) <
           std::tuple(b.place.index, b.place.commands, b.record->operation.begin_us);
  });
}

std::string Replay::here() const {
  return " at index " + std::to_string(index_);
}

void Replay::look_ahead(raft::EntryType type, const SharedBytes& payload) {
  raft::Entry entry;
  entry.type = type;
  entry.payload = payload;
  if (const auto decision = replica::SkipDecision::in_entry(entry))
    skips_.emplace(decision->place, decision->by_operator);
}

// Only transactions are poisoned here, and a run is shorter than the hour for which they are refused. If a command that
// is left out was answered, `finish` finds that it is nowhere in the log.
bool Replay::is_left_out(replica::CommandPlace place, const replica::CommandHeader& header,
                         const Arguments& arguments) {
  if (header.id == CommandId::kSkip) refused_.insert(skipped_[replica::SkipDecision::from_arguments(arguments)->place]);
  if (header.id != CommandId::kTransaction || skips_.empty()) return false;
  const auto skip = skips_.find(place);
  if (skip == skips_.end()) return refused_.contains(arguments[2]);
  skipped_[place] = arguments[2];
  if (!skip->second) refused_.emplace(arguments[2]);
  return true;
}

Verdict Replay::entry(std::uint64_t index, raft::EntryType type, std::string_view payload, raft::Term term) {
  if (undecided_) return std::nullopt;
  index_ = index;
  term_ = term.value;
  if (type != raft::EntryType::kConfiguration) {
    const Result<replica::Payload> read = replica::read_payload(payload);
    if (!read) return "entry " + std::to_string(index) + " has no payload";
    if (read->header.clock_ms < clock_ms_) return "the logical clock goes back" + here();
    clock_ms_ = read->header.clock_ms;
    level_ = read->header.feature_level;
    if (type == raft::EntryType::kTermStart) {
      waiters_.clear();
      fragments_.clear();
      closed_sessions_.clear();
    }
    reference_.begin_entry(index, clock_ms_, read->header.feature_level);
    replica::CommandReader reader(read->commands);
    replica::CommandHeader header;
    Arguments arguments;
    for (std::uint64_t i = 0; reader.next(header, arguments); ++i) {
      if (Verdict broken = run_reads(i)) return broken;
      seed_ = read->header.seed + i * 0x9e3779b97f4a7c15U;  // applying.cc
      if (is_left_out({index, i}, header, arguments)) continue;
      if (Verdict broken = apply(header, arguments, read->header.node)) return broken;
    }
  }
  return run_reads(replica::ReadPlace::kWhole);
}

// ---- Reads

Verdict Replay::run_reads(std::uint64_t commands) {
  while (next_read_ < reads_.size()) {
    const Read& read = reads_[next_read_];
    if (read.place.index > index_ || (read.place.index == index_ && read.place.commands > commands)) break;
    if (Verdict broken = run_read(read)) return broken;
    ++next_read_;
  }
  return std::nullopt;
}

Verdict Replay::run_read(const Read& read) {
  Record& record = *read.record;
  const Command& command = record.operation.command;
  if (is(command, "WATCH")) {
    record.watched_at = model_.changes();
    // A deadline that has passed is a change of before.
    for (std::size_t i = 1; i < command.size(); ++i) {
      static_cast<void>(model_.changed(command[i], clock_ms_));
      if (model_.has_deadline_in(command[i], clock_ms_, read.place.clock_ms)) record.watched_absent.insert(command[i]);
    }
    record.watched_at = model_.changes();
    return settle(record, reply::simple("OK"));
  }
  if (is(command, "EXEC")) return settle(record, run_transaction(*read.connection, read.number));
  if (is(command, "EVALSHA") && !reference_.keeps_script(command[1])) return run_unlogged_script(read);
  if (Reference::judges(command)) return settle(record, reference_.read(command, read.place.clock_ms));
  if (!Model::knows(command)) return std::nullopt;
  for (std::size_t i = 1; i < command.size(); ++i) {
    if (model_.has_deadline_in(command[i], clock_ms_, read.place.clock_ms)) {
      return describe(record) + " met a key that expires between the applied clock and its own" + here();
    }
  }
  const bool told = record.operation.fate == Fate::kDone;
  return settle(record, model_.execute(command, clock_ms_, told ? &record.operation.reply : nullptr));
}

// A script that never came to a write is known to the nodes that took it, and to nobody else. Where the client got no
// reply, nothing tells whether the node knew it.
Verdict Replay::run_unlogged_script(const Read& read) {
  Record& record = *read.record;
  const bool told = record.operation.fate == Fate::kDone;
  if (!told || record.operation.reply.text.starts_with("NOSCRIPT")) return settle(record, record.operation.reply);
  Command command = record.operation.command;
  if (const auto known = tried_.find(command[1]); known != tried_.end()) command = with_body(command, known->second);
  return settle(record, reference_.read(command, read.place.clock_ms));
}

// ---- Writes

Verdict Replay::apply(replica::CommandHeader& header, Arguments& arguments, std::uint64_t node) {
  if (is_in_ended_session(header)) return std::nullopt;
  const replica::Once once = replica::take_id(header, arguments);
  if (header.id == CommandId::kProxySession) end_session(header.connection, arguments);
  if (header.id == CommandId::kUnblockWaiter) return unblock(arguments);
  if (header.id == CommandId::kSetSetting && arguments[1] == store::Store::kWallOffset) {
    reference_.set_wall_offset(arguments[2]);
    model_.wall_offset_ms = resp::parse_int64(arguments[2]).value_or(0);
  }
  const bool from_client = header.id == CommandId::kTransaction || header.id == CommandId::kFragment ||
                           commands::find_command(header.id) != nullptr;
  if (!from_client) return std::nullopt;  // a node's own: settings, audits
  if (header.id == CommandId::kFragment) return apply_fragment(header, arguments, node);
  Ledger::Connection* connection = ledger_.find_logged(node, header.connection);
  Record* record = connection == nullptr ? nullptr : Ledger::at(*connection, header.number);
  if (record == nullptr) return "the log holds a command that nobody sent" + here();
  Command& sent = record->operation.command;
  if (header.id == CommandId::kEval && is(sent, "EVALSHA") && sent[1] == reference_.digest(arguments[1])) {
    sent = with_body(sent, arguments[1]);  // the log brings the script along
  }
  const bool whole = header.id != CommandId::kTransaction;
  const bool same = !whole || (arguments.size() == sent.size() &&
                               std::equal(arguments.begin() + 1, arguments.end(), sent.begin() + 1));
  if (!same) return describe(*record) + " is another command in the log" + here();
  if (!once.id.empty() && !record->deferred) return execute_once(*record, once.id);
  return execute(node, header.connection, header.number);
}

bool Replay::is_in_ended_session(replica::CommandHeader& header) const {
  const replica::SessionMark mark = replica::take_mark(header);
  return mark.term != 0 && (mark.term != term_ || closed_sessions_.contains(header.connection));
}

void Replay::end_session(std::uint64_t connection, const Arguments& arguments) {
  if (arguments[0] == replica::session_change::kScript) {
    return reference_.remember_script(arguments[1]);
  }
  if (arguments[0] == replica::session_change::kReplies || number(arguments[1]) != term_) return;
  std::erase_if(waiters_, [connection](const Waiter& one) { return one.connection == connection; });
  if (arguments[0] == replica::session_change::kClose) {
    closed_sessions_.insert(connection);
  } else {
    closed_sessions_.erase(connection);
  }
}

// INCR alone, and by the rule for ids: what was answered once is answered so again.
Verdict Replay::execute_once(Record& record, std::string_view text) {
  const std::string id(text);
  const std::uint64_t wall_ms = clock_ms_ + static_cast<std::uint64_t>(model_.wall_offset_ms);
  answers_.forget(wall_ms);
  store::IdempotencyTable::Answer answer;
  switch (answers_.look_up(*store::IdempotencyTable::read(id), wall_ms, answer)) {
    case store::IdempotencyTable::Use::kAnswered:
      return settle(record, answered_.at(id));
    case store::IdempotencyTable::Use::kNever:
      answers_.add(*store::IdempotencyTable::read(id), index_, false, {});
      answered_[id] = model_.execute(record.operation.command, clock_ms_, nullptr);
      return settle(record, answered_.at(id));
    default:
      return settle(record, record.operation.reply);  // an error that changes nothing
  }
}

Verdict Replay::apply_fragment(const replica::CommandHeader& header, const Arguments& arguments, std::uint64_t node) {
  const std::tuple key(node, header.connection, header.number);
  std::string& arrived = fragments_[key];
  const bool whole = header.details[1] == arrived.size();
  whole ? arrived.append(arguments[2]) : arrived.erase();
  if (arguments[1] != "1") return std::nullopt;
  replica::CommandHeader joined;
  Arguments ignored;
  const bool is_refused = replica::CommandReader(arrived).next(joined, ignored) && is_in_ended_session(joined);
  fragments_.erase(key);
  return whole && !is_refused ? execute(node, header.connection, header.number) : std::nullopt;
}

Verdict Replay::execute(std::uint64_t node, std::uint64_t connection_number, std::uint64_t place) {
  Ledger::Connection* connection = ledger_.find_logged(node, connection_number);
  Record* record = connection == nullptr ? nullptr : Ledger::at(*connection, place);
  if (record == nullptr) return "the log holds a command that nobody sent" + here();
  if (record->deferred) return std::nullopt;
  const Command& command = record->operation.command;
  if (is(command, "PING"))
    return settle(*record, command.size() == 1 ? reply::simple("PONG") : reply::bulk(command[1]));
  if (is(command, "BLPOP")) {
    const auto element = model_.pop_blocking(command, clock_ms_);
    if (element) return settle(*record, *element);
    waiters_.push_back({record, node, connection_number, place});
    return std::nullopt;
  }
  if (Reference::judges(command)) {
    if (is_simple_read(command)) return settle(*record, reference_.read(command, clock_ms_));
    return settle(*record, reference_.apply(command, {node, connection_number, place}, seed_));
  }
  const bool told = record->operation.fate == Fate::kDone;
  const resp::Reply expected = is(command, "EXEC")
                                   ? run_transaction(*connection, static_cast<std::size_t>(place - 1))
                                   : model_.execute(command, clock_ms_, told ? &record->operation.reply : nullptr);
  if (Verdict broken = settle(*record, expected)) return broken;
  return serve_waiters();
}

// ---- Transactions

resp::Reply Replay::run_transaction(Ledger::Connection& connection, std::size_t exec) {
  const Operation& operation = connection[exec].operation;
  const bool done = operation.fate == Fate::kDone;
  const std::vector<const Record*> watches = watches_before(connection, exec);
  if (operation.reply.text.ends_with(commands::kWatchLost)) return operation.reply;
  if (watch_broken(watches)) return reply::null_array();
  // Nobody knows then whether a transaction without an answer ran.
  if (may_be_nil(watches, /*is_logged=*/!connection[exec].read)) {
    if (done && operation.reply.type == Type::kNullArray) return operation.reply;
    undecided_ = undecided_ || !done;
  }
  std::size_t first = exec;
  while (first > 0 && !is(connection[first - 1].operation.command, "MULTI")) --first;
  std::vector<resp::Reply> replies;
  for (std::size_t i = first; i < exec; ++i) {
    const bool told = done && i - first < operation.reply.elements.size();
    if (is(connection[i].operation.command, "DEBUG")) {  // POISON, on a node that has survived it
      replies.push_back(reply::simple("OK"));
      continue;
    }
    replies.push_back(model_.execute(connection[i].operation.command, clock_ms_,
                                     told ? &operation.reply.elements[i - first] : nullptr));
  }
  return reply::array(std::move(replies));
}

// Below feature level 5, an entry takes a change of another key in the same place of the WATCH table for a change. The
// model cannot tell the expiry of a key that WATCH has found expired from a later write.
bool Replay::may_be_nil(const std::vector<const Record*>& watches, bool is_logged) {
  return std::ranges::any_of(watches, [&](const Record* watch) {
    const Command& command = watch->operation.command;
    return std::any_of(command.begin() + 1, command.end(), [&](const std::string& key) {
      if (is_logged && level_ < commands::kFifthLevel && colliding_.contains(key)) return true;
      return watch->watched_absent.contains(key) && model_.changed(key, clock_ms_) > watch->watched_at;
    });
  });
}

bool Replay::watch_broken(const std::vector<const Record*>& watches) {
  for (const Record* const watch : watches) {
    const Command& command = watch->operation.command;
    for (std::size_t k = 1; k < command.size(); ++k) {
      if (watch->watched_absent.contains(command[k])) continue;  // its end is no change
      if (model_.changed(command[k], clock_ms_) > watch->watched_at) return true;
    }
  }
  return false;
}

// ---- Waiters

Verdict Replay::serve_waiters() {
  for (auto waiter = waiters_.begin(); waiter != waiters_.end();) {
    const auto element = model_.pop_blocking(waiter->record->operation.command, clock_ms_);
    if (!element || element->type == Type::kError) {
      ++waiter;
      continue;
    }
    Record& record = *waiter->record;
    waiter = waiters_.erase(waiter);
    if (Verdict broken = settle(record, *element)) return broken;
  }
  return std::nullopt;
}

// A time-out or a client that is gone.
Verdict Replay::unblock(const Arguments& arguments) {
  const auto waiter = std::ranges::find_if(waiters_, [&](const Waiter& one) {
    return one.node == number(arguments[1]) && one.connection == number(arguments[2]) &&
           one.number == number(arguments[3]);
  });
  if (waiter == waiters_.end()) return std::nullopt;
  Record& record = *waiter->record;
  waiters_.erase(waiter);
  return settle(record, reply::null_array());
}

// ---- Verdicts

Verdict Replay::settle(Record& record, const resp::Reply& expected) {
  if (undecided_) return std::nullopt;
  const Operation& operation = record.operation;
  ++settled_;
  if (++record.settled > 1) return describe(record) + " takes effect a second time" + here();
  const bool changes_nothing = record.read || expected.type == Type::kError || expected.type == Type::kNullArray;
  if (operation.fate == Fate::kRefused && !changes_nothing) {
    return describe(record) + " was answered " + one_line(operation.reply) + " and takes effect" + here() +
           " (pitfall B10)";
  }
  if (operation.fate == Fate::kDone && operation.reply != expected) {
    return describe(record) + " was answered " + one_line(operation.reply) + " and the order of the log gives " +
           one_line(expected) + here();
  }
  if (operation.fate == Fate::kDone && operation.end_us < latest_begin_us_) {
    return describe(record) + " was answered at " + std::to_string(operation.end_us) + " us and stands" + here() +
           " behind " + latest_ + ", which began later";
  }
  if (operation.begin_us > latest_begin_us_) {
    latest_begin_us_ = operation.begin_us;
    latest_ = describe(record);
  }
  return std::nullopt;
}

// A leader that takes no writes answers a retry from its table of ids, without a log entry.
bool Replay::is_answered_by_id(const Command& previous, const resp::Reply& reply) const {
  if (previous.size() != 3 || !is(previous, "CLIENT") || previous[1] != "ONCE") return false;
  const auto first = answered_.find(previous[2]);
  return reply.text.starts_with("ONCELATE ") || (first != answered_.end() && first->second == reply);
}

Verdict Replay::finish() {
  if (undecided_) return std::nullopt;
  if (next_read_ != reads_.size()) {
    return describe(*reads_[next_read_].record) + " saw the state of entry " +
           std::to_string(reads_[next_read_].place.index) + ", which is not committed";
  }
  for (auto& [name, connection] : ledger_.connections()) {
    const Command* previous = nullptr;
    for (const Record& record : connection) {
      const Operation& operation = record.operation;
      const Command* const before = std::exchange(previous, &operation.command);
      if (operation.fate != Fate::kDone || record.settled != 0 || operation.reply.text == "QUEUED") continue;
      // What a node sees to be wrong by itself never comes into the log.
      const bool judged = Reference::judges(operation.command) && operation.reply.type != Type::kError;
      if (!judged && !Model::knows(operation.command) && !is(operation.command, "EXEC") &&
          !is(operation.command, "WATCH"))
        continue;
      if (before != nullptr && is_answered_by_id(*before, operation.reply)) continue;
      return describe(record) + " was answered " + one_line(operation.reply) + " and is nowhere in the log";
    }
  }
  return std::nullopt;
}

}  // namespace redraft::sim
