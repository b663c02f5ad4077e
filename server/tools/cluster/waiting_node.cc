#include "server/tools/cluster/waiting_node.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "base/hex.h"
#include "resp/number.h"
#include "server/net/clock.h"
#include "server/net/entropy.h"
#include "server/tools/console.h"

namespace redraft::tools {
namespace {

Result<resp::Reply> ask_bootstrap_status(client::Client& client) {
  Result<resp::Reply> reply = client.call({"CLUSTER", "BOOTSTRAP", "STATUS"});
  if (!client::failed_with(reply, ErrorCode::kUnknownCommand)) return reply;
  return refusal("the server is not a redraft node, or its release is too old");
}

}  // namespace

RestoreRecord RestoreRecord::begin(std::string fingerprint) {
  return {
      .id = hex_number(net::random_seed()), .source = std::move(fingerprint), .began_ms = net::read_clocks().wall_ms};
}

std::string RestoreRecord::text() const {
  return fmt::format("id={},source={},began_ms={},shard={},groups={},index={},time_ms={},bytes={},voters={}", id,
                     source, began_ms, shard, groups, index, time_ms, bytes, voters);
}

WaitingNode::WaitingNode(const client::Endpoint& endpoint, const client::Login& restored)
    : endpoint_(endpoint), logins_{endpoint.login, restored} {
  std::erase_if(logins_, [](const client::Login& login) { return login.password.empty(); });
  logins_.push_back({.user = {}, .password = {}, .tls = endpoint.login.tls, .cluster = {}});
}

WaitingNode WaitingNode::at(client::ServerAddress address) const {
  WaitingNode other = *this;
  other.endpoint_.address = std::move(address);
  other.status_ = {};
  return other;
}

Error WaitingNode::failure(std::string_view action, const Error& error) const {
  return {error.code, fmt::format("Cannot {} {}: {}", action, endpoint_.address.text(), error.message)};
}

// The first command precedes AUTH, because it keeps the connection at this node even with `redirect-mode proxy`.
Result<client::Client> WaitingNode::connect() {
  client::Endpoint anonymous = endpoint_;
  anonymous.login = {.user = {}, .password = {}, .tls = endpoint_.login.tls, .cluster = {}};
  Result<client::Client> client = client::Client::open(anonymous);
  if (!client) return failure("query", client.error());
  const Result<resp::Reply> without_login = ask_bootstrap_status(*client);
  if (!without_login && without_login.error().code != ErrorCode::kDenied) {
    return failure("query", without_login.error());
  }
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
    endpoint_.login.stays_at_node = true;
    status_ = http::Info(reply->text);
    return client;
  }
  return Error{
      ErrorCode::kDenied,
      fmt::format("Cannot log in at {} ({}). Check --user and --pass. A node that runs on restored data may have "
                  "the users and passwords of the backup: to continue that restore, add --restored-pass, and "
                  "--restored-user if necessary",
                  endpoint_.address.text(), refused ? refused->message : "no login")};
}

Status WaitingNode::refresh() {
  const Result<client::Client> client = connect();
  return client ? Status(Done{}) : client.error();
}

Status WaitingNode::run(const client::Request& step) {
  Result<client::Client> client = connect();
  if (!client) return client.error();
  client->set_timeout(std::max(endpoint_.change_timeout, endpoint_.query_timeout));
  client::Request request{"CLUSTER", "BOOTSTRAP"};
  request.insert(request.end(), step.begin(), step.end());
  const Result<resp::Reply> reply = client->call(request);
  return reply ? Status(Done{}) : failure(fmt::format("run CLUSTER BOOTSTRAP {} at", step.front()), reply.error());
}

// A node that listens on all addresses and has no peer yet can only guess its host.
replica::MemberAddress WaitingNode::address() const {
  const auto port = static_cast<std::uint16_t>(http::to_number(endpoint_.address.port));
  replica::MemberAddress own =
      replica::parse_member_address(status_.text("address")).value_or(replica::MemberAddress{"", port, 0});
  const bool is_guess = own.host.empty() || replica::is_loopback_host(own.host);
  if (is_guess && port != 0 && (own.host.empty() || !replica::is_loopback_host(endpoint_.address.host))) {
    own.host = endpoint_.address.host;
  }
  return own;
}

std::map<std::uint64_t, replica::MemberAddress> WaitingNode::initial_members() const {
  constexpr std::string_view kLabel = "member";
  std::map<std::uint64_t, replica::MemberAddress> listed;
  for (const http::Info::Field& field : status_.fields()) {
    const auto id =
        field.name.starts_with(kLabel) ? resp::parse_uint64(field.name.substr(kLabel.size())) : std::nullopt;
    if (const auto address = replica::parse_member_address(field.value); id && address) listed[*id] = *address;
  }
  return listed;
}

std::optional<RestoreRecord> WaitingNode::restore() const {
  using enum RestoreRecord::Stage;
  for (const auto& [label, stage] :
       {std::pair("finished", kFinished), std::pair("installed", kInstalled), std::pair("verified", kVerified)}) {
    const http::Info::Field* const field = status_.find(label);
    if (field == nullptr || (stage == kVerified) == is_member()) continue;
    const auto number = [field](std::string_view part) { return resp::parse_uint64(field->part(part)).value_or(0); };
    return RestoreRecord{std::string(field->part("id")),
                         std::string(field->part("source")),
                         number("began_ms"),
                         number("shard"),
                         number("groups"),
                         number("index"),
                         number("time_ms"),
                         number("bytes"),
                         number("voters"),
                         stage};
  }
  return std::nullopt;
}

}  // namespace redraft::tools
