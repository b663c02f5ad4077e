#include "server/admin/named_nodes.h"

#include <fmt/core.h>

#include <algorithm>
#include <numeric>
#include <sstream>
#include <tuple>
#include <utility>

#include "server/http/units.h"

namespace redraft::admin {
namespace {

using NodeLists = std::vector<std::vector<WaitingNode>>;

Result<std::vector<client::ServerAddress>> parse_node_list(const std::string& list, Console& console) {
  std::vector<client::ServerAddress> addresses;
  std::istringstream items(list + ",");
  for (std::string text; std::getline(items, text, ',');) {
    const auto address = replica::parse_member_address(text.substr(0, text.find('@')) + "@1");
    if (!address || address->host.empty() || address->port == 0) {
      return console.usage_error(fmt::format("'{}' in --nodes is not HOST:PORT", text));
    }
    std::string host = address->host;
    if (host.starts_with('[') && host.ends_with(']')) host = host.substr(1, host.size() - 2);
    addresses.push_back({host, std::to_string(address->port)});
  }
  return addresses;
}

bool has_initial_cluster(const WaitingNode& node) {
  return !node.initial_members().empty();
}

// After a change of members, the operator may have updated initial-cluster on some machines only.
bool share_initial_member(const WaitingNode& one, const WaitingNode& other) {
  const auto ours = one.initial_members();
  const auto theirs = other.initial_members();
  const auto same = [](const auto& a, const auto& b) { return a.second == b.second; };
  return std::ranges::find_first_of(ours, theirs, same) != ours.end();
}

// Returns the groups in the order of their first mention. A node without initial-cluster is alone.
NodeLists by_initial_cluster(const std::vector<WaitingNode>& nodes) {
  NodeLists groups;
  for (const WaitingNode& node : nodes) {
    const auto found = std::ranges::find_if(
        groups, [&](const std::vector<WaitingNode>& group) { return share_initial_member(group.front(), node); });
    (found != groups.end() ? *found : groups.emplace_back()).push_back(node);
  }
  return groups;
}

std::size_t count_initial_clusters(const std::vector<WaitingNode>& nodes) {
  const auto is_listed = [](const std::vector<WaitingNode>& group) { return has_initial_cluster(group.front()); };
  return static_cast<std::size_t>(std::ranges::count_if(by_initial_cluster(nodes), is_listed));
}

// Cuts the list into groups of these sizes, or else of equal size. The result is empty if that is impossible, or would
// split or join the groups of initial-cluster.
NodeLists cut_into_groups(const std::vector<WaitingNode>& nodes, NamedNodes::Sizes sizes) {
  if (std::reduce(sizes.begin(), sizes.end()) != nodes.size() || std::ranges::count(sizes, 0) != 0) {
    if (nodes.size() % sizes.size() != 0) return {};
    std::ranges::fill(sizes, nodes.size() / sizes.size());
  }
  NodeLists groups;
  std::size_t initial_clusters = 0;
  auto next = nodes.begin();
  for (const std::size_t size : sizes) {
    const std::size_t listed = count_initial_clusters(groups.emplace_back(next, next + size));
    if (listed > 1) return {};
    initial_clusters += listed;
    next += size;
  }
  return initial_clusters == count_initial_clusters(nodes) ? groups : NodeLists();
}

// A repeated command must choose the same founder, although the first run has changed the nodes' states.
auto founder_rank(const WaitingNode& node) {
  return std::tuple(!node.restore(), !node.is_member(), !has_initial_cluster(node),
                    has_initial_cluster(node) ? node.id() : 0);
}

}  // namespace

Result<NamedNodes> NamedNodes::ask(const Arguments& arguments, Console& console) {
  const Result<Endpoint> common = endpoint_of_node(arguments);
  if (!common) return common.error();
  std::vector<std::vector<client::ServerAddress>> lists;
  for (const std::string& list : arguments.list("--nodes")) {
    const Result<std::vector<client::ServerAddress>> addresses = parse_node_list(list, console);
    if (!addresses) return addresses.error();
    lists.push_back(*addresses);
  }
  if (lists.empty()) lists.push_back({common->address});
  if (arguments.number("--voters", 1) == 0) return console.usage_error("--voters must not be 0");
  NamedNodes named;
  named.voters_ = arguments.number("--voters", 0);
  for (const std::vector<client::ServerAddress>& addresses : lists) {
    Nodes& nodes = named.lists_.emplace_back();
    for (const client::ServerAddress& address : addresses) {
      WaitingNode node = WaitingNode(*common, restored_login(arguments, common->login)).at(address);
      const Status asked = tools::wait_with_notes(common->change_timeout, console, [&](client::Wait&) {
        const Status answered = node.refresh();
        const bool restarts = answered && node.status().text("state") == "restarting";
        return restarts ? client::not_yet(address.text() + " is restarting") : answered;
      });
      if (!asked) return asked.error();
      if (std::ranges::count(nodes, node.address(), &WaitingNode::address) == 0) nodes.push_back(std::move(node));
    }
    named.all_.insert(named.all_.end(), nodes.begin(), nodes.end());
  }
  return named;
}

bool NamedNodes::any_has_data() const {
  return std::ranges::any_of(all_, &WaitingNode::is_member);
}

Result<NamedNodes::Sizes> NamedNodes::sizes_of_begun_restore() const {
  const auto begun =
      std::ranges::find_if(all_, [](const WaitingNode& node) { return node.is_member() && node.restore(); });
  if (begun == all_.end()) {
    const auto stranger = std::ranges::find_if(
        all_, [](const WaitingNode& node) { return node.is_member() && !has_initial_cluster(node); });
    if (stranger == all_.end()) return Sizes();
    return refusal("Nothing was changed. " +
                   tools::does_not_wait(stranger->endpoint().address.text(), "it has one").message);
  }
  std::map<std::uint64_t, std::size_t> by_shard;
  for (const WaitingNode& node : all_) {
    const std::optional<RestoreRecord> record = node.restore();
    if (record && record->id == begun->restore()->id) by_shard[record->shard] = record->voters;
  }
  Sizes sizes;
  for (const auto& [shard, voters] : by_shard) sizes.push_back(voters);
  return sizes.size() == begun->restore()->groups ? sizes : Sizes();
}

Result<std::vector<NamedNodes::Nodes>> NamedNodes::divide(Sizes sizes) const {
  const NodeLists found = lists_.size() > 1 ? lists_ : by_initial_cluster(all_);
  const bool has_source = !sizes.empty();
  if (!has_source && lists_.size() > 1) return found;
  if (!has_source) {
    // A node with `join` is no group of its own, and nor is one of several that --voters counts together.
    const auto is_group = [](const Nodes& nodes) { return has_initial_cluster(nodes[0]) || !nodes[0].is_joining(); };
    const auto groups = static_cast<std::size_t>(std::ranges::count_if(found, is_group));
    const bool counts_nodes = voters_ > 1 && count_initial_clusters(all_) < found.size();
    sizes.resize(std::max<std::size_t>(counts_nodes ? all_.size() / voters_ : groups, 1));
  }
  const NodeLists groups = found.size() == sizes.size() ? found
                           : lists_.size() == 1         ? cut_into_groups(all_, sizes)
                                                        : NodeLists();
  if (!groups.empty()) return groups;
  const std::string problem = has_source
                                  ? fmt::format("The source has {}, but --nodes names {}",
                                                http::count_text(static_cast<double>(sizes.size()), "shard", "shards"),
                                                http::count_text(static_cast<double>(found.size()), "group", "groups"))
                                  : "The list does not tell which nodes belong together";
  return refusal(
      fmt::format("Nothing was changed. {}: give one --nodes for each shard, with all of its nodes", problem));
}

Result<std::vector<NodeGroup>> NamedNodes::groups(const Sizes& sizes, Console& console) const {
  const Result<NodeLists> lists = divide(sizes);
  if (!lists) return lists.error();
  std::vector<NodeGroup> groups;
  std::vector<replica::MemberAddress> taken;
  for (const Nodes& nodes : *lists) {
    const std::size_t size = voters_ != 0 || sizes.empty() ? voters_ : sizes[groups.size()];
    Result<NodeGroup> group = group_of(nodes, size, console);
    if (!group) return group.error();
    const std::vector<replica::MemberAddress> members = group->members();
    const WaitingNode& founder = group->founder();
    const bool is_whole_cluster = has_initial_cluster(founder) ? members.size() >= founder.initial_members().size()
                                                               : members.size() == 1 && !founder.is_joining();
    if (members.size() < size && is_whole_cluster && voters_ == 0) {
      console.note(fmt::format("Warning: the group {} has only {} of the {} voters that the source had", group->name(),
                               members.size(), size));
    } else if (members.size() < size) {
      return refusal(fmt::format(
          "Nothing was changed. The group {0} would have only {1} of the {2} voters {3}. Name all of its nodes in "
          "--nodes, or accept the smaller group with --voters {1}",
          group->name(), members.size(), size, voters_ != 0 ? "of --voters" : "that the source had"));
    }
    if (const auto twice = std::ranges::find_first_of(members, taken); twice != members.end()) {
      return refusal(fmt::format("Nothing was changed. The node {}:{} is in two groups", twice->host, twice->port));
    }
    taken.insert(taken.end(), members.begin(), members.end());
    groups.push_back(std::move(*group));
  }
  return groups;
}

// The nodes stand for their initial-cluster if they are all of it, or are too few to be meant as the whole group.
Result<NodeGroup> NamedNodes::group_of(Nodes nodes, std::size_t size, Console& console) const {
  const auto initial = nodes.front().initial_members();
  const bool is_shared = std::ranges::count(nodes, initial, &WaitingNode::initial_members) == std::ssize(nodes);
  const bool is_all = nodes.size() == initial.size() && std::ranges::none_of(nodes, &WaitingNode::is_joining);
  const bool is_sample =
      nodes.size() < initial.size() && (size == 0 || nodes.size() < size || (nodes.size() == 1 && voters_ == 0));
  std::ranges::stable_sort(nodes, {}, founder_rank);
  if (!is_shared || !(is_all || is_sample)) return NodeGroup::of_named(std::move(nodes));
  std::optional<NodeGroup> group;
  const Status found =
      tools::wait_with_notes(nodes.front().endpoint().change_timeout, console, [&](client::Wait&) -> Status {
        const Result<WaitingNode> founder = find_initial_founder(nodes.front());
        if (!founder) return founder.error();
        const bool has_cluster =
            std::ranges::any_of(nodes, [](const WaitingNode& node) { return node.is_member() || node.is_joining(); });
        group = NodeGroup::of_initial_cluster(*founder, has_cluster);
        return Done{};
      });
  if (!found) return found.error();
  return std::move(*group);
}

// initial-cluster has only one of the founder's ports, and maybe not an address that is reachable from here, so the
// founder is also looked for among the other named nodes and at the port of `named`.
Result<WaitingNode> NamedNodes::find_initial_founder(WaitingNode named) const {
  const auto initial = named.initial_members();
  const auto& [id, founder] = *initial.begin();
  if (id == named.id() || named.restore()) return named;
  std::vector<client::ServerAddress> candidates{{founder.host, std::to_string(founder.port)}};
  if (std::to_string(named.address().port) != named.endpoint().address.port) {
    candidates.insert(candidates.begin(), {founder.host, named.endpoint().address.port});
  }
  for (const WaitingNode& other : all_) {
    const client::ServerAddress& address = other.endpoint().address;
    candidates.insert(address.host == founder.host ? candidates.begin() : candidates.end(), address);
  }
  std::optional<Error> loading;
  for (const client::ServerAddress& address : candidates) {
    WaitingNode other = named.at(address);
    const Status asked = other.refresh();
    if (asked && other.id() == id && other.initial_members()[id] == founder) {
      if (other.status().text("state") != "restarting") return other;
      loading = client::not_yet(address.text() + " is restarting");
    }
    if (client::failed_with(asked, ErrorCode::kLoading)) loading = asked.error();
  }
  // Only the founder has the record of a restore, so it is awaited while it loads or the members are still joining it.
  if (loading) return *loading;
  if (named.refresh() && named.is_member()) return named;  // the founder may have been removed long ago
  return client::not_yet(
      fmt::format("Cannot query node {} of initial-cluster at {}:{}. Start it, or name all nodes of the group in "
                  "--nodes, by the addresses and ports at which this machine reaches them",
                  id, founder.host, founder.port));
}

}  // namespace redraft::admin
