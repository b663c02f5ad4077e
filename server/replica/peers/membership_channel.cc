#include "server/replica/peers/membership_channel.h"

#include <algorithm>
#include <utility>

#include "base/little_endian.h"
#include "server/replica/peers/peer_frames.h"

namespace redraft::replica {

std::uint64_t MembershipChannel::dial_contact(const MemberAddress& address) {
  const std::uint64_t number = next_contact_++;
  contacts_[number].address = address;
  addresses_.add_contact(number, address);
  return number;
}

void MembershipChannel::drop_contact(std::uint64_t number) {
  contacts_.erase(number);
  addresses_.remove_contact(number);
}

void MembershipChannel::contact_ready(const PeerLink& link) {
  const auto contact = contacts_.find(link.dialled_node);
  if (contact == contacts_.end() || link.lane != Lane::kControl) return;
  contact->second.link = link.id;
  listener_->contact_ready(contact->first, link.peer);
}

void MembershipChannel::contact_closed(std::uint64_t number, const std::string& reason, bool rejected) {
  const auto contact = contacts_.find(number);
  if (contact == contacts_.end()) return;
  contact->second.link.reset();
  listener_->contact_lost(number, reason, rejected);
}

bool MembershipChannel::dial_failed(std::uint64_t number, const std::string& reason) {
  if (!contacts_.contains(number)) return false;
  listener_->contact_lost(number, reason, false);
  return true;
}

bool MembershipChannel::ask_to_join(std::uint64_t number) {
  const auto contact = contacts_.find(number);
  return contact != contacts_.end() && contact->second.link && table_.send(*contact->second.link, kJoin, {});
}

bool MembershipChannel::invite(std::uint64_t number) {
  const auto contact = contacts_.find(number);
  if (contact == contacts_.end() || !contact->second.link) return false;
  const std::string& host = contact->second.address.host;
  std::string body;
  body.push_back(static_cast<char>(host.size() & 0xffU));
  body.push_back(static_cast<char>(host.size() >> 8U));
  body += host + to_text(own_.get());
  return table_.send(*contact->second.link, kInvite, body);
}

bool MembershipChannel::answer_join(LinkId link, const JoinAnswer& answer) {
  std::string body(1, static_cast<char>(answer.kind));
  append_little<std::uint64_t>(body, answer.node);
  body.append(reinterpret_cast<const char*>(answer.cluster.data()), answer.cluster.size());
  body += answer.text;
  return table_.find(link) != nullptr && table_.send(link, kJoinAnswer, body);
}

bool MembershipChannel::ask_change(std::uint64_t leader, std::uint64_t request, const ChangeRequest& change) {
  std::string body;
  append_little<std::uint64_t>(body, request);
  body.push_back(static_cast<char>(change.kind));
  body.push_back(change.force ? 1 : 0);
  for (const std::uint64_t node : change.nodes) append_little<std::uint64_t>(body, node);
  return table_.send_to(leader, kChange, body);
}

bool MembershipChannel::refuse_change(std::uint64_t node, std::uint64_t request, const std::string& error) {
  std::string body;
  append_little<std::uint64_t>(body, request);
  return table_.send_to(node, kChangeAnswer, body + error);
}

bool MembershipChannel::receive(PeerLink& link, char kind, std::string_view body) {
  switch (kind) {
    case kRefusal:
      if (!body.empty()) {
        const auto why = static_cast<Refusal>(body.front());
        link.refused = true;
        listener_->refused(why, std::string(body.substr(1)));
      }
      return true;
    case kJoin:
      if (link.peer.node.value == 0) listener_->join_asked(link.id, link.peer);
      return true;
    case kJoinAnswer:
      if (link.dialled_node >= kContactBase) receive_join_answer(link.dialled_node, body);
      return true;
    case kInvite: {
      const std::size_t size = body.size() < 2 ? body.size() : load_little<std::uint16_t>(body.data());
      if (body.size() < 2 || size > body.size() - 2 || has_cluster() || identity_.node_id != 0) return true;
      own_.invited_at(body.substr(2, size));
      listener_->invited(std::string(body.substr(2 + size)));
      return true;
    }
    case kChange:
      if (link.ready) receive_change(link.node, body);
      return true;
    case kChangeAnswer:
      if (link.ready && body.size() >= 8) {
        listener_->change_refused(load_little<std::uint64_t>(body.data()), std::string(body.substr(8)));
      }
      return true;
    default:
      return false;
  }
}

void MembershipChannel::receive_join_answer(std::uint64_t contact, std::string_view body) {
  JoinAnswer answer;
  constexpr std::size_t kFixed = 1 + 8 + std::tuple_size_v<ClusterId>;
  if (body.size() < kFixed || has_cluster()) return;
  answer.kind = static_cast<JoinAnswer::Kind>(body.front());
  answer.node = load_little<std::uint64_t>(body.data() + 1);
  std::copy_n(body.begin() + 9, answer.cluster.size(), reinterpret_cast<char*>(answer.cluster.data()));
  answer.text = body.substr(kFixed);
  listener_->join_answered(contact, answer);
}

void MembershipChannel::receive_change(std::uint64_t from, std::string_view body) {
  if (body.size() < 18 || (body.size() - 10) % 8 != 0) return;
  const auto kind = static_cast<std::uint8_t>(body[8]);
  if (kind > static_cast<std::uint8_t>(raft::MemberChangeKind::kRemove)) return;
  ChangeRequest change{static_cast<raft::MemberChangeKind>(kind), body[9] != 0, {}};
  for (std::size_t at = 10; at < body.size(); at += 8) {
    change.nodes.push_back(load_little<std::uint64_t>(body.data() + at));
  }
  listener_->change_asked(from, load_little<std::uint64_t>(body.data()), std::move(change));
}

}  // namespace redraft::replica
