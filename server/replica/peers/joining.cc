#include "server/replica/peers/joining.h"

#include <fmt/core.h>

#include <algorithm>

namespace redraft::replica {
namespace {

constexpr std::uint64_t kContactMax_us = 3'000'000;  // for one address before the next one has its turn
constexpr std::uint64_t kAskAgain_us = 300'000;      // after "later"
constexpr std::uint64_t kRefusedAgain_us = 1'000'000;
constexpr std::size_t kContactsMax = 16;

}  // namespace

void Joining::begin(std::vector<MemberAddress> contacts) {
  if (!active_) {
    host_.log(LogLevel::kNotice,
              contacts.empty()
                  ? "Waiting to join a cluster: run CLUSTER MEET with this node's address on a member"
                  : fmt::format("Joining the cluster through the member at {}", to_text(contacts.front())));
  }
  active_ = true;
  contacts_.assign(contacts.begin(), contacts.end());
  next_us_ = now_us_;
}

void Joining::end() {
  active_ = false;
  if (contact_ != 0) channel_.drop_contact(contact_);
  contact_ = 0;
  contacts_.clear();
}

void Joining::dial(const MemberAddress& address) {
  if (contact_ != 0) channel_.drop_contact(contact_);
  ready_ = false;
  contact_ = channel_.dial_contact(address);
  next_us_ = now_us_ + kContactMax_us;
}

void Joining::turn(Time now) {
  now_us_ = now.monotonic_us;
  if (!active_ || now_us_ < next_us_ || contacts_.empty()) return;
  if (ready_ && channel_.ask_to_join(contact_)) {
    next_us_ = now_us_ + kAnswerMax_us;
    ready_ = false;  // no answer in time: the next address
    return;
  }
  if (contact_ != 0) std::rotate(contacts_.begin(), contacts_.begin() + 1, contacts_.end());
  dial(contacts_.front());
}

void Joining::ready(std::uint64_t contact) {
  if (!active_ || contact != contact_) return;
  ready_ = true;
  next_us_ = 0;  // asks in the next turn
}

void Joining::lost(std::uint64_t contact, const std::string& reason) {
  if (contact != contact_) return;
  ready_ = false;
  if (reason.empty()) return;
  say(fmt::format("Cannot join through the member at {}: {}{}", to_text(contacts_.front()), reason,
                  peer_port_hint(contacts_.front(), reason)));
  if (contacts_.size() > 1) next_us_ = std::min(next_us_, now_us_ + kAskAgain_us);
}

void Joining::invited(const std::string& address) {
  const std::optional<MemberAddress> member = parse_member_address(address);
  if (!active_ || !member) return;
  say(fmt::format("Invited to join by the member at {}", address));
  std::erase_if(contacts_, [&](const MemberAddress& known) { return known == *member; });
  contacts_.push_front(*member);
  if (contacts_.size() > kContactsMax) contacts_.pop_back();
  dial(*member);
}

void Joining::answered(std::uint64_t contact, const JoinAnswer& answer) {
  if (!active_ || contact != contact_) return;
  ready_ = true;  // the link is good for another question
  switch (answer.kind) {
    case JoinAnswer::Kind::kWelcome:
      return;  // membership.cc
    case JoinAnswer::Kind::kElsewhere: {
      const std::optional<MemberAddress> leader = parse_member_address(answer.text);
      next_us_ = now_us_ + kAskAgain_us;
      if (!leader || *leader == contacts_.front()) return;
      std::erase_if(contacts_, [&](const MemberAddress& known) { return known == *leader; });
      contacts_.push_front(*leader);
      dial(*leader);
      return;
    }
    case JoinAnswer::Kind::kLater:
      next_us_ = now_us_ + kAskAgain_us;
      return;
    case JoinAnswer::Kind::kRefused:
      say(fmt::format("The cluster refuses to add this node: {}", answer.text));
      next_us_ = now_us_ + kRefusedAgain_us;
      return;
  }
}

void Joining::say(const std::string& what) {
  if (what == said_) return;
  said_ = what;
  host_.log(LogLevel::kNotice, what);
}

}  // namespace redraft::replica
