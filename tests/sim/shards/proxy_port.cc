#include "tests/sim/shards/proxy_port.h"

#include <array>
#include <utility>

#include "server/proxy/link/node_protocol.h"
#include "server/replica/state/password_hash.h"
#include "tests/sim/client.h"

namespace redraft::sim::shards {
namespace {

constexpr std::uint64_t kToClient_us = 50;

}  // namespace

class ProxyPort::ClientSocket final : public multiplex::Socket {
 public:
  ClientSocket(ProxyPort& port, std::uint64_t number, ClientEnd& end, std::uint64_t token)
      : port_(port), number_(number), end_(end), token_(token) {
    port_.clients_[number_] = this;
  }
  ~ClientSocket() override {
    port_.clients_.erase(number_);
    if (!has_closed) port_.schedule_.after(kToClient_us, [&end = end_, token = token_] { end.on_closed(token); });
  }

  void read(bool wanted) override {
    if (!std::exchange(reading_, wanted) && wanted && (has_closed || !input.empty())) port_.end_turn_soon();
  }
  void write(std::string& bytes) override {
    if (bytes.empty()) return;
    port_.schedule_.after(
        kToClient_us, [&end = end_, token = token_, sent = std::exchange(bytes, {})] { end.on_bytes(token, sent); });
  }
  [[nodiscard]] std::size_t unsent() const override { return 0; }
  void finish() override {}
  void start_heartbeats() override {}
  void read_now() override {
    if (reading_ && !input.empty()) owner().on_data(std::exchange(input, {}));
    if (has_closed && std::exchange(reading_, false)) owner().on_end(multiplex::End::kClosed);
  }

  std::string input;
  bool has_closed = false;

 private:
  ProxyPort& port_;
  const std::uint64_t number_;
  ClientEnd& end_;
  const std::uint64_t token_;
  bool reading_ = false;
};

ProxyPort::ProxyPort(Node& node, const std::vector<Node*>& nodes, Schedule& schedule, const Network& network,
                     std::uint64_t seed)
    : node_(node),
      nodes_(nodes),
      schedule_(schedule),
      random_(seed),
      sockets_(
          node, schedule, network, random_.next(), [this] { return runs(); }, [this] { proxy_->end_turn(); }) {
  tick();
}

ProxyPort::~ProxyPort() = default;

std::uint64_t ProxyPort::client_connects(ClientEnd& end, std::uint64_t token) {
  if (!follow_process()) return 0;
  const std::uint64_t number = ++last_number_;
  proxy_->add(std::make_unique<ClientSocket>(*this, number, end, token),
              {.local = true, .peer = "10.0.0.1:" + std::to_string(number % 50'000), .local_address = "10.0.1.1:6379"});
  end_turn_soon();
  return number;
}

void ProxyPort::client_sends(std::uint64_t number, std::string bytes) {
  if (!follow_process() || !clients_.contains(number)) return;
  clients_.at(number)->input += bytes;
  end_turn_soon();
}

void ProxyPort::client_closes(std::uint64_t number) {
  if (!follow_process() || !clients_.contains(number)) return;
  clients_.at(number)->has_closed = true;
  end_turn_soon();
}

proxy::Host::Settings ProxyPort::settings() const {
  return {.retries_writes = *node_.settings().find("proxy-retry-writes") == "yes",
          .election_timeout_ms = node_.settings().values().election_timeout_ms};
}

std::unique_ptr<proxy::Host::Attempt> ProxyPort::connect(const std::string& address, Connected connected) {
  const std::optional<std::size_t> position = node_at(address, nodes_.size());
  return position ? sockets_.connect(*nodes_[*position], std::move(connected)) : nullptr;
}

bool ProxyPort::follow_process() {
  const std::uint64_t life = node_.up() ? node_.life() : 0;
  if (std::exchange(life_, life) == life) return node_.up();
  proxy_.reset();
  on_end(multiplex::End::kClosed);
  const auto sign = [secret = node_.settings().values().cluster_secret](std::string_view text) {
    return replica::local::proxy_signature(secret, text);
  };
  if (node_.up()) proxy_.emplace(static_cast<Host&>(*this), proxy::Credentials(sign, random_.letters(16)));
  return node_.up();
}

void ProxyPort::tick() {
  schedule_.after(proxy::Proxy::kTick_ms * 1000, [this] { tick(); });
  if (!runs()) return;
  if (watch_socket_ == nullptr) {
    watch_socket_ = sockets_.open(node_);
    watch_socket_->set_owner(*this);
  }
  if (!std::exchange(watch_waits_, true)) {
    std::string questions;
    for (const char* subject : {"LEADER", "SHARDS", "IDENTITIES"}) questions += encode({"CLIENT", "PROXIED", subject});
    watch_socket_->write(questions);
  }
  proxy_->tick();
  end_turn_soon();
}

void ProxyPort::end_turn_soon() {
  if (std::exchange(turn_is_planned_, true)) return;
  schedule_.after(0, [this] {
    turn_is_planned_ = false;
    if (!runs()) return;
    for (const auto& [number, client] : clients_) client->read_now();
    proxy_->end_turn();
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
  proxy::Upstream& upstream = proxy_->upstream();
  upstream.leader.reset();
  if (leader.type == resp::Reply::Type::kSimple) {  // "term own address"
    std::string_view text = leader.text;
    const std::uint64_t term = proxy::take_number(text);
    upstream.leader = {term, text.front() == '1', std::string(text.substr(2))};
  }
  if (shards.type != resp::Reply::Type::kError) upstream.routes.update(shards.text);
  if (identities.type == resp::Reply::Type::kBulk) upstream.links.credentials().update(identities.text);
}

void ProxyPort::on_end(multiplex::End) {
  watch_socket_.reset();
  watch_input_.clear();
  watch_waits_ = false;
}

}  // namespace redraft::sim::shards
