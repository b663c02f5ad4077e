// The functions of ConnectionState that keep a client's connections to several shards alike.

#include <algorithm>
#include <utility>

#include "resp/request.h"
#include "server/proxy/client/connection_state.h"
#include "server/proxy/client/reply_kinds.h"

namespace redraft::proxy {
namespace {

// Judges a pattern by the text before its first special character.
bool may_match_event_channel(std::string_view pattern) {
  const std::string_view literal = pattern.substr(0, pattern.find_first_of("*?[\\"));
  return literal.starts_with("__") || (literal.size() < pattern.size() && (literal.empty() || literal == "_"));
}

}  // namespace

ReplyMode ConnectionState::take_reply_mode() {
  const ReplyMode mode = replies_off_ ? ReplyMode::kOff : skips_this_ ? ReplyMode::kSkip : ReplyMode::kOn;
  replies_off_ = skips_this_ = false;
  return mode;
}

std::optional<ConnectionState::Step> ConnectionState::preparation() const {
  if (transaction_.too_long) return std::nullopt;
  Step step{.request = caching_ + once_, .replies = (caching_.empty() ? 0U : 1U) + (once_.empty() ? 0U : 1U)};
  if (!transaction_.open) return step;
  step.request += resp::encode_request({"MULTI"}) + transaction_.requests;
  step.replies += 1 + transaction_.count;
  if (!transaction_.aborted) return step;
  step.request += resp::encode_request({"DISCARD", "aborted"});  // every server refuses it
  ++step.replies;
  return step;
}

bool ConnectionState::subscribes_to(std::string_view name, bool is_pattern) const {
  return names_[is_pattern ? kPatterns : kChannels].contains(name);
}

std::vector<std::string_view> ConnectionState::event_subscriptions(Kind kind) const {
  const Names& names = names_[kind];
  std::vector<std::string_view> found;
  if (kind == kPatterns) {
    std::ranges::copy_if(names, std::back_inserter(found), may_match_event_channel);
    return found;
  }
  for (auto name = names.lower_bound("__"); name != names.end() && name->starts_with("__"); ++name) {
    if (is_event_channel(*name)) found.emplace_back(*name);
  }
  return found;
}

bool ConnectionState::needs_events_of_all_shards() const {
  return monitors_ || broadcasts_ || !event_subscriptions(kChannels).empty() || !event_subscriptions(kPatterns).empty();
}

void ConnectionState::copy_login(const ConnectionState& from) {
  login_ = from.login_;
  login_ticket_ = from.login_ticket_;
  resp3_ = from.resp3_;
  database_ = from.database_;
  settings_ = from.settings_;
  name_from_hello_ = from.name_from_hello_;
  no_touch_ = from.no_touch_;
  import_source_ = from.import_source_;
}

std::vector<std::string> ConnectionState::requests_to_match(const ConnectionState& wanted) const {
  std::vector<std::string> requests;
  if (login_ != wanted.login_) requests.push_back(wanted.login_);
  if (resp3_ != wanted.resp3_) requests.push_back(resp::encode_request({"HELLO", wanted.resp3_ ? "3" : "2"}));
  for (const auto& [name, request] : wanted.settings_) {
    const auto own = settings_.find(name);
    if (own == settings_.end() || own->second != request) requests.push_back(request);
  }
  if (database_ != wanted.database_) requests.push_back(resp::encode_request({"SELECT", wanted.database_}));
  if (!tracking_.empty() && wanted.tracking_.empty()) {
    requests.push_back(resp::encode_request({"CLIENT", "TRACKING", "OFF"}));
  }
  for (const std::string& request : wanted.tracking_) {
    if (std::ranges::find(tracking_, request) == tracking_.end()) requests.push_back(request);
  }
  if (!monitors_ && wanted.monitors_) requests.push_back(resp::encode_request({"MONITOR"}));
  return requests;
}

std::vector<std::string> ConnectionState::requests_to_subscribe(const ConnectionState& wanted) const {
  std::vector<std::string> requests;
  for (const Kind kind : {kChannels, kPatterns}) {
    const std::string_view command = kind == kPatterns ? "PSUBSCRIBE" : "SUBSCRIBE";
    for (const std::string& name : wanted.names_[kind]) {
      if (!names_[kind].contains(name)) requests.push_back(resp::encode_request({command, name}));
    }
  }
  return requests;
}

void ConnectionState::match_event_subscriptions(const ConnectionState& wanted,
                                                std::vector<std::string>& requests) const {
  for (const Kind kind : {kChannels, kPatterns}) {
    const std::string prefix = kind == kPatterns ? "P" : "";
    for (const std::string& name : names_[kind]) {
      const bool is_for_events = kind == kPatterns ? may_match_event_channel(name) : is_event_channel(name);
      if (!is_for_events || !wanted.names_[kind].contains(name))
        requests.push_back(resp::encode_request({prefix + "UNSUBSCRIBE", name}));
    }
    for (const std::string_view name : wanted.event_subscriptions(kind)) {
      if (!names_[kind].contains(name)) requests.push_back(resp::encode_request({prefix + "SUBSCRIBE", name}));
    }
  }
}

}  // namespace redraft::proxy
