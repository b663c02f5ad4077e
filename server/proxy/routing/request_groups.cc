#include "server/proxy/routing/request_groups.h"

#include <algorithm>
#include <array>
#include <stdexcept>
#include <utility>

#include "resp/number.h"
#include "resp/reply_reader.h"
#include "resp/request.h"
#include "server/commands/letter_case.h"
#include "server/commands/scripts.h"
#include "server/commands/shards/key_uses.h"
#include "server/commands/shards/shard_access.h"
#include "server/proxy/client/request_kinds.h"
#include "server/proxy_protocol/ids.h"
#include "server/store/scan_cursor.h"
#include "server/store/slot.h"

namespace redraft::proxy {
namespace {

using commands::CommandId;
using Target = RequestGroup::Target;

constexpr std::size_t kCopiedRequestMax = std::size_t{4} << 20;
constexpr std::size_t kReplaceableRequestMax = std::size_t{512} << 10;

bool names_main_port_client(const commands::Command& command, std::span<const std::string_view> arguments) {
  const auto is_per_node = [](std::string_view id) {
    return !protocol::is_proxied_id(resp::parse_uint64(id).value_or(UINT64_MAX));
  };
  if (command.id == CommandId::kClientUnblock) return is_per_node(arguments[2]);
  const bool has_filter = command.id == CommandId::kClientKill || command.id == CommandId::kClientList;
  for (std::size_t i = 2; has_filter && i + 1 < arguments.size(); i += 2) {
    if (commands::equals_ignoring_case(arguments[i], "id") && is_per_node(arguments[i + 1])) return true;
  }
  return false;
}

Target target_without_key(const commands::Command& command, std::span<const std::string_view> arguments) {
  using commands::Reach;
  if (command.reach == Reach::kAnyShard) return Target::kAnyShard;
  if (command.reach == Reach::kChannels) return Target::kChannels;
  if (command.reach == Reach::kLastWrite) return Target::kLastWrite;
  if (command.id == CommandId::kUnwatch) return Target::kWatches;
  const auto is_events = [](auto word) { return commands::equals_ignoring_case(word, "notify-keyspace-events"); };
  if (command.id == CommandId::kDebug && commands::debug_reach(arguments) == Reach::kEveryLeader)
    return Target::kEveryShard;
  const bool is_for_all = command.id == CommandId::kConfigSet
                              ? std::ranges::any_of(arguments, is_events)
                              : command.reach == Reach::kEveryLeader && !names_main_port_client(command, arguments);
  return is_for_all ? Target::kEveryShard : Target::kLocalShard;
}

std::optional<ReplyMode> reply_mode_named(std::string_view word) {
  if (commands::equals_ignoring_case(word, "on")) return ReplyMode::kOn;
  if (commands::equals_ignoring_case(word, "off")) return ReplyMode::kOff;
  if (commands::equals_ignoring_case(word, "skip")) return ReplyMode::kSkip;
  return std::nullopt;
}

bool changes_subscriptions(std::span<const std::string_view> arguments) {
  constexpr std::size_t kShortestName = std::string_view("subscribe").size();
  return arguments[0].size() >= kShortestName && command_of(arguments).changes_subscriptions();
}

// RESET goes to the own shard whatever precedes it, so it is always a group of its own.
bool is_reset(std::span<const std::string_view> arguments) {
  return arguments.size() == 1 && commands::equals_ignoring_case(arguments[0], "reset");
}

}  // namespace

std::optional<RequestGroup> RequestGrouper::next(bool joins_subscriptions) {
  RequestGroup group;
  bool complete = false;
  while ((!complete || (joins_subscriptions && group.only_subscriptions)) && !malformed_) {
    const std::string_view left = rest();
    const resp::RequestParser::Outcome outcome = parser_.parse(left);
    malformed_ = outcome == resp::RequestParser::Outcome::kError;
    if (malformed_) break;
    if (outcome == resp::RequestParser::Outcome::kRequest && group.count > 0 && is_reset(parser_.arguments())) break;
    const bool subscribes = outcome == resp::RequestParser::Outcome::kRequest && (complete || group.count == 0) &&
                            !in_transaction_ && changes_subscriptions(parser_.arguments());
    if (outcome == resp::RequestParser::Outcome::kRequest && complete && !subscribes) break;
    begin_ += parser_.consumed();
    if (outcome != resp::RequestParser::Outcome::kRequest) break;
    const std::string_view raw = left.substr(0, parser_.consumed());
    group.only_subscriptions = subscribes;
    complete = add(group, parser_.arguments(), raw);
    if (raw.size() > kCopiedRequestMax) move_request(group, raw.size());
    if (std::exchange(isolates_next_, false)) break;
  }
  if (begin_ >= input_.size() - begin_) input_.erase(0, std::exchange(begin_, 0));
  announced_size_ = rest().size() + parser_.needed();
  if (group.count == 0) return std::nullopt;
  group.exclusive = group.exclusive || !complete;
  group.batchable = group.batchable && group.count == 1 && !group.has_transaction;
  return group;
}

// Gives the group the input's buffer, of which the request that ends at `begin_` is the largest part.
void RequestGrouper::move_request(RequestGroup& group, std::size_t size) {
  std::string request = std::exchange(input_, input_.substr(begin_));
  request.resize(begin_);
  request.erase(0, std::exchange(begin_, 0) - size);
  move_to_end(group.bytes, std::move(request));
}

bool RequestGrouper::add(RequestGroup& group, Arguments arguments, std::string_view raw) {
  const commands::Command* const found = commands::find_command(arguments);
  const bool valid = found != nullptr && commands::arity_fits(*found, arguments.size());
  const commands::Command& command = valid ? *found : kUnknownCommand;
  // The proxy implements CLIENT REPLY for all shards together, so their connections always get ON.
  const bool sets_replies = command.id == CommandId::kClientReply;
  std::string substitute = sets_replies ? ConnectionState::substitute(command, arguments) : std::string();
  // In a transaction the proxy cannot turn replies off. The leader refuses the transaction for this unknown mode.
  if (in_transaction_ && !substitute.empty()) substitute = resp::encode_request({"CLIENT", "REPLY", "NOT-IN-MULTI"});
  if (!sets_replies) substitute = replace_forgery(command, arguments);
  // A leader may already have the beginning of a long request.
  if (!substitute.empty() && raw.size() > kReplaceableRequestMax) {
    throw std::length_error("a request for the proxy is too long");
  }
  if (raw.size() <= kCopiedRequestMax) append_to(group.bytes, substitute.empty() ? raw : substitute);
  group.command = &command;
  ++group.count;

  if (command.id == CommandId::kMulti) in_transaction_ = true;
  group.has_transaction = group.has_transaction || in_transaction_;
  if (!in_transaction_ && (command.id == CommandId::kFtCursorRead || command.id == CommandId::kFtCursorDel)) {
    group.target = Target::kCursor;
    group.slot =
        static_cast<std::uint32_t>(resp::parse_uint64(arguments[3]).value_or(0) % ShardDirectory::kCursorShards);
    group.exclusive = true;
    return true;
  }
  // An EXEC with arguments is refused, but also ends the transaction.
  if (command.id == CommandId::kDiscard || (found != nullptr && found->id == CommandId::kExec)) {
    if (!valid && !in_transaction_) group.target = Target::kWatches;  // it unwatches the keys even without MULTI
    in_transaction_ = false;
    group.exclusive = group.exclusive || command.id != CommandId::kExec || group.target != Target::kSlot;
    return true;
  }
  if (command.id == CommandId::kReset || command.id == CommandId::kQuit) {
    in_transaction_ = false;
    group.target = Target::kLocalShard;
    group.exclusive = true;
    if (command.id == CommandId::kReset) group.reply_mode = ReplyMode::kOn;
    return true;
  }
  if (command.id == CommandId::kMulti || command.id == CommandId::kClientOnce ||
      command.id == CommandId::kClientCaching) {
    return false;
  }
  if (valid && (command.where == commands::Where::kLeader || command.id == CommandId::kWatch)) {
    add_data_command(group, arguments);
    return !in_transaction_;
  }
  const Target target = target_without_key(command, arguments);
  const bool publishes = command.where == commands::Where::kForward;
  group.may_write = group.may_write || publishes || !valid;
  group.exclusive = group.exclusive || !(publishes || target == Target::kAnyShard);
  if (group.target != Target::kSlot && (!in_transaction_ || target == Target::kChannels)) group.target = target;
  if (command.id == CommandId::kDebug && !in_transaction_ &&
      commands::debug_reach(arguments) == commands::Reach::kKeys) {
    group.target = Target::kSlot;
    group.slot = store::slot_of(arguments[2]);
  }
  if (sets_replies && !in_transaction_) group.reply_mode = reply_mode_named(arguments[2]);
  return !in_transaction_;
}

void RequestGrouper::add_data_command(RequestGroup& group, Arguments arguments) {
  const commands::Command& command = *group.command;
  const bool is_script = commands::is_script_call(command);
  const bool is_watch = command.id == CommandId::kWatch;
  group.may_write = group.may_write || !(command.is(commands::kReadonly) || is_watch);
  group.has_script = group.has_script || (command.categories & commands::kScripting) != 0;
  positions_.clear();
  commands::find_key_positions(command, arguments, positions_);
  for (const std::uint32_t position : positions_) {
    const std::uint32_t slot = store::slot_of(arguments[position]);
    if (std::exchange(group.target, Target::kSlot) != Target::kSlot) group.slot = slot;
    group.spans_shards = group.spans_shards || slot != group.slot;
  }
  if (command.id == CommandId::kScan && !in_transaction_) {
    group.target = Target::kSlot;
    group.slot = store::kKeyCursor.slot_of(resp::parse_uint64(arguments[1]).value_or(0)) % store::kSlotCount;
  }
  group.exclusive = group.exclusive || is_watch || positions_.empty();
  const bool is_simple = !is_script && !command.is(commands::kBlocking) && command.id != CommandId::kMigrate &&
                         !command.has(commands::kReadsKeysByPattern);
  group.batchable = is_simple && !group.exclusive && (!group.spans_shards || commands::is_split_write(command));
}

std::size_t RequestGrouper::size_of_incomplete() const {
  return malformed_ ? SIZE_MAX : std::max(rest().size(), announced_size_);
}

// Looks only at the request's first two words, which are the command and its key in most cases.
RequestGroup RequestGrouper::describe_incomplete() const {
  constexpr std::size_t kPrefixMax = 1024;
  RequestGroup group;
  std::string_view prefix = rest().substr(0, kPrefixMax);
  prefix.remove_prefix(prefix.find('\n') + 1);
  const resp::ReplyRead name = resp::read_reply(prefix);
  if (name.outcome != resp::ReplyRead::Outcome::kReply) return group;
  const resp::ReplyRead key = resp::read_reply(prefix.substr(name.consumed));
  const std::array<std::string_view, 2> words{name.reply.text, key.reply.text};
  const commands::Command* const command = commands::find_command(words);
  if (command != nullptr && command->is(commands::kPubsub)) {
    group.target = Target::kChannels;
  } else if (command != nullptr && command->range.first == 1) {
    group.target = Target::kSlot;
    group.slot = store::slot_of(words[1]);
  }
  return group;
}

}  // namespace redraft::proxy
