#include "tests/sim/shards/proxy_port.h"

#include <array>
#include <functional>
#include <utility>

#include "server/proxy/link/node_protocol.h"
#include "server/proxy/routing/request_router.h"
#include "server/replica/state/password_hash.h"
#include "tests/sim/client.h"

namespace redraft::sim::shards {
namespace {

constexpr std::uint64_t kProxyTick_us = 100'000;
constexpr std::uint64_t kToClient_us = 50;
// These are the values of server/proxy/leader_connection.cc.
constexpr std::uint64_t kDialMax_ms = 1000;
constexpr std::uint64_t kLeaderlessMax_ms = 5000;
constexpr std::uint64_t kSilenceOfHung_ms = 500;
constexpr std::uint64_t kSilenceOfLive_ms = 5000;
constexpr std::uint32_t kRedirectsMax = 3;

}  // namespace

// One client's connection to the leader of one shard, like proxy::LeaderConnection.
class ProxyPort::Link final : private ProxySockets::Owner {
 public:
  Link(ProxyPort& port, std::uint64_t client, proxy::ShardId shard)
      : proxied(
            {.local = true, .peer = "10.0.0.1:" + std::to_string(client % 50'000), .local_address = "10.0.1.1:6379"}),
        port_(port),
        client_(client),
        shard_(shard),
        life_(port.life_),
        leaderless_ms_(port.now_ms()) {
    proxied.set_time(port_.now_ms());
    dial(shard_ == proxy::kOwnShard && port_.leader_ ? port_.leader_->address : "");
  }
  ~Link() override { leave(); }

  void follow_leader() {
    if (std::exchange(ended_, false) && !proxied.wants_another()) proxied.closed();
    if (proxied.open()) redirects_ = 0;
    if (proxied.over()) leave();
    if (!proxied.wants_another() || !connected_) return;
    disconnect();
    if (const auto& proof = proxied.handshake().proof(); proof && !proof->mismatch().empty()) return;
    const bool knows_none = proxied.leader().empty() && (target_ == &port_.node_ || shard_ != proxy::kOwnShard);
    if ((!knows_none || proxied.awaits_router()) && ++redirects_ <= kRedirectsMax) dial(proxied.leader());
  }

  void write() {
    if (connected_) port_.sockets_.write(socket_, std::exchange(proxied.to_leader(), {}));
  }

  void tick() {
    const std::uint64_t now_ms = port_.now_ms();
    if (proxied.over()) return;
    proxied.set_time(now_ms);
    proxied.send_requests();
    if (connected_ && !proxied.wants_another()) abandon_replaced_leader();
    if (!connected_ && (socket_ == 0 || now_ms > dialled_ms_ + kDialMax_ms)) {
      redirects_ = 0;
      if (shard_ != proxy::kOwnShard) proxied.note_unreachable();
      dial("");
    }
    if (proxied.open()) leaderless_ms_ = now_ms;
    if (now_ms <= leaderless_ms_ + kLeaderlessMax_ms) return;
    awaits_dial_ = dialled_ms_ == now_ms && !awaits_dial_;
    if (awaits_dial_) return;
    proxied.give_up(shard_ == proxy::kOwnShard ? "The cluster has no leader" : "The shard of the key has no leader");
  }

  proxy::ProxiedConnection proxied;

 private:
  [[nodiscard]] std::optional<proxy::ShardDirectory::Leader> known_leader() const {
    if (shard_ == proxy::kOwnShard) return port_.leader_;
    const auto found = port_.routes_.others().find(shard_);
    return found == port_.routes_.others().end() ? std::nullopt : std::optional(found->second);
  }

  [[nodiscard]] Node* node_of(const std::string& address) const {
    const std::optional<std::size_t> position = node_at(address, port_.nodes_.size());
    return position ? port_.nodes_[*position] : nullptr;
  }

  // Without an address, a link to the own shard asks the port's node, and any other tries the last known leader.
  void dial(const std::string& address) {
    disconnect();
    dialled_ms_ = port_.now_ms();
    const auto known = known_leader();
    if (!address.empty()) {
      target_ = node_of(address);
    } else if (shard_ == proxy::kOwnShard) {
      target_ = &port_.node_;
    } else {
      target_ = known ? node_of(known->address) : nullptr;
    }
    if (target_ != nullptr) socket_ = port_.sockets_.open(*target_, *this);
  }

  void disconnect() {
    if (socket_ != 0) port_.sockets_.close(std::exchange(socket_, 0));
    connected_ = ended_ = false;
  }

  // Ends the session too, unless the port's process has died.
  void leave() {
    if (connected_ && !ended_ && life_ == port_.life_ && proxied.to_leader().empty()) {
      proxied.end_session();
      write();
    }
    disconnect();
  }

  void abandon_replaced_leader() {
    const auto known = known_leader();
    const bool replaced = known && known->term > proxied.term() && node_of(known->address) != target_;
    if (!replaced && !proxied.settling()) trusted_ms_ = port_.now_ms();
    const bool alive = proxied.transferring() || proxied.settling();
    const std::uint64_t timeout_ms = alive ? kSilenceOfLive_ms : proxied.can_move() ? 0 : kSilenceOfHung_ms;
    if (port_.now_ms() > trusted_ms_ + timeout_ms) proxied.lost();
  }

  void note_activity() {
    proxied.set_time(trusted_ms_ = port_.now_ms());
    port_.process_soon(client_);
  }

  void on_connected() override {
    std::optional<proxy::LinkProof> proof;
    if (target_ != &port_.node_) {
      proof = port_.credentials_->proof_for(shard_);
      if (!proof) return disconnect();
    }
    connected_ = true;
    note_activity();
    proxied.set_retries_writes(*port_.node_.settings().find("proxy-retry-writes") == "yes");
    proxied.connected(std::move(proof));
  }

  void on_data(std::string_view bytes) override {
    note_activity();
    proxied.from_leader(bytes);
  }

  void on_end() override {
    if (!connected_) return disconnect();
    ended_ = true;
    port_.process_soon(client_);
  }

  ProxyPort& port_;
  const std::uint64_t client_;
  const proxy::ShardId shard_;
  const std::uint64_t life_;
  Node* target_ = nullptr;
  std::uint64_t socket_ = 0;
  bool connected_ = false;
  bool ended_ = false;
  bool awaits_dial_ = false;  // the last attempt gets one more tick before requests are refused
  std::uint32_t redirects_ = 0;
  std::uint64_t dialled_ms_ = 0;
  std::uint64_t trusted_ms_ = 0;
  std::uint64_t leaderless_ms_;
};

// One client of the port, like proxy::ProxyClient.
class ProxyPort::PortClient final : private proxy::ShardConnections::Sockets {
 public:
  PortClient(ProxyPort& port, std::uint64_t number, ClientEnd& end, std::uint64_t token)
      : port_(port), number_(number), end_(end), token_(token), own_(port, number, proxy::kOwnShard) {}

  void receive(std::string_view bytes) {
    own_.proxied.set_time(port_.now_ms());
    route_if_sharded();
    router_ ? router_->from_client(bytes, port_.now_ms()) : own_.proxied.from_client(bytes);
  }

  void tick() {
    for_each_link([](Link& link) { link.tick(); });
  }

  // Returns false if the client's connection has to be closed.
  [[nodiscard]] bool process() {
    for_each_link([this](Link& link) { link.proxied.set_time(port_.now_ms()); });
    route_if_sharded();
    for_each_link([](Link& link) { link.follow_leader(); });
    if (router_) router_->advance(port_.now_ms());
    for_each_link([](Link& link) { link.write(); });
    std::string replies = std::exchange(router_ ? router_->to_client() : own_.proxied.to_client(), {});
    if (!replies.empty()) {
      port_.schedule_.after(kToClient_us,
                            [&end = end_, token = token_, bytes = std::move(replies)] { end.on_bytes(token, bytes); });
    }
    return !(router_ ? router_->over() : own_.proxied.over());
  }

  void tell_closed() {
    port_.schedule_.after(kToClient_us, [&end = end_, token = token_] { end.on_closed(token); });
  }

  bool scheduled = false;

 private:
  void for_each_link(const std::function<void(Link&)>& visit) {
    visit(own_);
    for (auto& [shard, link] : others_) visit(link);
  }

  void route_if_sharded() {
    if (!port_.routes_.sharded() || router_ || !own_.proxied.can_hand_over()) return;
    router_.emplace(own_.proxied, static_cast<Sockets&>(*this), port_.routes_,
                    proxy::WriteIds(port_.random_.next(), kWallAtStart_ms), port_.now_ms());
  }

  proxy::ProxiedConnection& connect(proxy::ShardId shard) override {
    return others_.try_emplace(shard, port_, number_, shard).first->second.proxied;
  }
  void disconnect(proxy::ShardId shard) override { others_.erase(shard); }

  ProxyPort& port_;
  const std::uint64_t number_;
  ClientEnd& end_;
  const std::uint64_t token_;
  Link own_;
  std::map<proxy::ShardId, Link> others_;
  std::optional<proxy::RequestRouter> router_;
};

ProxyPort::ProxyPort(Node& node, const std::vector<Node*>& nodes, Schedule& schedule, const Network& network,
                     std::uint64_t seed)
    : node_(node),
      nodes_(nodes),
      schedule_(schedule),
      random_(seed),
      sockets_(node, schedule, network, random_.next()) {
  tick();
}

ProxyPort::~ProxyPort() = default;

std::uint64_t ProxyPort::client_connects(ClientEnd& end, std::uint64_t token) {
  if (!follow_process()) return 0;
  ++last_number_;
  clients_[last_number_] = std::make_unique<PortClient>(*this, last_number_, end, token);
  return last_number_;
}

void ProxyPort::client_sends(std::uint64_t number, std::string bytes) {
  if (!follow_process() || !clients_.contains(number)) return;
  clients_.at(number)->receive(bytes);
  process_soon(number);
}

void ProxyPort::client_closes(std::uint64_t number) {
  if (follow_process()) clients_.erase(number);
}

bool ProxyPort::follow_process() {
  const std::uint64_t life = node_.up() ? node_.life() : 0;
  if (std::exchange(life_, life) == life) return node_.up();
  for (const auto& [number, client] : std::exchange(clients_, {})) client->tell_closed();
  on_end();
  leader_.reset();
  routes_ = {};
  const auto sign = [secret = node_.settings().values().cluster_secret](std::string_view text) {
    return replica::local::proxy_signature(secret, text);
  };
  credentials_.emplace(sign, random_.letters(16));
  return node_.up();
}

void ProxyPort::tick() {
  schedule_.after(kProxyTick_us, [this] { tick(); });
  if (!follow_process() || node_.paused()) return;
  if (watch_socket_ == 0) watch_socket_ = sockets_.open(node_, *this);
  if (!std::exchange(watch_waits_, true)) {
    for (const char* subject : {"LEADER", "SHARDS", "IDENTITIES"}) {
      sockets_.write(watch_socket_, encode({"CLIENT", "PROXIED", subject}));
    }
  }
  for (const auto& [number, client] : clients_) {
    client->tick();
    process_soon(number);
  }
}

void ProxyPort::process_soon(std::uint64_t number) {
  if (std::exchange(clients_.at(number)->scheduled, true)) return;
  schedule_.after(0, [this, number] {
    if (!follow_process() || !clients_.contains(number)) return;
    PortClient& client = *clients_.at(number);
    client.scheduled = false;
    if (client.process()) return;
    client.tell_closed();
    clients_.erase(number);
  });
}

void ProxyPort::on_data(std::string_view bytes) {
  watch_input_ += bytes;
  std::array<resp::Reply, 3> replies;
  std::string_view rest = watch_input_;
  for (resp::Reply& reply : replies) {
    resp::ReplyRead read = resp::read_reply(rest);
    if (read.outcome != resp::ReplyRead::Outcome::kReply) return;
    rest.remove_prefix(read.consumed);
    reply = std::move(read.reply);
  }
  const auto& [leader, shards, identities] = replies;
  watch_input_.clear();
  watch_waits_ = false;
  leader_.reset();
  if (leader.type == resp::Reply::Type::kSimple) {  // "term own address"
    std::string_view text = leader.text;
    const std::uint64_t term = proxy::take_number(text);
    leader_ = {term, std::string(text.substr(2))};
  }
  if (shards.type != resp::Reply::Type::kError) routes_.update(shards.text);
  if (identities.type == resp::Reply::Type::kBulk) credentials_->update(identities.text);
}

void ProxyPort::on_end() {
  if (watch_socket_ != 0) sockets_.close(std::exchange(watch_socket_, 0));
  watch_input_.clear();
  watch_waits_ = false;
}

}  // namespace redraft::sim::shards
