#include "tests/sim/shards/proxy_port.h"

#include <utility>

#include "server/replica/settings/secrets.h"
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

ProxyPort::ProxyPort(Node* node, std::vector<std::string> seeds, const std::vector<Node*>& nodes, Schedule& schedule,
                     const Network& network, std::uint64_t seed)
    : node_(node),
      seeds_(std::move(seeds)),
      nodes_(nodes),
      schedule_(schedule),
      random_(seed),
      sockets_(node, schedule, network, random_.next(), [this] { return runs(); }, [this] { proxy_->end_turn(); }) {
  if (node_ != nullptr) node_->own_proxy = this;
  tick();
}

ProxyPort::~ProxyPort() {
  if (node_ != nullptr) node_->own_proxy = nullptr;
}

void ProxyPort::set_mode(replica::ProxyMode mode) {
  if (!follow_process()) return;
  listens_ = mode == replica::ProxyMode::kServing;
  listens_ ? proxy_->cancel_dismissal()
           : proxy_->dismiss_clients(node_->settings().values().shutdown_grace_ms(), false);
  end_turn_soon();
}

std::uint64_t ProxyPort::client_connects(ClientEnd& end, std::uint64_t token) {
  if (!follow_process() || !listens_) return 0;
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
  return {.retries_writes = node_ == nullptr || *node_->settings().find("proxy-retry-writes") == "yes"};
}

Result<std::unique_ptr<proxy::Host::Attempt>> ProxyPort::connect(const std::string& address, Connected connected) {
  const std::optional<std::size_t> position = node_at(address, nodes_.size());
  if (!position) return Error{ErrorCode::kNotFound, "no such machine"};
  return sockets_.connect(*nodes_[*position], std::move(connected));
}

bool ProxyPort::follow_process() {
  const std::uint64_t life = node_ == nullptr ? 1 : node_->up() ? node_->life() : 0;
  if (std::exchange(life_, life) == life) return life != 0;
  proxy_.reset();
  listens_ = true;
  const std::string secret = node_ == nullptr ? std::string(kProxySecret) : node_->settings().values().cluster_secret;
  const auto sign = [secret](std::string_view text) { return replica::proxy_signature(secret, text); };
  if (life != 0) proxy_.emplace(static_cast<Host&>(*this), sign, random_.letters(16), seeds_);
  return life != 0;
}

void ProxyPort::tick() {
  schedule_.after(proxy::Proxy::kTick_ms * 1000, [this] { tick(); });
  if (!runs()) return;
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

}  // namespace redraft::sim::shards
