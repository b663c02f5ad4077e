#include "server/proxy/read_pool.h"

#include <algorithm>
#include <exception>
#include <utility>

#include "server/proxy/shared_reads.h"

namespace redraft::proxy {
namespace {

// Reads are multiplexed once this many clients are active in one event loop iteration.
constexpr std::size_t kManyClients = 8;
constexpr std::size_t kConnectionsMax = 8;
constexpr std::uint64_t kSilenceMax_ms = 500;

}  // namespace

class ReadPool::Connection final : public Stream::Owner {
 public:
  Connection(const Upstream& upstream, const ProxiedConnection& first, const std::string& leader,
             std::optional<LinkProof> proof)
      : loop_(upstream.loop),
        login_(first.login_step().request),
        reads_(first, std::move(proof)),
        dial_(upstream, *this, [this](std::unique_ptr<Stream> stream) { stream_ = std::move(stream); }) {
    dial_.start(leader);
  }

  [[nodiscard]] bool suits(const ProxiedConnection& proxied, const std::string& leader) const {
    return dial_.leader() == leader && login_ == proxied.login_step().request;
  }
  [[nodiscard]] SharedReads& reads() { return reads_; }
  [[nodiscard]] bool silent() const { return uv_now(loop_) > last_input_ms_ + kSilenceMax_ms; }

  void flush() {
    if (reads_.over()) stream_.reset();
    if (stream_ == nullptr) return;
    try {
      stream_->write(reads_.to_leader());
    } catch (const std::exception&) {  // out of memory; each client retries on its own connection
      return reads_.end();
    }
    stream_->read(true);
  }

 private:
  void on_data(Stream&, std::string_view bytes) override {
    last_input_ms_ = uv_now(loop_);
    try {
      reads_.from_leader(bytes);
    } catch (const std::exception&) {  // out of memory; each client retries on its own connection
      reads_.end();
    }
  }
  void ended(Stream&) override { reads_.end(); }
  void failed(Stream&) override { reads_.end(); }
  void written(Stream&) override {}

  uv_loop_t* loop_;
  std::uint64_t last_input_ms_ = uv_now(loop_);
  std::string login_;
  SharedReads reads_;
  std::unique_ptr<Stream> stream_;
  Dial dial_;
};

ReadPool::ReadPool(Upstream& upstream) : upstream_(upstream) {}

ReadPool::~ReadPool() = default;

void ReadPool::offer(ProxiedConnection& proxied, ShardId shard, const std::string& leader, std::function<void()> done) {
  const bool many_clients = upstream_.scheduled.size() >= kManyClients;
  if ((!many_clients && connections_.empty()) || !proxied.may_share_reads()) return;
  const auto found = std::ranges::find_if(connections_, [&](auto& one) { return one->suits(proxied, leader); });
  if (found != connections_.end()) {
    SharedReads& reads = (*found)->reads();
    if (reads.has_room() && (many_clients || reads.busy())) reads.add(proxied, std::move(done));
  } else if (many_clients && connections_.size() < kConnectionsMax) {
    std::optional<LinkProof> proof = leader.empty() ? std::nullopt : upstream_.credentials.proof_for(shard);
    if (!proof && !leader.empty()) return;
    connections_.push_back(std::make_unique<Connection>(upstream_, proxied, leader, std::move(proof)));
  }
}

void ReadPool::flush() {
  for (const auto& connection : connections_) connection->flush();
}

void ReadPool::advance() {
  std::erase_if(connections_, [](const auto& connection) { return connection->silent(); });
}

}  // namespace redraft::proxy
