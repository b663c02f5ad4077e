#include "server/tools/cluster/node_group.h"

#include <fmt/format.h>

#include <algorithm>
#include <span>
#include <utility>

#include "base/crc32c.h"
#include "base/file_system.h"
#include "server/http/units.h"

namespace redraft::tools {
namespace {

constexpr std::size_t kRestorePiece_bytes = std::size_t{512} << 10;  // below the lowest proto-max-bulk-len
constexpr std::size_t kRestorePiecesInFlight = 8;
constexpr std::uint64_t kSlowestRestore_bytes_per_s = 1'000'000;

struct FileToSend {
  std::string name;  // relative to the data directory
  std::uint64_t bytes = 0;
};

Result<std::vector<FileToSend>> list_data_files(FileSystem& files, const std::string& directory) {
  std::vector<std::string> names{"identity", "vote"};
  for (const std::string folder : {"snapshot/", "wal/"}) {
    const Result<std::vector<std::string>> listed = files.list(directory + "/" + folder);
    if (!listed) return listed.error();
    for (const std::string& name : *listed) names.push_back(folder + name);
  }
  std::vector<FileToSend> found;
  for (const std::string& name : names) {
    const Result<std::unique_ptr<File>> file = files.open(directory + "/" + name, OpenMode::kRead);
    const Result<std::uint64_t> size = file ? (*file)->size() : file.error();
    if (!size) return size.error();
    found.push_back({name, *size});
  }
  return found;
}

// Sends one file. `sent` is called with the size of each piece that the node has written.
Status send_data_file(FileSystem& files, const std::string& directory, const FileToSend& wanted, client::Client& client,
                      const std::function<void(std::uint64_t)>& sent) {
  const Result<std::unique_ptr<File>> file = files.open(directory + "/" + wanted.name, OpenMode::kRead);
  if (!file) return file.error();
  for (std::uint64_t offset = 0; offset < wanted.bytes;) {
    std::vector<client::Request> pieces;
    while (offset < wanted.bytes && pieces.size() < kRestorePiecesInFlight) {
      std::string bytes(std::min<std::uint64_t>(kRestorePiece_bytes, wanted.bytes - offset), '\0');
      const Result<std::size_t> size = (*file)->read_at(offset, bytes);
      if (!size) return size.error();
      if (*size != bytes.size()) return Error{ErrorCode::kIo, directory + "/" + wanted.name + " has shrunk"};
      pieces.push_back({"CLUSTER", "BOOTSTRAP", "WRITE", wanted.name, std::to_string(offset),
                        std::to_string(crc32c(bytes)), std::move(bytes)});
      offset += *size;
    }
    const Result<std::vector<resp::Reply>> replies = client.call_all(pieces);
    if (!replies) return replies.error();
    for (std::size_t i = 0; i < pieces.size(); ++i) {
      if ((*replies)[i].type == resp::Reply::Type::kError) return refusal((*replies)[i].text);
      sent(pieces[i].back().size());
    }
    if (Status running = client::check_interrupted(); !running) return running;
  }
  return Done{};
}

}  // namespace

Error does_not_wait(std::string_view nodes, std::string_view reason) {
  return refusal(fmt::format(
      "The group {} does not wait for a cluster: {}. To replace its data, stop all of its nodes, move their "
      "data directories aside, and start them with 'bootstrap no'",
      nodes, reason));
}

// The addresses have only one of each node's ports. If the founder is asked at another, such as its tls-port, the other
// machines are assumed to have that port too.
NodeGroup::NodeGroup(const WaitingNode& founder, std::vector<replica::MemberAddress> members)
    : nodes_{founder}, members_(std::move(members)), voters_(members_.size()) {
  const std::string& asked_port = founder.endpoint().address.port;
  const bool uses_listed_port = asked_port.empty() || asked_port == std::to_string(members_.front().port);
  for (const replica::MemberAddress& member : std::span(members_).subspan(1)) {
    const bool is_own_machine = member.host == members_.front().host;
    nodes_.push_back(
        founder.at({member.host, uses_listed_port || is_own_machine ? std::to_string(member.port) : asked_port}));
  }
}

NodeGroup NodeGroup::of_initial_cluster(const WaitingNode& founder, bool has_cluster) {
  std::vector<replica::MemberAddress> members;
  for (const auto& [id, address] : founder.initial_members()) {
    members.insert(id == founder.id() ? members.begin() : members.end(), address);
  }
  NodeGroup group(founder, std::move(members));
  group.follows_initial_cluster_ = true;
  group.has_cluster_ = has_cluster;
  return group;
}

NodeGroup NodeGroup::of_named(std::vector<WaitingNode> nodes) {
  std::vector<replica::MemberAddress> members;
  members.reserve(nodes.size());
  for (const WaitingNode& node : nodes) members.push_back(node.address());
  NodeGroup group(nodes.front(), std::move(members));
  group.nodes_ = std::move(nodes);
  return group;
}

NodeGroup NodeGroup::of_survivor(const WaitingNode& survivor, const std::vector<std::string>& addresses,
                                 std::size_t voters) {
  std::vector<replica::MemberAddress> members{survivor.address()};
  for (const std::string& text : addresses) {
    const std::optional<replica::MemberAddress> address = replica::parse_member_address(text);
    if (address && std::ranges::count(members, *address) == 0) members.push_back(*address);
  }
  NodeGroup group(survivor, std::move(members));
  group.voters_ = voters;
  return group;
}

bool NodeGroup::is_waiting() const {
  if (follows_initial_cluster_) return !has_cluster_ && founder().is_waiting();
  return std::ranges::all_of(nodes_, [](const WaitingNode& node) { return node.is_waiting() || node.is_joining(); });
}

std::string NodeGroup::name() const {
  std::vector<std::string> addresses;
  addresses.reserve(members_.size());
  for (const replica::MemberAddress& one : members_) addresses.push_back(fmt::format("{}:{}", one.host, one.port));
  return fmt::format("{}", fmt::join(addresses, ","));
}

std::chrono::seconds NodeGroup::patience() const {
  const std::optional<RestoreRecord> record = restore();
  return founder().endpoint().change_timeout +
         std::chrono::seconds(record ? record->bytes / kSlowestRestore_bytes_per_s : 0);
}

// With initial-cluster, the founder speaks for all members.
Status NodeGroup::check_is_waiting(Console& console) {
  return wait_with_notes(founder().endpoint().change_timeout, console, [&](client::Wait&) -> Status {
    for (WaitingNode& node : std::span(nodes_).first(follows_initial_cluster_ ? 1 : nodes_.size())) {
      if (Status asked = node.refresh(); !asked) return asked;
      const std::string_view peer = node.status().text("peer_with_cluster");
      if (!follows_initial_cluster_ && !node.is_member() && !peer.empty()) return does_not_wait(name(), peer);
      if (node.is_member() || (follows_initial_cluster_ && (has_cluster_ || node.is_joining()))) {
        return does_not_wait(name(), "it has one");
      }
      if (!node.is_waiting() && !node.is_joining()) return does_not_wait(name(), node.status().text("obstacle"));
    }
    const std::string_view obstacle = founder().status().text("obstacle");
    if (!follows_initial_cluster_ || obstacle.empty()) return Done{};
    return client::not_yet(fmt::format(
        "The group {} is incomplete: {}. If initial-cluster is out of date, name all nodes of the group in --nodes",
        name(), obstacle));
  });
}

// Named nodes stop following their directives, which could lead them into another group. A restart undoes that.
Status NodeGroup::prepare(Console& console) {
  Status done = check_is_waiting(console);
  if (follows_initial_cluster_) return done;
  if (done && !founder().status().text("obstacle").empty()) done = founder().run({"FOUND"});
  for (WaitingNode& node : std::span(nodes_).subspan(1)) {
    if (done) done = node.run({"JOIN"});
  }
  return done;
}

Status NodeGroup::bootstrap(Console& console) {
  const Status prepared = prepare(console);
  return prepared ? founder().run({"EMPTY"}) : prepared;
}

// The founder checks its own disk. A member that cannot be asked from here shows a full disk only when it joins.
Status NodeGroup::check_space_of_members(std::uint64_t bytes) {
  for (WaitingNode& node : std::span(nodes_).subspan(1)) {
    const double free_bytes = node.refresh() ? node.status().number("free_bytes") : 0;
    if (free_bytes == 0 || free_bytes >= static_cast<double>(bytes)) continue;
    return refusal(fmt::format("The disk of {} is too full: the data needs {}, and {} are free",
                               node.endpoint().address.text(), http::size_text(static_cast<double>(bytes)),
                               http::size_text(free_bytes)));
  }
  return Done{};
}

Status NodeGroup::send(const std::string& directory, RestoreRecord record, Console& console) {
  const std::unique_ptr<FileSystem> files = posix_file_system();
  const Result<std::vector<FileToSend>> wanted = list_data_files(*files, directory);
  if (!wanted) return wanted.error();
  record.voters = voters_;
  record.bytes = 0;
  for (const FileToSend& file : *wanted) record.bytes += file.bytes;
  if (Status fits = check_space_of_members(record.bytes); !fits) return fits;
  if (Status prepared = prepare(console); !prepared) return prepared;
  Result<client::Client> client = founder().connect();
  if (!client) return client.error();
  const client::Endpoint& endpoint = founder().endpoint();
  console.note(
      fmt::format("Sending {} to {}", http::size_text(static_cast<double>(record.bytes)), endpoint.address.text()));
  const Progress progress = console.progress_bar("Sending");
  client->set_timeout(std::max(endpoint.change_timeout, endpoint.query_timeout));
  const auto call = [&](const std::string& step, const std::string& argument) {
    const Result<resp::Reply> reply = client->call({"CLUSTER", "BOOTSTRAP", step, argument});
    return reply ? Status(Done{}) : reply.error();
  };
  Status done = call("BEGIN", std::to_string(record.bytes));
  std::uint64_t sent = 0;
  for (const FileToSend& file : *wanted) {
    if (!done) break;
    done = send_data_file(*files, directory, file, *client,
                          [&](std::uint64_t size) { progress(sent += size, record.bytes); });
  }
  // The node reads all files again before it answers.
  client->set_timeout(std::max(endpoint.change_timeout, endpoint.query_timeout) +
                      std::chrono::seconds(record.bytes / kSlowestRestore_bytes_per_s));
  if (done) done = call("VERIFY", record.text());
  if (!done) return founder().failure("send the data to", done.error());
  sent_ = record.text();
  return Done{};
}

Status NodeGroup::install(Console& console) {
  if (sent_.empty()) sent_ = founder().status().text("verified");
  const Status prepared = prepare(console);
  return prepared ? founder().run({"INSTALL", sent_}) : prepared;
}

Result<Cluster> NodeGroup::open() {
  const Status asked = founder().refresh();
  return asked ? Cluster::open(founder().endpoint()) : asked.error();
}

// CLUSTER MEET would make a node with a cluster another shard, so it is sent only for one that is seen to be joining.
void NodeGroup::invite(const Cluster& group) {
  for (std::size_t i = 1; i < nodes_.size() && !follows_initial_cluster_; ++i) {
    WaitingNode& node = nodes_[i];
    if (!node.refresh() || !(node.is_joining() || (node.is_waiting() && node.run({"JOIN"})))) continue;
    const auto& [host, port, peer_port] = members_[i];
    if (Result<client::Client> leader = client::Client::open(group.endpoint())) {
      static_cast<void>(leader->call({"CLUSTER", "MEET", host, std::to_string(port), std::to_string(peer_port)}));
    }
  }
}

}  // namespace redraft::tools
