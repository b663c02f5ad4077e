// The links of proxies at a simulated node. They run the production AcceptedLinks.

#include <algorithm>
#include <memory>
#include <utility>

#include "tests/sim/node.h"

namespace redraft::sim {

// The socket of a link, which has taken the place of a Connection.
class Node::LinkSocket final : public multiplex::Socket {
 public:
  LinkSocket(Node& node, const Connection& was)
      : node_(node), wire_{.number = was.number, .end = was.end, .token = was.token} {
    wire_.last_arrival_us = was.last_arrival_us;
    node_.link_sockets_[wire_.number] = this;
  }
  ~LinkSocket() override {
    node_.link_sockets_.erase(wire_.number);
    node_.tell_closed(wire_);
  }

  void read(bool) override {}
  void write(std::string& bytes) override { node_.to_client(wire_, std::exchange(bytes, {})); }
  [[nodiscard]] std::size_t unsent() const override { return 0; }
  void finish() override {}
  void start_heartbeats() override {
    node_.schedule_.after(kHeartbeatInterval_ms * 1000, [&node = node_, number = wire_.number] {
      if (!node.link_sockets_.contains(number)) return;
      LinkSocket& socket = *node.link_sockets_.at(number);
      if (!node.paused() && !socket.heartbeats_are_paused_)
        node.to_client(socket.wire_, std::string(multiplex::kHeartbeat));
      socket.start_heartbeats();
    });
  }
  void pause_heartbeats(bool paused) override { heartbeats_are_paused_ = paused; }
  void read_now() override {
    if (!wire_.arrived.empty()) owner().on_data(std::exchange(wire_.arrived, {}));
    if (wire_.half_closed) owner().on_end(multiplex::End::kFinished);
  }

  [[nodiscard]] Connection& wire() { return wire_; }

 private:
  Node& node_;
  Connection wire_;
  bool heartbeats_are_paused_ = false;
};

void Node::LinkStream::on_data(std::string_view bytes) {
  node.client_sends(number, std::string(bytes));
}

void Node::LinkStream::on_end(multiplex::End end) {
  if (end == multiplex::End::kFinished || end == multiplex::End::kClosed) return node.client_closes(number);
  node.drop(node.connections_.at(number), false);
}

void Node::LinkStream::on_written() {
  node.to_flush_.push_back(number);
}

// The replica gets the input before the mark now, as it does in the server, and the later input after the mark.
void Node::LinkStream::on_mark(std::uint64_t mark) {
  Connection& connection = node.connections_.at(number);
  if (node.io_threads == 0) node.read_socket(connection);
  node.replica_->client_marked(*connection.session, mark);
}

Node::Connection* Node::find_socket(std::uint64_t number) {
  if (const auto link = link_sockets_.find(number); link != link_sockets_.end()) return &link->second->wire();
  const auto found = connections_.find(number);
  return found == connections_.end() ? nullptr : &found->second;
}

void Node::make_link(Connection& connection) {
  const replica::Session& session = *connection.session;
  const auto accept = [this, address = session.address_of_streams()](std::unique_ptr<multiplex::ByteStream> stream) {
    const std::uint64_t number = next_connection_++;
    Connection& added = connections_[number];
    added.number = number;
    added.stream = std::make_unique<LinkStream>(*this, number, std::move(stream));
    added.session = &replica_->client_connected(address);
    by_session_[added.session] = number;
  };
  auto socket = std::make_unique<LinkSocket>(*this, connection);
  socket->wire().half_closed = connection.half_closed;
  if (const std::optional<replica::RelayRequest>& request = session.proxy.link_request->relay) {
    if (relays != nullptr) relays->add(std::move(socket), *request);
    return drop(connection, false);
  }
  links_.add({session.proxy.link_request->name, session.address().peer, connection.from_own_proxy}, std::move(socket),
             std::string(session.input.unparsed()) + connection.mailed + connection.arrived, accept);
  drop(connection, false);
}

void Node::flush_stream(Connection& connection) {
  replica::Session& session = *connection.session;
  multiplex::ByteStream& stream = *connection.stream->stream;
  stream.write(session.output());
  session.output_at_host = stream.unsent();
  if (connection.closing && session.unsent() == 0) return drop(connection, false);
  if (!session.held(replica::Hold::kSlowReader) || session.unsent() > replica::Session::kUnsentMin) return;
  at_turn([this, number = connection.number] {
    if (replica::Session* const relieved = session_of(number)) replica_->output_taken(*relieved);
  });
}

void Node::flush_links() {
  links_.flush();
  static_cast<void>(links_.sweep(monotonic_us() / 1000, settings_.values().election_timeout_ms));
}

}  // namespace redraft::sim
