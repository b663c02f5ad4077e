#include "server/net/proxy/connection_state.h"

#include <algorithm>

#include "resp/request.h"
#include "resp/writer.h"
#include "server/commands/letter_case.h"

namespace redraft::proxy {
namespace {

using commands::CommandId;
using commands::equals_ignoring_case;

// A longer open transaction is not remembered: when its connection is lost, EXEC says that it was discarded.
constexpr std::size_t kTransactionMax = std::size_t{1} << 20;

std::string lower(std::string_view text) {
  std::string result(text);
  std::ranges::transform(result, result.begin(), commands::to_lower);
  return result;
}

}  // namespace

bool ConnectionState::subscribed() const {
  return std::ranges::any_of(names_, [](const Names& names) { return !names.empty(); });
}

bool ConnectionState::concerns(const commands::Command& command) const {
  constexpr std::uint32_t kOurs = commands::kConnection | commands::kPubsubCategory | commands::kTransactionCategory;
  if (in_transaction_ || silent_ || skips_one_ || has_id_) return true;
  return command.id == CommandId::kMonitor || ((command.categories & kOurs) != 0 && command.id != CommandId::kPing);
}

std::size_t ConnectionState::replies_to(const commands::Command& command, Arguments arguments) const {
  if (command.name == "client|reply") return equals_ignoring_case(arguments[2], "on") ? 1 : 0;
  if (silent_ || skips_one_) return 0;
  if (in_transaction_) return 1;
  const std::size_t named = arguments.size() - 1;
  switch (command.id) {
    case CommandId::kSubscribe:
    case CommandId::kPsubscribe:
    case CommandId::kSsubscribe:
      return named;
    case CommandId::kUnsubscribe:
      return std::max<std::size_t>(1, named != 0 ? named : names_[kChannels].size());
    case CommandId::kPunsubscribe:
      return std::max<std::size_t>(1, named != 0 ? named : names_[kPatterns].size());
    case CommandId::kSunsubscribe:
      return std::max<std::size_t>(1, named != 0 ? named : names_[kShardChannels].size());
    default:
      return 1;
  }
}

bool ConnectionState::queues(const commands::Command& command) const {
  using enum CommandId;
  return in_transaction_ && command.id != kExec && command.id != kDiscard && command.id != kReset &&
         command.id != kQuit;
}

void ConnectionState::failed(const commands::Command& command) {
  skips_one_ = false;
  if (!in_transaction_) return forget_id();
  if (command.id == CommandId::kExec) return end_transaction();
  transaction_spoiled_ = true;
}

void ConnectionState::apply(const commands::Command& command, Arguments arguments) {
  skips_one_ = false;
  if (!in_transaction_ && command.id != CommandId::kMulti) forget_id();
  has_id_ = has_id_ || command.id == CommandId::kClientOnce;
  if (command.id == CommandId::kReset) {
    *this = ConnectionState();
  } else if (command.id == CommandId::kExec) {
    run_transaction();
  } else if (command.id == CommandId::kDiscard) {
    end_transaction();
  } else if (in_transaction_) {
    queue(command, arguments);
  } else if (command.name.starts_with("client|")) {
    apply_client(command.name.substr(7), arguments);
  } else {
    const Arguments names = arguments.subspan(1);
    switch (command.id) {
      case CommandId::kAuth:
        login_ = resp::encode_request(arguments);
        break;
      case CommandId::kHello:
        apply_hello(arguments);
        break;
      case CommandId::kSelect:
        database_ = arguments[1];
        break;
      case CommandId::kMonitor:
        monitors_ = true;
        break;
      case CommandId::kMulti:
        in_transaction_ = true;
        break;
      case CommandId::kWatch:
        watches_ = true;
        break;
      case CommandId::kUnwatch:
        watches_ = watch_broken_ = false;
        break;
      case CommandId::kSubscribe:
        subscribe(kChannels, names);
        break;
      case CommandId::kPsubscribe:
        subscribe(kPatterns, names);
        break;
      case CommandId::kSsubscribe:
        subscribe(kShardChannels, names);
        break;
      case CommandId::kUnsubscribe:
        unsubscribe(kChannels, names);
        break;
      case CommandId::kPunsubscribe:
        unsubscribe(kPatterns, names);
        break;
      case CommandId::kSunsubscribe:
        unsubscribe(kShardChannels, names);
        break;
      default:
        break;
    }
  }
}

void ConnectionState::apply_hello(Arguments arguments) {
  if (arguments.size() > 1) protocol_ = arguments[1];
  for (std::size_t i = 2; i < arguments.size(); ++i) {
    if (equals_ignoring_case(arguments[i], "auth") && i + 2 < arguments.size()) {
      login_ = resp::encode_request({"AUTH", arguments[i + 1], arguments[i + 2]});
      i += 2;
    } else if (equals_ignoring_case(arguments[i], "setname") && i + 1 < arguments.size()) {
      apply_client("setname", std::to_array<std::string_view>({"CLIENT", "SETNAME", arguments[i + 1]}));
      ++i;
    }
  }
}

void ConnectionState::apply_client(std::string_view subcommand, Arguments arguments) {
  peculiar_ = peculiar_ || subcommand == "reply" || subcommand == "no-touch";
  if (subcommand == "reply") {
    silent_ = equals_ignoring_case(arguments[2], "off") || (silent_ && equals_ignoring_case(arguments[2], "skip"));
    skips_one_ = !silent_ && equals_ignoring_case(arguments[2], "skip");
  } else if (subcommand == "once") {
    once_ = resp::encode_request(arguments);
  } else if (subcommand == "tracking") {
    tracking_ = equals_ignoring_case(arguments[2], "on") ? resp::encode_request(arguments) : std::string();
    tracks_for_another_ =
        std::ranges::any_of(arguments, [](auto word) { return equals_ignoring_case(word, "redirect"); });
  } else if (subcommand == "setname" || subcommand == "setinfo" || subcommand == "no-evict" ||
             subcommand == "no-touch" || subcommand == "maint_notifications") {
    const std::string name = std::string(subcommand) + (subcommand == "setinfo" ? lower(arguments[2]) : "");
    std::erase_if(details_, [&](const auto& detail) { return detail.first == name; });
    details_.emplace(name, resp::encode_request(arguments));
  }
}

void ConnectionState::subscribe(Kind kind, Arguments names) {
  names_[kind].insert(names.begin(), names.end());
}

void ConnectionState::unsubscribe(Kind kind, Arguments names) {
  if (names.empty()) names_[kind].clear();
  for (const std::string_view name : names) {
    if (const auto found = names_[kind].find(name); found != names_[kind].end()) names_[kind].erase(found);
  }
}

void ConnectionState::queue(const commands::Command& command, Arguments arguments) {
  transaction_changes_ = transaction_changes_ || !command.is(commands::kReadonly);
  if ((command.categories & commands::kConnection) != 0 && command.id != CommandId::kClientOnce) {
    queued_changes_.emplace_back(arguments.begin(), arguments.end());
  }
  if (transaction_spoiled_) return;
  transaction_.push_back(resp::encode_request(arguments));
  transaction_bytes_ += transaction_.back().size();
  transaction_spoiled_ = transaction_bytes_ > kTransactionMax;
  if (transaction_spoiled_) transaction_.clear();
}

void ConnectionState::run_transaction() {
  const std::vector<std::vector<std::string>> changes = std::exchange(queued_changes_, {});
  end_transaction();
  for (const std::vector<std::string>& change : changes) {
    const std::vector<std::string_view> words(change.begin(), change.end());
    apply(*commands::find_command(words), words);
    peculiar_ = true;
  }
}

void ConnectionState::end_transaction() {
  if (!in_transaction_) return;
  queued_changes_.clear();
  in_transaction_ = transaction_changes_ = transaction_spoiled_ = watches_ = watch_broken_ = false;
  transaction_.clear();
  transaction_bytes_ = 0;
  forget_id();
}

ConnectionState::Step ConnectionState::login() const {
  Step all{.request = login_, .replies = login_.empty() ? 0U : 1U};
  const auto add = [&all](std::string_view name, std::string_view value) {
    all.request += resp::encode_request({name, value});
    ++all.replies;
  };
  if (resp3()) add("HELLO", protocol_);
  if (!database_.empty()) add("SELECT", database_);
  return all;
}

std::vector<ConnectionState::Step> ConnectionState::rebuild() {
  std::vector<Step> steps;
  const auto add = [&](std::string request, std::size_t replies = 1) {
    if (!request.empty()) steps.push_back({std::move(request), replies});
  };
  watch_broken_ = watch_broken_ || watches_;
  watches_ = false;
  add(login_);
  if (resp3()) add(resp::encode_request({"HELLO", protocol_}));
  for (const auto& [name, request] : details_) add(request);
  if (!database_.empty()) add(resp::encode_request({"SELECT", database_}));
  add(tracking_);
  constexpr std::array<std::string_view, kKinds> kSubscribe{"SUBSCRIBE", "PSUBSCRIBE", "SSUBSCRIBE"};
  for (std::size_t kind = 0; kind < kKinds; ++kind) {
    if (names_[kind].empty()) continue;
    std::vector<std::string_view> words{kSubscribe[kind]};
    words.insert(words.end(), names_[kind].begin(), names_[kind].end());
    add(resp::encode_request(words), names_[kind].size());
  }
  if (monitors_) add(resp::encode_request({"MONITOR"}));
  add(once_);
  if (in_transaction_) add(resp::encode_request({"MULTI"}));
  for (const std::string& request : transaction_) steps.push_back({.request = request, .may_fail = true});
  // Refused by every server, so that EXEC discards what is left of the transaction.
  if (transaction_spoiled_)
    steps.push_back({.request = resp::encode_request({"DISCARD", "spoiled"}), .may_fail = true});
  if (silent_) add(resp::encode_request({"CLIENT", "REPLY", "OFF"}), 0);
  if (skips_one_) add(resp::encode_request({"CLIENT", "REPLY", "SKIP"}), 0);
  return steps;
}

}  // namespace redraft::proxy
