#include "server/tools/cluster/cluster.h"

#include <fmt/core.h>

#include <algorithm>
#include <future>
#include <tuple>
#include <utility>

#include "server/client/wait.h"
#include "server/tools/console.h"

namespace redraft::tools {
namespace {

Result<http::Info> ask_info(const client::Endpoint& endpoint) {
  Result<client::Client> client = client::Client::open(endpoint);
  Result<http::Info> info = client ? client->info("everything") : client.error();
  if (!info) return info;
  if (info->text("loading") == "1") return Error{ErrorCode::kLoading, "the node is loading its data"};
  if (info->text("raft_role").empty()) return refusal("the server is not a redraft node");
  return info;
}

Node ask_member(const http::Member& member, client::Endpoint endpoint) {
  Node node{.member = member, .endpoint = std::move(endpoint), .info = {}, .error = {}};
  const Result<client::ServerAddress> address = client::ServerAddress::parse(member.address);
  if (address) node.endpoint.address = *address;
  Result<http::Info> info = address ? ask_info(node.endpoint) : address.error();
  if (!info) {
    node.error = info.error().message;
    node.is_loading = info.error().code == ErrorCode::kLoading;
  } else if (info->text("raft_node_id") != member.id) {
    node.is_behind_proxy = info->text("raft_role") == "leader";
    node.error = fmt::format("node {} answers at {}", info->text("raft_node_id"), member.address);
  } else {
    node.info = std::move(*info);
  }
  return node;
}

}  // namespace

bool Node::is_healthy() const {
  const bool is_impaired = info.number("raft_repairing") != 0 || info.number("raft_halted") != 0 ||
                           info.number("raft_stopping") != 0 || info.number("raft_disk_stalled") != 0 ||
                           info.text("raft_writes_refused") == "disk-full";
  const bool works = answered() ? !is_impaired : is_behind_proxy && !member.impaired;
  return member.up && works && !is_drained();
}

bool Node::is_drained() const {
  return answered() ? info.number("raft_drained") != 0 : member.drained;
}

std::string Node::version() const {
  return answered() ? std::string(info.text("redraft_version")) : member.version;
}

std::string Node::commit() const {
  return answered() ? std::string(info.text("redraft_commit")) : member.commit;
}

int Node::level() const {
  return static_cast<int>(answered() ? std::max(1.0, info.number("raft_level")) : member.level);
}

Result<Cluster> Cluster::open(const client::Endpoint& first) {
  Cluster cluster(first);
  if (const Status surveyed = cluster.survey(); !surveyed) return surveyed.error();
  return cluster;
}

// The first node may have stopped since the last survey.
Status Cluster::ask_any_node() {
  Result<http::Info> info = ask_info(endpoint_ = first_);
  first_is_removed_ = info && info->text("raft_role") == "removed";
  if (!info) {
    const bool timed_out = info.error().code == ErrorCode::kTimedOut;
    info =
        Error{info.error().code, fmt::format("Cannot query {}: {}{}", first_.address.text(), info.error().message,
                                             timed_out ? ". A proxy port answers only while there is a leader" : "")};
  }
  for (const Node& node : nodes_) {
    if (info && info->number("raft_leader_id") != 0) break;
    Result<http::Info> other = node.answered() ? ask_info(node.endpoint) : refusal("");
    if (!other) continue;
    info = std::move(other);
    endpoint_ = node.endpoint;
  }
  if (!info) return info.error();
  view_ = std::move(*info);
  // From now on, every connection must reach a member of this group.
  if (const auto found = identity(); found->known()) {
    first_.login.cluster = found;
    first_.login.shard = client::ClusterIdentity::kSameGroup;
    endpoint_.login = first_.login;
  }
  return Done{};
}

std::shared_ptr<const client::ClusterIdentity> Cluster::identity() const {
  return std::make_shared<const client::ClusterIdentity>(view_);
}

void Cluster::ask_members() {
  std::vector<std::future<Node>> answers;
  for (const http::Member& member : http::members_of(view_)) {
    const auto known = std::ranges::find(nodes_, member.id, [](const Node& node) { return node.member.id; });
    answers.push_back(known == nodes_.end() ? std::async(std::launch::async, ask_member, member, first_)
                                            : std::async(std::launch::deferred, [node = *known] { return node; }));
  }
  nodes_.clear();
  for (const http::Member& member : http::members_of(view_)) {
    Node& node = nodes_.emplace_back(answers[nodes_.size()].get());
    node.member = member;
    // The advertised address may be unreachable from here, for example behind a forwarded port.
    if (!member.self || node.answered()) continue;
    node = {.member = member, .endpoint = endpoint_, .info = view_, .error = {}};
  }
}

Status Cluster::survey() {
  client_.reset();
  if (Status asked = ask_any_node(); !asked) return asked;
  nodes_.clear();
  ask_members();
  // The first node may be cut off from the others, or not know the newest members.
  const auto rank = [](const Node& node) {
    return std::tuple(node.info.text("raft_role") == "leader", node.info.number("raft_term"), node.member.self);
  };
  const auto best = std::ranges::max_element(nodes_, {}, rank);
  if (best == nodes_.end() || !std::get<0>(rank(*best))) return Done{};
  endpoint_ = best->endpoint;
  view_ = best->info;
  ask_members();
  return Done{};
}

bool Cluster::is_outside() const {
  const std::string_view state = view_.text("raft_shard_state");
  return view_.number("raft_fenced") != 0 || state == "left" || state == "detached";
}

const Node* Cluster::leader() const {
  const auto found = std::ranges::find_if(nodes_, [](const Node& node) { return node.member.leads; });
  return found == nodes_.end() ? nullptr : &*found;
}

std::size_t Cluster::voters_up() const {
  const auto votes = [](const Node& node) { return node.member.votes && node.member.up; };
  return static_cast<std::size_t>(std::ranges::count_if(nodes_, votes));
}

Result<const Node*> Cluster::find(std::string_view name) const {
  std::string members;
  for (const Node& node : nodes_) {
    if (node.member.id == name || node.member.address == name) return &node;
    members += fmt::format("{}{} ({})", members.empty() ? "" : ", ", node.member.id, node.member.address);
  }
  return refusal(fmt::format("'{}' is not a member. The members are: {}", name, members));
}

double Cluster::lag_of(const Node& node) const {
  const double applied = node.answered() ? node.info.number("raft_applied_index") : node.member.applied_index;
  return std::max(0.0, view_.number("raft_commit_index") - applied);
}

Result<resp::Reply> Cluster::call(const client::Request& request) {
  constexpr std::chrono::seconds kReplyTimeout{15};  // a membership change may wait ten seconds for the previous one
  std::optional<Result<resp::Reply>> reply;
  const Status called = client::Wait(first_.change_timeout).until([&]() -> Status {
    if (reply) static_cast<void>(survey());  // if no node answers, the attempt fails and says so
    Result<client::Client> opened = client_ ? std::move(*client_) : client::Client::open(endpoint_);
    if (opened) {
      client_ = std::move(*opened);
      client_->set_timeout(request.front() == "INFO" ? first_.query_timeout : kReplyTimeout);
    }
    reply = opened ? client_->call(request) : opened.error();
    return *reply ? Status(Done{}) : reply->error();
  });
  return called ? std::move(*reply) : called.error();
}

Result<http::Info> Cluster::info(const std::string& section) {
  const Result<resp::Reply> reply = call(section.empty() ? client::Request{"INFO"} : client::Request{"INFO", section});
  if (!reply) return reply.error();
  http::Info info(reply->text);
  if (!section.empty() || info.text("raft_role") == "leader") return info;
  if (const Status surveyed = survey(); !surveyed) return surveyed.error();
  return view_;
}

Status Cluster::wait_until(std::string_view what, const std::function<bool(const http::Info&)>& condition,
                           const std::string& section) {
  return client::Wait(first_.change_timeout).until([&]() -> Status {
    const Result<http::Info> current = info(section);
    if (!current) return current.error();
    if (condition(*current)) return Done{};
    return client::not_yet(fmt::format("Timed out after {} s waiting until {}", first_.change_timeout.count(), what));
  });
}

}  // namespace redraft::tools
