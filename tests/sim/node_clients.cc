#include <algorithm>
#include <cstring>
#include <utility>

#include "tests/sim/node.h"

// The sockets of a simulated node's clients.

namespace redraft::sim {
namespace {

constexpr std::size_t kReadMax = 65536;

}  // namespace

std::uint64_t Node::client_connects(ClientEnd& end, std::uint64_t token) {
  if (!up()) return 0;
  const std::uint64_t number = next_connection_++;
  Connection& connection = connections_[number];
  connection.number = number;
  connection.end = &end;
  connection.token = token;
  wake();
  return number;
}

std::uint64_t Node::proxy_connects(ClientEnd& end, std::uint64_t token, bool as_stream) {
  const std::uint64_t number = client_connects(end, token);
  if (number == 0) return 0;
  connections_.at(number).from_own_proxy = true;
  connections_.at(number).as_stream = as_stream;
  return number;
}

void Node::client_sends(std::uint64_t number, std::string bytes) {
  Connection* const connection = find_socket(number);
  if (connection == nullptr) return;
  connection->arrived += bytes;
  const bool is_link = link_sockets_.contains(number);
  io_threads > 0 && !is_link ? wake_thread(thread_of(*connection)) : wake();
}

void Node::client_closes(std::uint64_t number) {
  Connection* const connection = find_socket(number);
  if (connection == nullptr) return;
  connection->half_closed = true;
  wake();
}

replica::Session* Node::session_of(std::uint64_t number) {
  const auto found = connections_.find(number);
  return found == connections_.end() ? nullptr : found->second.session;
}

void Node::serve_clients() {
  tell_log_names();
  links_.read_now();
  if (relays != nullptr) relays->run();
  std::vector<std::uint64_t> numbers;
  for (const auto& [number, connection] : connections_) {
    const bool work = io_threads > 0 || connection.session == nullptr || connection.half_closed ||
                      (connection.reading && !connection.closing && !connection.arrived.empty());
    if (work) numbers.push_back(number);
  }
  for (const std::uint64_t number : numbers) {
    Connection& connection = connections_.at(number);
    if (connection.session == nullptr) {
      replica::ClientAddress address;
      address.peer = "10.0.0.1:" + std::to_string(10'000 + number);
      if (connection.from_own_proxy) address.peer = replica::kProxySocketAddress;
      address.local = "10.0.1." + std::to_string(id_) + ":7000";
      address.fd = static_cast<int>(number);
      address.loopback = true;
      address.on_link = connection.as_stream;
      connection.session = &replica_->client_connected(std::move(address));
      by_session_[connection.session] = number;
      tell_log_name(connection);
    }
    io_threads > 0 ? hear_thread(connection) : read_socket(connection);
    if (connection.half_closed) drop(connection, false);
  }
}

void Node::read_socket(Connection& connection) {
  std::size_t read = 0;
  while (connection.reading && !connection.closing && !connection.arrived.empty() && read < 4 * kReadMax) {
    read += give_input(*connection.session, connection.arrived);
  }
  if (!connection.arrived.empty() && connection.reading) wake();
}

std::size_t Node::give_input(replica::Session& session, std::string& bytes) {
  const std::span<char> space = replica_->input_space(session, kReadMax);
  const std::size_t size = std::min(space.size(), bytes.size());
  std::memcpy(space.data(), bytes.data(), size);
  bytes.erase(0, size);
  replica_->client_input(session, size);
  return size;
}

void Node::tell_log_names() {
  if (boot_ == 0 || told_member_ == member()) return;
  told_member_ = member();
  for (const auto& [number, connection] : connections_) tell_log_name(connection);
}

// The name has the boot number, which is not known while the node loads.
void Node::tell_log_name(const Connection& connection) {
  if (told_member_ == 0 || connection.session == nullptr) return;
  watcher_.client_known(*this, connection.number, boot_ << 32 | connection.session->id());
}

void Node::output_ready(replica::Session& session) {
  const auto found = by_session_.find(&session);
  if (found != by_session_.end()) to_flush_.push_back(found->second);
}

void Node::close_client(replica::Session& session) {
  const auto found = by_session_.find(&session);
  if (found == by_session_.end()) return;
  connections_.at(found->second).closing = true;
  to_flush_.push_back(found->second);
}

void Node::pause_reading(replica::Session& session) {
  const auto found = by_session_.find(&session);
  if (found == by_session_.end()) return;
  Connection& connection = connections_.at(found->second);
  connection.reading = false;
  if (connection.stream != nullptr) connection.stream->stream->read(false);
}

void Node::resume_reading(replica::Session& session) {
  const auto found = by_session_.find(&session);
  if (found == by_session_.end()) return;
  Connection& connection = connections_.at(found->second);
  connection.reading = true;
  if (connection.stream != nullptr) connection.stream->stream->read(true);
  if (io_threads > 0) wake_thread(thread_of(connection));
  at_turn([] {});
}

void Node::flush_clients() {
  for (const std::uint64_t number : std::exchange(to_flush_, {})) {
    const auto found = connections_.find(number);
    if (found == connections_.end()) continue;
    Connection& connection = found->second;
    replica::Session& session = *connection.session;
    session.output_reported = false;
    if (connection.stream != nullptr) {
      flush_stream(connection);
      continue;
    }
    const std::string output = session.output().substr(session.output_sent);
    session.output().clear();
    session.output_sent = 0;
    if (!output.empty()) io_threads > 0 ? write_by_thread(connection, output) : to_client(connection, output);
    if (session.output_at_host != 0) continue;
    if (connection.closing) {
      drop(connection, true);
    } else if (session.held(replica::Hold::kBecomingLink)) {
      make_link(connection);
    }
  }
  flush_links();
}

void Node::to_client(Connection& connection, std::string bytes) {
  trace_.note(schedule_.now_us(), "reply", id_, connection.number, bytes);
  connection.last_arrival_us = std::max(
      connection.last_arrival_us, schedule_.now_us() + random_.between(client_delay_low_us, client_delay_high_us));
  schedule_.at(connection.last_arrival_us, [end = connection.end, token = connection.token, bytes = std::move(bytes)] {
    end->on_bytes(token, bytes);
  });
}

void Node::tell_closed(const Connection& connection) {
  const std::uint64_t at = std::max(connection.last_arrival_us, schedule_.now_us() + client_delay_low_us);
  schedule_.at(at, [end = connection.end, token = connection.token] { end->on_closed(token); });
}

void Node::drop(Connection& connection, bool tell) {
  if (tell) tell_closed(connection);
  gone_.push_back(connection.session);
  by_session_.erase(connection.session);
  connections_.erase(std::uint64_t{connection.number});
  if (!in_turn_) wake();
}

}  // namespace redraft::sim
