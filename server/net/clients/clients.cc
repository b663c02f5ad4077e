#include "server/net/clients/clients.h"

#include <fcntl.h>

#include <algorithm>
#include <string>
#include <utility>

#include "server/net/clients/client_address.h"
#include "server/net/clients/rejections.h"
#include "server/net/listener.h"
#include "server/net/process.h"
#include "server/net/say.h"
#include "server/proxy_protocol/requests.h"

namespace redraft::net {
namespace {

namespace limits = replica::client_limits;

// Pause reading from a client whose next request has to wait once it has this many unparsed bytes. The limit does not
// apply to a request that is merely incomplete.
constexpr std::size_t kHeldInputMax = std::size_t{1} << 20;
// Without a leader, a pipeline of such requests is read no further than protocol::kLeaderlessReadAheadMax.
constexpr std::size_t kShortRequestMax = 256;

// These apply while the unparsed input of all clients exceeds client-memory-max. Clients with at most kCrowdInputMin
// unparsed bytes are still read, so that short requests get through. The others are read one at a time. The client
// being read stalls if it sends less than kCrowdPace bytes per second.
constexpr std::size_t kCrowdInputMin = 1024;
constexpr std::size_t kCrowdPace = 16384;

// Emptied output buffers are kept for reuse for up to a second. This limits the size of one.
constexpr std::size_t kKeptOutputMax = std::size_t{1} << 20;

constexpr std::size_t kDroppedPerTurn = 128;
// One published message may go to thousands of clients, so `flush` yields to Raft after each kWorkPerBreath of work.
// Work is measured in bytes written, and each system call counts as kWorkOfAWrite bytes.
constexpr std::size_t kWorkOfAWrite = std::size_t{16} << 10;
constexpr std::size_t kWorkPerBreath = 256 * kWorkOfAWrite;

// The size of the ciphertext buffer that all TLS clients share, and so the limit on one read from a TLS client.
constexpr std::size_t kSealedInput = std::size_t{256} << 10;

}  // namespace

void Clients::accept(UniqueStream socket, const std::string& unix_path) {
  sink_.begin_turn();
  replica::ClientAddress address = client_address_of(socket, unix_path);
  admit(std::move(socket), std::move(address), nullptr);
}

void Clients::accept(UniqueStream socket, std::unique_ptr<tls::Codec> tls, std::vector<std::string> certified) {
  sink_.begin_turn();
  sealed_input_.resize(kSealedInput);
  replica::ClientAddress address = client_address_of(socket, {});
  address.tls = true;
  address.certified_users = std::move(certified);
  if (Client* client = admit(std::move(socket), std::move(address), std::move(tls))) client->begin();
}

Client* Clients::admit(UniqueStream socket, replica::ClientAddress address, std::unique_ptr<tls::Codec> tls) {
  if (address.fd < 0) return nullptr;
  bool admin = false;
  if (count() >= settings_.maxclients || descriptors_are_scarce(address.fd)) {
    admin = sink_.admit_admin(address);
    if (!admin) {
      refuse(socket, tls.get(), kTooManyClients);
      return nullptr;
    }
  }
  if (!address.unix_socket) tune_tcp(address.fd, settings_.tcp_keepalive_s);
  replica::Session* const session = open_session(std::move(address));
  if (session == nullptr) {
    refuse(socket, tls.get(), kProtected);
    return nullptr;
  }
  session->admin = admin;
  session->may_move_to_proxy = pass_ && !session->address().unix_socket;
  return &add(std::make_unique<Client>(*this, std::move(socket), *session, next_number_++, std::move(tls)),
              &socket_count_);
}

// Returns null if protected-mode forbids the client.
replica::Session* Clients::open_session(replica::ClientAddress address) {
  const bool local = address.loopback;
  replica::Session& session = sink_.client_connected(std::move(address));
  // A new session is already authenticated if the default user needs no password. Test the session, because the
  // password in force comes from the Raft log and not from the settings.
  if (!settings_.protected_mode || local || !session.authenticated || session.user != "default") return &session;
  sink_.client_closed(session);
  return nullptr;
}

void Clients::accept_own(UniqueStream socket) {
  replica::ClientAddress address = client_address_of(socket, "redraft-server");
  address.own_process = true;
  accept_internal(std::move(socket), std::move(address));
}

void Clients::accept_proxied(UniqueStream socket, bool by_tls) {
  replica::ClientAddress address = client_address_of(socket, "proxy");
  address.tls = by_tls;
  accept_internal(std::move(socket), std::move(address));
}

void Clients::accept_internal(UniqueStream socket, replica::ClientAddress address) {
  sink_.begin_turn();
  if (address.fd < 0) return;
  replica::Session& session = sink_.client_connected(std::move(address));
  add(std::make_unique<Client>(*this, std::move(socket), session, next_number_++, nullptr), nullptr);
}

Client& Clients::add(std::unique_ptr<Client> owned, std::size_t* count) {
  Client& client = *owned;
  client.session().host_client = &client;
  client.count = count;
  if (count != nullptr) ++*count;
  by_number_.emplace(client.number(), std::move(owned));
  if (io_.offloading()) client.switch_thread();
  return client;
}

// Sends an error to a rejected connection without waiting for delivery. A new socket's buffer has room for one line.
void Clients::refuse(const UniqueStream& socket, tls::Codec* tls, std::string_view reason) {
  if (tls != nullptr) {
    if (tls->write(reason)) tls->end();
    reason = tls->unsent();
  }
  const uv_buf_t line = uv_buf_init(const_cast<char*>(reason.data()), static_cast<unsigned>(reason.size()));
  static_cast<void>(uv_try_write(&socket->stream, &line, 1));
  sink_.count_rejected();
}

void Clients::output_ready(replica::Session& session) {
  if (Client* client = find(session)) output_ready(*client);
}

void Clients::output_ready(Client& client) {
  if (client.queued_for_flush) return;
  client.queued_for_flush = true;
  to_flush_.push_back(&client);
}

void Clients::close_client(replica::Session& session) {
  Client* client = find(session);
  if (client == nullptr) return;
  client->close_after_output();
  output_ready(*client);
}

void Clients::pause_reading(replica::Session& session) {
  if (Client* client = find(session)) client->pause(Client::Pause::kReplica);
}

void Clients::resume_reading(replica::Session& session) {
  if (Client* client = find(session)) client->resume(Client::Pause::kReplica);
}

void Clients::check_input(Client& client) {
  const replica::Session& session = client.session();
  const std::uint64_t unparsed = client.unparsed_bytes();
  if (client.closed()) return;
  count_input(client);
  if (settings_.maxmemory_clients != 0) count_memory(client);
  if (serves_beside_script_ && !session.idle()) client.pause(Client::Pause::kScript);
  if (is_full(client)) {
    client.session().notify_host_after_input = true;
    client.pause(Client::Pause::kFull);
  } else if (is_crowded(client)) {
    hold_back(client);
  }
  if (unparsed <= settings_.client_query_buffer_limit || session.address().own_process) return;
  sink_.count_input_limit();
  say::warning("Closing client that reached max query buffer length: id={} addr={} ({} bytes)", session.id(),
               session.address().peer, unparsed);
  drop(client);
}

bool Clients::is_crowded(const Client& client) const {
  return unparsed_bytes_ > settings_.client_memory_max && client.unparsed_bytes() > kCrowdInputMin;
}

bool Clients::is_full(const Client& client) const {
  if (!client.session().held() && client.session().input_drained) return false;
  // Allow more input from a client that is not reading its replies: it may write a long pipeline before it reads any.
  const bool unread = client.session().held(replica::Hold::kSlowReader);
  std::size_t held_max = unparsed_bytes_ > sink_.buffer_bytes_max() ? kCrowdInputMin : kHeldInputMax;
  // A disconnect arrives after all of the client's input, and must be noticed before the waiting request runs.
  const bool risks_many_errors =
      client.session().held(replica::Hold::kNoLeader) && client.session().parser.consumed() <= kShortRequestMax;
  if (client.can_abandon() && unparsed_bytes_ <= sink_.buffer_bytes_max() / 2) {
    const std::size_t ahead_max = risks_many_errors ? protocol::kLeaderlessReadAheadMax : SIZE_MAX;
    held_max = std::max(held_max, std::min<std::size_t>(ahead_max, settings_.client_query_buffer_limit / 2));
  }
  return is_crowded(client) || client.unparsed_bytes() > (unread ? settings_.client_memory_max : held_max);
}

void Clients::resume_full(Client& client) {
  if (!client.paused(Client::Pause::kFull) || is_full(client)) return;
  client.session().notify_host_after_input = client.session().half_closed;
  client.resume(Client::Pause::kFull);
}

// If the watch fails, the close is seen only at the end of the input, and the client's next pause tries again.
void Clients::watch_for_close(Client& client) {
  if (client.is_watched_for_close) return;
  client.is_watched_for_close = close_watch_.add(client.loop(), client.descriptor(), client.number());
}

void Clients::report_close(std::uint64_t number) {
  sink_.begin_turn();
  const auto found = by_number_.find(number);
  if (found != by_number_.end()) found->second->on_closed_unread(has_given_up(found->second->descriptor()));
}

void Clients::count_input(Client& client) {
  const std::size_t unparsed = client.unparsed_bytes();
  unparsed_bytes_ += unparsed - std::exchange(client.counted_bytes, unparsed);
}

// Queues a client whose incomplete request must wait for client-memory-max. Clients are queued in order of arrival, and
// only the first is read, up to the end of its request however long that is (pitfall B8).
void Clients::hold_back(Client& client) {
  if (client.crowd_place != 0) return;
  client.crowd_place = next_crowd_place_++;
  crowd_.emplace(client.crowd_place, &client);
  if (crowd_.size() > 1) client.pause(Client::Pause::kCrowd);
}

void Clients::leave_crowd(Client& client) {
  if (client.crowd_place == 0) return;
  const bool first = crowd_.begin()->second == &client;
  crowd_.erase(std::exchange(client.crowd_place, 0));
  if (!first) return;
  first_in_crowd_ = {};
  if (!crowd_.empty()) crowd_.begin()->second->resume(Client::Pause::kCrowd);
}

void Clients::relieve_crowd() {
  Client& first = *crowd_.begin()->second;
  count_input(first);
  if (unparsed_bytes_ <= settings_.client_memory_max) return resume_crowd();
  if (first.counted_bytes <= kCrowdInputMin || first.session().held()) leave_crowd(first);
}

void Clients::resume_crowd() {
  for (const auto& [place, client] : std::exchange(crowd_, {})) {
    client->crowd_place = 0;
    client->resume(Client::Pause::kCrowd);
  }
}

// Closes the first client in the queue for client-memory-max if it has stalled. Called once a second. Recounts all
// input first, because waiting requests may have been parsed since the last count.
void Clients::watch_crowd() {
  for (const auto& [number, client] : by_number_) count_input(*client);
  Client& first = *crowd_.begin()->second;
  first_in_crowd_.check(first.counted_bytes, kCrowdPace, crowd_.size() == 1);
  if (!first_in_crowd_.has_outlasted(limits::kInputOfAll)) return;
  say::warning(
      "Evicting client: id={} addr={} (stalled after {} bytes of a request, while other clients wait for "
      "client-memory-max)",
      first.session().id(), first.session().address().peer, first.counted_bytes);
  drop(first);
}

// Closes a client that exceeds client-output-buffer-limit. Subscribers have their own limit, because pausing their
// requests does not stop published messages.
void Clients::check_output(Client& client, std::uint64_t now_us) {
  const replica::OutputLimit& limit = client.session().subscribed() ? settings_.output_pubsub : settings_.output_normal;
  if (client.closed() || !client.over_limit(limit, now_us)) return;
  say::warning("Client id={} addr={} scheduled to be closed ASAP for overcoming of output buffer limits.",
               client.session().id(), client.session().address().peer);
  sink_.count_output_limit();
  drop(client);
}

void Clients::drop(Client& client) {
  if (client.closed()) return;
  client.close();
  ensure(client.counted_memory <= memory_bytes_ && client.counted_bytes <= unparsed_bytes_,
         "the totals include each client");
  memory_bytes_ -= client.counted_memory;
  unparsed_bytes_ -= client.counted_bytes;
  unsent_bytes_ -= std::exchange(client.counted_unsent, 0);
  leave_crowd(client);
  client.session().host_client = nullptr;
  const auto found = by_number_.find(client.number());
  ensure(found != by_number_.end(), "a client is dropped once");
  gone_.push_back(std::move(found->second));
  by_number_.erase(found);
  if (client.count != nullptr) --*client.count;
}

void Clients::give_up(Client& client, std::string_view why) {
  say::warning("Closing client id={} addr={}: {}", client.session().id(), client.session().address().peer, why);
  drop(client);
}

void Clients::count_unsent(Client& client) {
  const std::size_t unsent = client.closed() ? 0 : client.unsent_bytes();
  unsent_bytes_ += unsent - std::exchange(client.counted_unsent, unsent);
}

void Clients::flush(Client& client) {
  if (client.session().evicted || client.session().writer().omits()) return evict(client);
  client.flush();
  if (client.session().held(replica::Hold::kMovingToProxy) && client.all_written()) {
    pass_(client.pass());
    return drop(client);
  }
  if (client.session().held(replica::Hold::kBecomingLink) && client.all_written()) return make_link(client);
  count_unsent(client);
  const bool unread = client.session().held(replica::Hold::kSlowReader);
  if (unread && client.counted_unsent <= replica::Session::kUnsentMin) relieved_.push_back(&client);
  resume_full(client);
}

void Clients::serve(Client& client, std::uint64_t now_us) {
  client.queued_for_flush = false;
  client.session().output_reported = false;
  if (client.closed()) return;
  const bool had_unsent = client.counted_unsent > 0;
  flush(client);
  if (client.closed()) return;
  if (settings_.maxmemory_clients != 0) count_memory(client);
  if (client.finished()) return leaving_.push_back(client.number());
  if (had_unsent || client.unsent_bytes() > 0) {
    check_output(client, now_us);  // this also resets the soft limit's timer once all output is written
  }
  if (client.on_io_thread() != io_.offloading()) client.switch_thread();
}

// Flushes all queued clients in this event loop iteration, or a publisher could outrun its subscribers. Clients that
// are queued while this function yields to Raft are flushed in the next iteration.
void Clients::flush(std::uint64_t now_us) {
  if (must_check_proofs_) end_unproven_links();
  const std::size_t count = to_flush_.size();
  std::size_t sockets = 0;
  for (std::size_t i = 0, work = 0; i < count; ++i) {
    Client& client = *to_flush_[i];
    sockets += client.on_link() ? 0U : 1U;
    work += kWorkOfAWrite + client.session().output().size();
    serve(client, now_us);
    if (work < kWorkPerBreath) continue;
    work = 0;
    sink_.breathe();
  }
  to_flush_.erase(to_flush_.begin(), to_flush_.begin() + static_cast<std::ptrdiff_t>(count));
  io_.count_served(sockets);
  drop_some_leaving();
  link_sockets_.lingering.advance();
  if (!crowd_.empty()) relieve_crowd();
  if (settings_.maxmemory_clients != 0) keep_memory_bound();
  flush_links(now_us);
  io_.send_requests();
}

// Closes a limited number of clients, because closing thousands of sockets at once would delay Raft messages.
void Clients::drop_some_leaving() {
  for (std::size_t left = std::min(leaving_.size(), kDroppedPerTurn); left > 0; --left) {
    if (const auto found = by_number_.find(leaving_.front()); found != by_number_.end()) drop_gently(*found->second);
    leaving_.pop_front();
  }
}

// Lets the socket of a dismissed client linger, if it has had any reply.
void Clients::drop_gently(Client& client) {
  const replica::Session& session = client.session();
  if (!session.held(replica::Hold::kLeaving) || session.bytes_out == 0 || client.on_link()) return drop(client);
  if (client.on_io_thread()) return client.switch_thread();  // it is flushed again when it has returned
  UniqueFd socket(fcntl(client.descriptor(), F_DUPFD_CLOEXEC, 0));
  drop(client);
  link_sockets_.lingering.add(std::move(socket));
}

void Clients::keep_memory_bound() {
  const std::uint64_t max = sink_.clients_memory_max();
  if (max == 0) return;
  if (!counts_memory_) recount_memory();
  if (memory_bytes_ < max) return;
  std::vector<Client*> oldest_first;
  oldest_first.reserve(by_number_.size());
  for (const auto& [number, client] : by_number_) oldest_first.push_back(client.get());
  std::ranges::sort(oldest_first, {}, &Client::number);
  replica::Victims<Client> victims(limits::kMaxmemoryClients);
  for (Client* client : oldest_first) {
    victims.add(*client, client->counted_memory, client->counted_memory, client->session().no_evict);
  }
  for (Client* client : victims.choose([max](std::uint64_t left, std::uint64_t) { return left >= max; }))
    evict(*client);
}

void Clients::evict(Client& client) {
  const replica::Session& session = client.session();
  say::notice("Evicting client: id={} addr={} name={} cmd={} user={} tot-mem={}", session.id(), session.address().peer,
              session.name, session.last_command, session.user, session.memory());
  sink_.count_evicted();
  drop(client);
}

void Clients::count_memory(Client& client) {
  const std::size_t memory = client.session().memory();
  memory_bytes_ += memory - std::exchange(client.counted_memory, memory);
}

void Clients::recount_memory() {
  counts_memory_ = settings_.maxmemory_clients != 0;
  if (!counts_memory_) return;
  for (const auto& [number, client] : by_number_) count_memory(*client);
}

bool Clients::may_keep_output(Client& client, std::size_t capacity) {
  if (capacity <= client.kept_bytes) return true;
  const std::size_t more = capacity - client.kept_bytes;
  if (capacity > kKeptOutputMax || kept_bytes_ + more > sink_.buffer_bytes_max() / 2) return false;
  client.kept_bytes = capacity;
  kept_bytes_ += more;
  return true;
}

void Clients::collect_idle(std::vector<Client*>& idle) {
  for (const auto& [number, client] : by_number_) {
    if (!client->on_link() && client->reading() && client->session().idle()) idle.push_back(client.get());
  }
}

void Clients::flush_now(Client& client) {
  if (client.closed()) return;
  flush(client);
  if (!client.closed() && client.finished()) drop(client);
}

void Clients::report() {
  for (Client* client : std::exchange(relieved_, {})) {
    if (!client->closed()) sink_.output_taken(client->session());
  }
  if (std::ranges::any_of(gone_, [](const auto& client) { return client->queued_for_flush; })) {
    std::erase_if(to_flush_, [](const Client* client) { return client->closed(); });
  }
  for (std::unique_ptr<Client>& client : gone_) sink_.client_closed(client->session());
  gone_.clear();
  io_.deliver_events();
  if (std::exchange(paused_for_script_, false)) {
    for (const auto& [number, client] : by_number_) {
      if (client->on_link()) client->resume(Client::Pause::kScript);
    }
  }
  links_.deliver();
}

void Clients::sweep(std::uint64_t now_us) {
  const std::uint64_t timeout_ms = std::uint64_t{settings_.timeout_s} * 1000;
  const std::uint64_t now_ms = now_us / 1000;
  io_.update_offloading();
  for (const auto& [number, client] : by_number_) {
    replica::Session& session = client->session();
    client->note_link_waits();
    client->shrink_buffers();
    if (client->finished() || client->is_stuck()) {
      leaving_.push_back(number);
    } else if (timeout_ms != 0 && !session.held(replica::Hold::kBlocked) && !session.monitor && !session.subscribed() &&
               !session.proxy.sharded && session.pending.empty() && session.active_ms + timeout_ms < now_ms) {
      say::verbose("Closing idle client");
      leaving_.push_back(number);
    }
  }
  drop_some_leaving();
  if (kept_bytes_ > 0) {
    for (const auto& [number, client] : by_number_) client->give_back_output();
    kept_bytes_ = 0;
  }
  if (!crowd_.empty()) watch_crowd();
  recount_memory();
  if (settings_.output_normal.soft_bytes == 0 && settings_.output_pubsub.soft_bytes == 0) return;
  std::vector<Client*> behind;
  for (const auto& [number, client] : by_number_) {
    if (client->unsent_bytes() > 0) behind.push_back(client.get());
  }
  for (Client* client : behind) check_output(*client, now_us);
}

bool Clients::all_written() {
  bool all = links_.all_written();
  for (const auto& [number, client] : by_number_) {
    if (client->all_written()) continue;
    client->request_flush_notice();
    all = false;
  }
  io_.send_requests();
  return all;
}

void Clients::close_all() {
  io_.stop();
  to_flush_.clear();
  crowd_.clear();
  relieved_.clear();
  gone_.clear();
  for (const auto& [number, client] : by_number_) client->session().host_client = nullptr;
  by_number_.clear();
  links_.clear();
  close_watch_.clear();
  socket_count_ = stream_count_ = 0;
}

// ---- The links of proxies

void Clients::make_link(Client& client) {
  if (client.on_io_thread()) return client.switch_thread();  // it is flushed again when it has returned
  const replica::Session& session = client.session();
  if (session.closing) return drop(client);  // its secret was removed after the proof
  std::unique_ptr<PassedClient> passed = client.pass();
  if (!passed->fd.valid()) return give_up(client, "no file descriptor is left for the link of its proxy");
  if (const std::optional<replica::RelayRequest>& request = session.proxy.link_request->relay) {
    if (relay_) relay_(std::move(passed), *request);
    return drop(client);
  }
  replica::ClientAddress address = session.address_of_streams();
  address.fd = passed->fd.get();
  links_.add(
      {session.proxy.link_request->name, address.peer, address.link_identities.empty(),
       session.proxy.link_request->is_proven},
      std::make_unique<PolledSocket>(link_sockets_, client.loop(), std::move(passed->fd), std::move(passed->tls)),
      std::move(passed->input), [this, address](auto stream) { accept_stream(std::move(stream), address); });
  drop(client);
}

void Clients::accept_stream(std::unique_ptr<multiplex::ByteStream> stream, replica::ClientAddress address) {
  const bool is_full = stream_count_ >= settings_.maxclients;
  if (replica::Session* const session = is_full ? nullptr : open_session(std::move(address))) {
    add(std::make_unique<Client>(*this, std::move(stream), *session, next_number_++), &stream_count_);
    return;
  }
  std::string refusal(is_full ? kTooManyClients : kProtected);
  stream->write(refusal);
  sink_.count_rejected();
}

void Clients::end_unproven_links() {
  must_check_proofs_ = false;
  for (const std::string& address : links_.end_unproven()) {
    say::notice("Closing the link of the proxy at {}, because the secret that it has proven was removed", address);
  }
}

void Clients::flush_links(std::uint64_t now_us) {
  links_.limit_credit(sink_.buffer_bytes_max());
  links_.flush();
  for (const multiplex::AcceptedLinks::Loss& loss : links_.sweep(now_us / 1000, settings_.election_timeout_ms)) {
    say::notice("Closing the clients of the proxy at {}: {}", loss.address,
                loss.end == multiplex::End::kLinkSilent ? "it has been silent for an election timeout"
                                                        : "its link was closed or reset");
  }
}

// A link is read as a whole. The input of clients that are not idle waits in their streams until the script has ended.
void Clients::serve_idle_on_links() {
  if (links_.empty()) return;
  serves_beside_script_ = paused_for_script_ = true;
  std::vector<Client*> idle;
  for (const auto& [number, client] : by_number_) {
    if (!client->on_link()) continue;
    client->session().idle() ? idle.push_back(client.get()) : client->pause(Client::Pause::kScript);
  }
  links_.read_now();
  for (Client* client : idle) flush_now(*client);
  links_.flush();
  serves_beside_script_ = false;
}

}  // namespace redraft::net
