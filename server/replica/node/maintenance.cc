#include "server/replica/node/maintenance.h"

#include <string>
#include <string_view>
#include <utility>

#include "server/replica/local/handlers.h"
#include "server/replica/node/node.h"

namespace redraft::replica {

namespace {

using local::MemberView;
using local::NodeView;

constexpr std::string_view kShard = "1";  // there is only one shard, which has all slots
constexpr std::string_view kSlots = "0-16383";
constexpr std::int64_t kHandOver_s = 2;
// The times that a MOVING notification carries. kMovedTo_s is how long a client keeps using the address in the
// notification. kMoved_s is sent when there is no address: the client reconnects after half of that time, by which
// point its load balancer or DNS has noticed the new leader.
constexpr std::int64_t kMovedTo_s = 30;
constexpr std::int64_t kMoved_s = 10;
constexpr std::uint64_t kPatience_us = 2'000'000;

std::string address_of(const MemberView& member, const Session& session, bool by_hostname) {
  const std::uint16_t port = session.address().tls && member.tls_port != 0 ? member.tls_port : member.port;
  return (by_hostname && !member.hostname.empty() ? member.hostname : member.host) + ":" + std::to_string(port);
}

void begin_push(resp::Writer& push, std::size_t size, std::string_view type, std::uint64_t term) {
  push.push(size);
  push.bulk(type);
  push.integer(static_cast<std::int64_t>(term));
}

}  // namespace

void Maintenance::turn() {
  const raft::Raft* raft = node_.group().raft();
  if (raft == nullptr) return;
  const std::uint64_t term = raft->term().value;
  const std::uint64_t leader = raft->leader().value;
  if (node_.group().raft_leads()) {
    leads_ = led_ = true;
    deadlines_us_.clear();
    const bool handing_over = raft->transfer_target().value != 0;
    if (std::exchange(transferring_, handing_over) == handing_over) return;
    return handing_over ? begin(term) : end(term, leader);
  }
  if (std::exchange(leads_, false)) set_deadlines();  // there may be no successor to name
  close_overdue();
  const bool stopping = node_.phase() == Phase::kStopping;
  if (!stopping) moved_ = false;
  if (leader == 0) return;
  if (std::exchange(led_, false)) {
    transferring_ = false;
    moved_ = true;
    end(term, leader);
    set_deadlines();
  } else if (stopping && !std::exchange(moved_, true)) {
    move(term, leader);
  }
}

void Maintenance::begin(std::uint64_t term) {
  const bool cluster = actions_.view().cluster_enabled;
  notify_clients([&](const Session&, resp::Writer& push) {
    if (cluster) {
      begin_push(push, 3, "SMIGRATING", term);
      push.bulk(kSlots);
    } else {
      begin_push(push, 4, "FAILING_OVER", term);
      push.integer(kHandOver_s);
      push.bulk(kShard);
    }
  });
}

// Notifies clients that a leadership transfer has ended. If the transfer failed, the slots are reported as moving from
// this node to itself.
void Maintenance::end(std::uint64_t term, std::uint64_t leader) {
  const NodeView view = actions_.view();
  if (!view.cluster_enabled) {
    if (leader != view.node) move(term, leader);
    return notify_clients([&](const Session&, resp::Writer& push) {
      begin_push(push, 3, "FAILED_OVER", term);
      push.bulk(kShard);
    });
  }
  const MemberView* const from = local::self_of(view);
  const MemberView* const to = local::member_of(view, leader);
  if (from == nullptr || to == nullptr) return;
  const bool by_hostname = *node_.settings().find("cluster-preferred-endpoint-type") == "hostname";
  notify_clients([&](const Session& session, resp::Writer& push) {
    begin_push(push, 3, "SMIGRATED", term);
    push.array(1);
    push.array(3);
    push.bulk(address_of(*from, session, by_hostname));
    push.bulk(address_of(*to, session, by_hostname));
    push.bulk(kSlots);
  });
}

void Maintenance::move(std::uint64_t term, std::uint64_t leader) {
  const NodeView view = actions_.view();
  const MemberView* const to = local::member_of(view, leader);
  if (view.cluster_enabled || to == nullptr) return;
  moving_until_us_ = node_.now().monotonic_us + kPatience_us;
  notify_clients([&](const Session& session, resp::Writer& push) {
    begin_push(push, 4, "MOVING", term);
    const bool unnamed = session.options.notices == Notices::kUnnamed;
    push.integer(unnamed ? kMoved_s : kMovedTo_s);
    unnamed ? push.null() : push.bulk(address_of(*to, session, session.options.notices == Notices::kByHostname));
  });
}

// A client that moves needs only a new connection, so the others need not wait for all of kMovedTo_s.
void Maintenance::set_deadlines() {
  deadlines_us_.clear();
  if (actions_.view().cluster_enabled) return;
  node_.clients().sessions().for_each([&](const Session& session) {
    if (session.options.notices == Notices::kNone) return;
    const std::uint64_t time_us = session.options.notices == Notices::kUnnamed ? kMoved_s * 1'000'000 : kPatience_us;
    deadlines_us_.emplace(node_.now().monotonic_us + time_us, session.id());
  });
}

void Maintenance::close_overdue() {
  while (!deadlines_us_.empty() && deadlines_us_.begin()->first <= node_.now().monotonic_us) {
    Session* const session = node_.clients().sessions().find(deadlines_us_.extract(deadlines_us_.begin()).mapped());
    if (session != nullptr && !session->closing) node_.clients().send_to_master(*session);
  }
}

bool Maintenance::awaits_moves() const {
  if (node_.now().monotonic_us >= moving_until_us_) return false;
  bool any = false;
  node_.clients().sessions().for_each(
      [&](const Session& session) { any = any || (session.options.notices != Notices::kNone && !session.closing); });
  return any;
}

void Maintenance::notify_clients(const std::function<void(const Session&, resp::Writer&)>& write) {
  node_.clients().sessions().for_each([&](Session& session) {
    if (session.options.notices == Notices::kNone) return;
    std::string bytes;
    resp::Writer push(bytes, resp::Writer::Protocol::kResp3);
    write(session, push);
    node_.clients().pushes().send(session, bytes);
  });
}

}  // namespace redraft::replica
