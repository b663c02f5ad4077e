#include "server/admin/node_group.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdlib>
#include <span>
#include <sstream>
#include <utility>

#include "base/crc32c.h"
#include "base/file_system.h"
#include "base/hex.h"
#include "resp/number.h"
#include "server/admin/status.h"
#include "server/client/wait.h"
#include "server/http/units.h"
#include "server/net/clock.h"
#include "server/net/entropy.h"

namespace redraft::admin {
namespace {

constexpr std::size_t kRestorePiece_bytes = std::size_t{512} << 10;  // below the lowest proto-max-bulk-len
constexpr std::size_t kRestorePiecesInFlight = 8;
constexpr std::uint64_t kSlowestRestore_bytes_per_s = 1'000'000;

// Runs CLUSTER BOOTSTRAP STATUS. A node of an earlier release lacks the command, and never waits.
Result<resp::Reply> ask_bootstrap_status(Client& client) {
  Result<resp::Reply> reply = client.call({"CLUSTER", "BOOTSTRAP", "STATUS"});
  if (!client::failed_with(reply, ErrorCode::kUnknownCommand)) return reply;
  reply = client.call({"INFO", "raft"});
  if (!reply) return reply;
  if (http::Info(reply->text).text("raft_role").empty()) return refusal("the server is not a redraft node");
  reply->text = "state:member\r\nobstacle:it runs an earlier release\r\n";
  return reply;
}

// Returns the logins that a node may accept in the course of a restore.
std::vector<client::Login> logins_to_try(const Arguments& arguments, const client::Login& given) {
  std::vector<client::Login> logins(2, given);
  const char* const password = std::getenv("REDRAFT_RESTORED_AUTH");
  logins[1].user = arguments.text("--restored-user");
  logins[1].password = arguments.text("--restored-pass", password == nullptr ? "" : password);
  std::erase_if(logins, [](const client::Login& login) { return login.password.empty(); });
  client::Login& anonymous = logins.emplace_back(given);
  anonymous.user.clear();
  anonymous.password.clear();
  return logins;
}

Result<std::vector<Endpoint>> endpoints_in_nodes(const Arguments& arguments, Console& console) {
  const Result<Endpoint> common = endpoint_of_node(arguments);
  if (!common) return common.error();
  if (!arguments.has("--nodes")) return std::vector{*common};
  std::vector<Endpoint> endpoints;
  std::istringstream list(arguments.text("--nodes") + ",");
  for (std::string text; std::getline(list, text, ',');) {
    const auto address = replica::parse_member_address(text.substr(0, text.find('@')) + "@1");
    if (!address || address->host.empty() || address->port == 0) {
      return console.usage_error(fmt::format("'{}' in --nodes is not HOST:PORT", text));
    }
    std::string host = address->host;
    if (host.starts_with('[') && host.ends_with(']')) host = host.substr(1, host.size() - 2);
    endpoints.emplace_back(*common).address = {host, std::to_string(address->port)};
  }
  return endpoints;
}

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
Status send_data_file(FileSystem& files, const std::string& directory, const FileToSend& wanted, Client& client,
                      const std::function<void(std::uint64_t)>& sent) {
  const Result<std::unique_ptr<File>> file = files.open(directory + "/" + wanted.name, OpenMode::kRead);
  if (!file) return file.error();
  for (std::uint64_t offset = 0; offset < wanted.bytes;) {
    std::vector<Request> pieces;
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

Status poll_until_done(std::chrono::seconds timeout, Console& console,
                       const std::function<Result<std::string>()>& awaited) {
  using std::chrono::steady_clock;
  const auto deadline = steady_clock::now() + timeout;
  auto next_note = steady_clock::now() + std::chrono::seconds(2);
  for (std::string noted;;) {
    const Result<std::string> result = awaited();
    if (!result && !client::may_retry(result.error())) return result.error();
    const std::string& reason = result ? *result : result.error().message;
    if (reason.empty()) return Done{};
    if (steady_clock::now() >= deadline) {
      return refusal(fmt::format("Timed out after {} s. {}", timeout.count(), reason));
    }
    if (reason != noted && steady_clock::now() >= next_note) {
      console.note("Waiting. " + (noted = reason));
      next_note = steady_clock::now() + std::chrono::seconds(5);
    }
    if (Status paused = client::pause_briefly(); !paused) return paused;
  }
}

RestoreRecord RestoreRecord::begin(std::string fingerprint) {
  return {
      .id = hex_number(net::random_seed()), .source = std::move(fingerprint), .began_ms = net::read_clocks().wall_ms};
}

std::string RestoreRecord::text() const {
  return fmt::format("id={},source={},began_ms={},shard={},groups={},index={},time_ms={},bytes={}", id, source,
                     began_ms, shard, groups, index, time_ms, bytes);
}

NodeGroup::NodeGroup(Endpoint endpoint, std::vector<client::Login> logins)
    : endpoint_(std::move(endpoint)), logins_(std::move(logins)) {}

Result<std::vector<NodeGroup>> NodeGroup::find_all(const Arguments& arguments, Console& console) {
  const Result<std::vector<Endpoint>> named = endpoints_in_nodes(arguments, console);
  if (!named) return named.error();
  std::vector<NodeGroup> groups;
  for (const Endpoint& endpoint : *named) {
    std::optional<NodeGroup> group;
    const Status found = poll_until_done(endpoint.change_timeout, console, [&]() -> Result<std::string> {
      group = NodeGroup(endpoint, logins_to_try(arguments, endpoint.login));
      Status asked = group->refresh();
      if (asked) asked = group->move_to_founder(*named);
      if (!asked) return asked.error();
      return group->status_.text("state") == "restarting" ? group->name() + " is restarting" : "";
    });
    if (!found) return found.error();
    const auto same = std::ranges::find(groups, group->members_, &NodeGroup::members_);
    if (same == groups.end()) {
      groups.push_back(std::move(*group));
    } else {
      same->has_cluster_ = same->has_cluster_ || group->has_cluster_;
    }
  }
  return groups;
}

// Learns the members from the node that the operator has named. initial-cluster has only one of the founder's ports,
// and maybe not an address that is reachable from here, so the founder is also looked for among the other named nodes
// and at the port of this one.
Status NodeGroup::move_to_founder(const std::vector<Endpoint>& named) {
  std::vector<std::pair<std::uint64_t, replica::MemberAddress>> listed;
  for (const http::Info::Field& field : status_.fields()) {
    const auto id = field.name.starts_with("member") ? resp::parse_uint64(field.name.substr(6)) : std::nullopt;
    if (const auto address = replica::parse_member_address(field.value); id && address)
      listed.emplace_back(*id, *address);
  }
  if (listed.empty()) {
    const auto port = static_cast<std::uint16_t>(http::to_number(endpoint_.address.port));
    replica::MemberAddress own =
        replica::parse_member_address(status_.text("address")).value_or(replica::MemberAddress{"", port, 0});
    const bool is_guess = own.host.empty() || replica::is_loopback_host(own.host);
    if (is_guess && port != 0 && (own.host.empty() || !replica::is_loopback_host(endpoint_.address.host))) {
      own.host = endpoint_.address.host;
    }
    listed.emplace_back(founder_id(), own);
  }
  std::ranges::sort(listed, {}, [](const auto& one) { return one.first; });
  for (const auto& [id, address] : listed) members_.push_back(address);
  if (listed.front().first == founder_id()) return Done{};
  const replica::MemberAddress& founder = members_.front();
  std::vector<client::ServerAddress> candidates{{founder.host, std::to_string(founder.port)}};
  const auto self = std::ranges::find(listed, founder_id(), [](const auto& one) { return one.first; });
  if (self != listed.end() && std::to_string(self->second.port) != endpoint_.address.port) {
    candidates.insert(candidates.begin(), {founder.host, endpoint_.address.port});
  }
  for (const Endpoint& other : named) {
    candidates.insert(other.address.host == founder.host ? candidates.begin() : candidates.end(), other.address);
  }
  const std::string field = fmt::format("member{}", listed.front().first);
  std::optional<Error> loading;
  for (const client::ServerAddress& address : candidates) {
    NodeGroup other = *this;
    other.endpoint_.address = address;
    const Status asked = other.refresh();
    if (asked && other.founder_id() == listed.front().first && other.status_.text(field) == status_.text(field)) {
      *this = std::move(other);
      return Done{};
    }
    if (client::failed_with(asked, ErrorCode::kLoading)) loading = asked.error();
  }
  // Only the founder has the record of a restore, so it is awaited while it loads or the members are still joining it.
  if (loading) return *loading;
  if (status_.text("state") == "member") return Done{};  // the founder may have been removed long ago
  return Error{ErrorCode::kUnreachable,
               fmt::format("Cannot query node {} of initial-cluster at {}:{}. Start it, or name it in "
                           "--nodes by the address and port at which this machine reaches it",
                           listed.front().first, founder.host, founder.port)};
}

std::string NodeGroup::name() const {
  std::vector<std::string> addresses;
  addresses.reserve(members_.size());
  for (const replica::MemberAddress& one : members_) addresses.push_back(fmt::format("{}:{}", one.host, one.port));
  return fmt::format("{}", fmt::join(addresses, ","));
}

std::optional<RestoreRecord> NodeGroup::restore() const {
  using enum RestoreRecord::Stage;
  for (const auto& [label, stage] :
       {std::pair("finished", kFinished), std::pair("installed", kInstalled), std::pair("verified", kVerified)}) {
    const http::Info::Field* const field = status_.find(label);
    if (field == nullptr || (stage == kVerified) != (status_.text("state") == "waiting")) continue;
    const auto number = [field](std::string_view part) { return resp::parse_uint64(field->part(part)).value_or(0); };
    return RestoreRecord{std::string(field->part("id")),
                         std::string(field->part("source")),
                         number("began_ms"),
                         number("shard"),
                         number("groups"),
                         number("index"),
                         number("time_ms"),
                         number("bytes"),
                         stage};
  }
  return std::nullopt;
}

std::chrono::seconds NodeGroup::patience() const {
  const std::optional<RestoreRecord> record = restore();
  return endpoint_.change_timeout + std::chrono::seconds(record ? record->bytes / kSlowestRestore_bytes_per_s : 0);
}

Error NodeGroup::failure(std::string_view action, const Error& error) const {
  return {error.code, fmt::format("Cannot {} {}: {}", action, endpoint_.address.text(), error.message)};
}

// The first command precedes AUTH, because it keeps the connection at this node even with `redirect-mode proxy`.
Result<Client> NodeGroup::connect() {
  Endpoint anonymous = endpoint_;
  anonymous.login.password.clear();
  Result<Client> client = Client::open(anonymous);
  if (!client) return failure("query", client.error());
  const Result<resp::Reply> without_login = ask_bootstrap_status(*client);
  if (!without_login && without_login.error().code != ErrorCode::kDenied)
    return failure("query", without_login.error());
  std::optional<Error> refused;
  for (auto login = logins_.begin(); login != logins_.end(); ++login) {
    Result<resp::Reply> reply = without_login;
    if (!login->password.empty()) {
      reply = login->user.empty() ? client->call({"AUTH", login->password})
                                  : client->call({"AUTH", login->user, login->password});
      if (reply) reply = ask_bootstrap_status(*client);
    }
    if (!reply && reply.error().code != ErrorCode::kDenied) return failure("query", reply.error());
    if (!reply) {
      if (!refused) refused = reply.error();
      continue;
    }
    std::rotate(logins_.begin(), login, login + 1);
    endpoint_.login = logins_.front();
    status_ = http::Info(reply->text);
    has_cluster_ = has_cluster_ || status_.text("state") == "member" || status_.text("state") == "joining";
    return client;
  }
  return refusal(
      fmt::format("Cannot log in at {} ({}). Check --user and --pass. A node that runs on restored data has the users "
                  "and passwords "
                  "of the backup: to continue that restore, add --restored-pass, and --restored-user if necessary",
                  endpoint_.address.text(), refused ? refused->message : "no login"));
}

Status NodeGroup::refresh() {
  const Result<Client> client = connect();
  return client ? Status(Done{}) : client.error();
}

Status NodeGroup::ask(const Request& request) {
  Result<Client> client = connect();
  if (!client) return client.error();
  client->set_timeout(std::max(endpoint_.change_timeout, endpoint_.query_timeout));
  const Result<resp::Reply> reply = client->call(request);
  return reply ? Status(Done{})
               : failure(fmt::format("run {} at", fmt::join(request.begin(), request.begin() + 3, " ")), reply.error());
}

Status NodeGroup::check_is_waiting(Console& console) {
  return poll_until_done(endpoint_.change_timeout, console, [&]() -> Result<std::string> {
    if (const Status asked = refresh(); !asked) return asked.error();
    const std::string obstacle(status_.text("obstacle"));
    if (is_waiting()) return obstacle.empty() ? "" : fmt::format("The group {} is incomplete: {}", name(), obstacle);
    return refusal(fmt::format(
        "The group {} does not wait for a cluster: {}. To replace its data, stop all of its nodes, move their data "
        "directories aside, and start them with 'bootstrap no'",
        name(), has_cluster_ ? "it has one" : obstacle));
  });
}

Status NodeGroup::bootstrap(Console& console) {
  const Status waits = check_is_waiting(console);
  return waits ? ask({"CLUSTER", "BOOTSTRAP", "EMPTY"}) : waits;
}

// The founder checks its own disk. A member that cannot be asked from here shows a full disk only when it joins.
Status NodeGroup::check_space_of_members(std::uint64_t bytes) const {
  const bool uses_listed_port = endpoint_.address.port == std::to_string(members_.front().port);
  for (const replica::MemberAddress& member : std::span(members_).subspan(1)) {
    NodeGroup other = *this;
    other.endpoint_.address = {member.host, uses_listed_port ? std::to_string(member.port) : endpoint_.address.port};
    const double free_bytes = other.refresh() ? other.status_.number("free_bytes") : 0;
    if (free_bytes == 0 || free_bytes >= static_cast<double>(bytes)) continue;
    return refusal(fmt::format("The disk of {} is too full: the data needs {}, and {} are free",
                               other.endpoint_.address.text(), http::size_text(static_cast<double>(bytes)),
                               http::size_text(free_bytes)));
  }
  return Done{};
}

Status NodeGroup::send(const std::string& directory, RestoreRecord record, Console& console) {
  const std::unique_ptr<FileSystem> files = posix_file_system();
  const Result<std::vector<FileToSend>> wanted = list_data_files(*files, directory);
  if (!wanted) return wanted.error();
  record.bytes = 0;
  for (const FileToSend& file : *wanted) record.bytes += file.bytes;
  if (Status waits = check_is_waiting(console); !waits) return waits;
  if (Status fits = check_space_of_members(record.bytes); !fits) return fits;
  Result<Client> client = connect();
  if (!client) return client.error();
  const std::string label =
      fmt::format("Sending {} to {}", http::size_text(static_cast<double>(record.bytes)), endpoint_.address.text());
  console.note(label);
  const tools::Progress progress = console.progress_bar("Sending");
  client->set_timeout(std::max(endpoint_.change_timeout, endpoint_.query_timeout));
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
  client->set_timeout(std::max(endpoint_.change_timeout, endpoint_.query_timeout) +
                      std::chrono::seconds(record.bytes / kSlowestRestore_bytes_per_s));
  if (done) done = call("VERIFY", record.text());
  if (!done) return failure("send the data to", done.error());
  sent_ = record.text();
  return Done{};
}

Status NodeGroup::install(Console& console) {
  if (sent_.empty() && restore()) sent_ = restore()->text();
  const Status waits = check_is_waiting(console);
  return waits ? ask({"CLUSTER", "BOOTSTRAP", "INSTALL", sent_}) : waits;
}

Status NodeGroup::wait_until_full(Console& console) {
  return poll_until_done(patience(), console, [&]() -> Result<std::string> {
    if (const Status asked = refresh(); !asked) return asked.error();
    const Result<Cluster> cluster = Cluster::open(endpoint_);
    if (!cluster) return cluster.error().message;
    const auto votes = [](const Node& node) { return node.member.votes && node.member.up; };
    const auto voters = static_cast<std::size_t>(std::ranges::count_if(cluster->nodes(), votes));
    if (cluster->leader() == nullptr) return fmt::format("The group {} has no leader yet", name());
    if (voters >= members_.size()) return std::string();
    std::string reason = fmt::format("The group {} has {} of {} voters.", name(), voters, members_.size());
    for (const http::Problem& problem : Health::of(*cluster).problems) reason += " " + problem.what;
    return reason;
  });
}

Status NodeGroup::finish() {
  return ask({"CLUSTER", "BOOTSTRAP", "FINISH"});
}

}  // namespace redraft::admin
