#include "server/replica/replica.h"

#include "server/replica/node/node.h"

namespace redraft::replica {

Replica::Replica(Settings& settings, Host& host, std::uint64_t seed, Time now)
    : node_(std::make_unique<Node>(settings, host, seed, now)) {}

Replica::~Replica() = default;

void Replica::loading_progress(std::uint64_t bytes_read, std::uint64_t bytes_total) {
  node_->loading_progress(bytes_read, bytes_total);
}
void Replica::start(std::unique_ptr<Recovered> recovered) {
  node_->start(std::move(recovered));
}
void Replica::observe(Time now) {
  node_->observe(now);
}
void Replica::advance(Time now) {
  node_->advance(now);
}
void Replica::end_turn() {
  node_->end_turn();
}

Session& Replica::client_connected(ClientAddress address) {
  return node_->clients().connected(std::move(address));
}
std::span<char> Replica::input_space(Session& session, std::size_t suggested) {
  return node_->clients().input().space(session, suggested);
}
void Replica::client_input(Session& session, std::size_t size) {
  node_->clients().input().received(session, size);
}
void Replica::client_marked(Session& session, std::uint64_t mark) {
  if (session.pending.empty()) return;
  node_->group().marks().add(mark, {session.id(), session.pending.back().number, session.traffic.bytes_in()});
}

void Replica::output_taken(Session& session) {
  node_->clients().output_taken(session);
}
void Replica::client_closed(Session& session) {
  node_->clients().closed(session);
}
std::uint64_t Replica::buffer_bytes_max() {
  return node_->group().machine_memory().buffer_bytes();
}

std::uint64_t Replica::clients_memory_max() {
  // Less would leave nobody to raise it.
  constexpr std::uint64_t kMin = std::uint64_t{128} << 10;
  const std::int64_t asked = settings().values().maxmemory_clients;
  if (asked == 0) return 0;
  if (asked > 0) return std::max(kMin, static_cast<std::uint64_t>(asked));
  const store::Store* data = store();
  const std::uint64_t maxmemory = data == nullptr ? 0 : data->setting_number("maxmemory", 0);
  return maxmemory == 0 ? 0 : std::max(kMin, maxmemory / 100 * static_cast<std::uint64_t>(-asked));
}

bool Replica::admit_admin(const ClientAddress& address) const {
  return node_->clients().admit_admin(address);
}

void Replica::link_up(LinkId link, std::uint64_t dialled_node, Lane lane) {
  node_->peers().link_up(link, dialled_node, lane, node_->now());
}
void Replica::link_input(LinkId link, SharedBytes frame) {
  node_->peers().link_input(link, std::move(frame), node_->now());
}
void Replica::link_down(LinkId link, bool garbled) {
  node_->peers().link_down(link, garbled);
}
void Replica::dial_failed(std::uint64_t node, Lane lane, bool refused) {
  node_->peers().dial_failed(node, lane, refused);
}

void Replica::disk_done(DiskDone done) {
  node_->disk_done(std::move(done));
}
void Replica::bulk_done(BulkDone done) {
  using Kind = BulkRequest::Kind;
  if (done.kind == Kind::kIncoming) return node_->bootstrap_commands().step_done(done);
  if (done.kind == Kind::kReadGraph || done.kind == Kind::kWriteGraph || done.kind == Kind::kKeepGraphs) {
    return node_->clients().searches().scans().graphs().bulk_done(std::move(done));
  }
  node_->group().bulk_done(std::move(done));
}
void Replica::call_done(ServerCallDone done) {
  node_->clients().call_done(done);
}
void Replica::terminate(int exit_status) {
  node_->terminate(exit_status);
}
bool Replica::save_before_exit() {
  return node_->save_before_exit();
}

Phase Replica::phase() const {
  return node_->phase();
}
Time Replica::now() const {
  return node_->now();
}
const Settings& Replica::settings() const {
  return node_->settings();
}
Settings& Replica::settings() {
  return node_->settings();
}
const raft::Raft* Replica::raft() const {
  return node_->group().raft();
}
store::Store* Replica::store() {
  return node_->group().state().store();
}
std::unique_ptr<store::Store> Replica::take_store() {
  if (store() != nullptr) store()->observe_keys(nullptr);
  return node_->group().state().take_store();
}
Sessions& Replica::sessions() {
  return node_->clients().sessions();
}
Statistics& Replica::statistics() {
  return node_->statistics();
}
Peers& Replica::peers() {
  return node_->peers();
}

}  // namespace redraft::replica
