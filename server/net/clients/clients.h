#pragma once

#include <uv.h>

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "server/multiplex/accepted_links.h"
#include "server/net/clients/client.h"
#include "server/net/clients/client_sink.h"
#include "server/net/clients/io_dispatcher.h"
#include "server/net/handle.h"
#include "server/net/peer_close.h"
#include "server/net/polled_socket.h"

namespace redraft::net {

// Owns all client connections, decides which to admit and which to close, and tracks the clients that have replies to
// write in this event loop iteration. Use it only on the main loop's thread.
class Clients final : public ClientOwner {
 public:
  // Both arguments must outlive this object. Settings are read at each use, so CONFIG SET takes effect at once.
  Clients(ClientSink& sink, const replica::Values& settings) : sink_(sink), settings_(settings) {}
  Clients(const Clients&) = delete;
  Clients& operator=(const Clients&) = delete;

  // Starts the I/O threads; see IoDispatcher::start.
  void start_threads(uv_loop_t* loop, std::size_t count, std::uint64_t active_min) {
    io_.start(loop, count, active_min, [this] { sink_.begin_turn(); });
  }

  // Accepts a plaintext connection from a listener; `unix_path` is empty for TCP. If maxclients or protected-mode
  // forbids the connection, it is refused with Redis's error message.
  void accept(UniqueStream socket, const std::string& unix_path);
  // Accepts a TLS connection whose handshake is complete, subject to maxclients and protected-mode. `certified` lists
  // the users that the client's certificate names.
  void accept(UniqueStream socket, std::unique_ptr<tls::Codec> tls, std::vector<std::string> certified);

  // Accepts a connection from another thread of this process, such as the HTTP port's. It is never refused.
  void accept_own(UniqueStream socket);
  // Accepts a connection from this process's proxy. If `by_tls` is set, redirects name the leader's TLS port.
  void accept_proxied(UniqueStream socket, bool by_tls);
  // After `pass_to`, each new TCP client is handed to the `Pass` callback at its first request. Connections from the
  // proxies of other nodes are not handed over.
  using Pass = std::function<void(std::unique_ptr<PassedClient>)>;
  void pass_to(Pass pass) { pass_ = std::move(pass); }
  // Receives the connections of standalone proxies that this node is to relay to a leader.
  using Relay = std::function<void(std::unique_ptr<PassedClient>, const replica::RelayRequest&)>;
  void relay_with(Relay relay) { relay_ = std::move(relay); }

  // These implement the calls of replica::Host. They ignore a session whose socket is already closed.
  void output_ready(replica::Session& session);
  void close_client(replica::Session& session);
  void pause_reading(replica::Session& session);
  void resume_reading(replica::Session& session);

  // Writes the output of all clients that `output_ready` has queued. Call it at the end of an event loop iteration.
  void flush(std::uint64_t now_us);
  // Call this at the start of an event loop iteration. It tells the replica which connections were closed in the
  // previous iteration, and which slow readers have caught up; `flush` never reports these itself. It then delivers the
  // requests that the I/O threads have read.
  void report();
  // Returns true if work is left for the next event loop iteration. After false, an I/O thread's next event wakes the
  // loop.
  [[nodiscard]] bool has_news() {
    return !to_flush_.empty() || !gone_.empty() || !leaving_.empty() || !relieved_.empty() || links_.has_work() ||
           !io_.fall_asleep();
  }
  // Closes idle, stuck and finished clients, enforces soft output limits and frees large buffers. Call it once a
  // second.
  void sweep(std::uint64_t now_us);
  // Makes the next `flush` end the links that only a removed secret has proven.
  void secrets_changed() { must_check_proofs_ = true; }
  void end_untrusted_links(const tls::Context& context) { link_sockets_.end_untrusted_links(context); }
  // Closes every client socket without notifying the replica.
  void close_all();
  // Returns true if the output of all clients is written. Otherwise asks the I/O threads to report as soon as it is.
  [[nodiscard]] bool all_written();
  [[nodiscard]] bool any_lingers() const { return !link_sockets_.lingering.empty(); }

  // Appends to `idle` the clients that may be read while a script is running (busy_clients.h).
  void collect_idle(std::vector<Client*>& idle);
  void serve_idle_on_io_threads() {
    io_.serve_idle_clients([this](Client& client) { flush_now(client); });
  }
  void serve_idle_on_links();
  // Writes a client's output immediately, instead of at the end of the event loop iteration.
  void flush_now(Client& client);

  // Returns the number of connections that count toward maxclients: all but links and those of this process.
  [[nodiscard]] std::size_t count() const { return socket_count_; }
  // Returns the reply bytes that the kernel has not accepted yet, summed over all clients.
  [[nodiscard]] std::size_t unsent_bytes() const { return unsent_bytes_; }

  // ClientOwner
  [[nodiscard]] ClientSink& sink() override { return sink_; }
  [[nodiscard]] std::span<char> sealed_input() override { return sealed_input_; }
  void output_ready(Client& client) override;
  void count_unsent(Client& client) override;
  [[nodiscard]] io::Threads& threads() override { return io_.threads(); }
  void check_input(Client& client) override;
  void watch_for_close(Client& client) override;
  void give_up(Client& client, std::string_view why) override;
  void drop(Client& client) override;
  [[nodiscard]] bool may_keep_output(Client& client, std::size_t capacity) override;

 private:
  [[nodiscard]] static Client* find(const replica::Session& session) {
    return static_cast<Client*>(session.host_client);
  }
  Client* admit(UniqueStream socket, replica::ClientAddress address, std::unique_ptr<tls::Codec> tls);
  void refuse(const UniqueStream& socket, tls::Codec* tls, std::string_view reason);
  void accept_internal(UniqueStream socket, replica::ClientAddress address);
  [[nodiscard]] replica::Session* open_session(replica::ClientAddress address);
  void make_link(Client& client);
  void accept_stream(std::unique_ptr<multiplex::ByteStream> stream, replica::ClientAddress address);
  void end_unproven_links();
  void flush_links(std::uint64_t now_us);
  Client& add(std::unique_ptr<Client> owned, std::size_t* count);
  void serve(Client& client, std::uint64_t now_us);
  void flush(Client& client);
  void check_output(Client& client, std::uint64_t now_us);
  [[nodiscard]] bool is_crowded(const Client& client) const;
  [[nodiscard]] bool is_full(const Client& client) const;
  void resume_full(Client& client);
  void report_close(std::uint64_t number);
  void count_input(Client& client);
  void hold_back(Client& client);
  void leave_crowd(Client& client);
  void relieve_crowd();
  void resume_crowd();
  void watch_crowd();
  void drop_some_leaving();
  void drop_gently(Client& client);
  void keep_memory_bound();
  void evict(Client& client);
  void count_memory(Client& client);
  void recount_memory();

  ClientSink& sink_;
  const replica::Values& settings_;
  SocketGroup link_sockets_{[this] { sink_.begin_turn(); }};
  multiplex::AcceptedLinks links_;
  CloseWatch close_watch_{[this](std::uint64_t number) { report_close(number); }};
  std::unordered_map<std::uint64_t, std::unique_ptr<Client>> by_number_;
  // maxclients applies to each of these counts.
  std::size_t socket_count_ = 0;
  std::size_t stream_count_ = 0;
  bool serves_beside_script_ = false;  // `serve_idle_on_links` is running
  bool paused_for_script_ = false;     // it has run since the last event loop iteration began
  bool must_check_proofs_ = false;
  std::uint64_t next_number_ = 1;
  std::vector<Client*> to_flush_;
  // Unparsed input of all clients. The total may still include input that the replica has consumed since.
  std::size_t unparsed_bytes_ = 0;
  std::size_t unsent_bytes_ = 0;  // unsent reply bytes of all clients
  // Clients that were paused as slow readers (Hold::kSlowReader) and have now read most of their replies.
  std::vector<Client*> relieved_;
  std::size_t kept_bytes_ = 0;  // upper bound on the total size of the large output buffers kept for reuse
  std::map<std::uint64_t, Client*>
      // Clients that wait for client-memory-max (Client::Pause::kCrowd), in order of arrival. Only the first is read.
      crowd_;
  std::uint64_t next_crowd_place_ = 1;
  replica::StallWatch first_in_crowd_;
  // The memory of all clients. It is kept up to date only with maxmemory-clients, so that other nodes pay nothing.
  std::size_t memory_bytes_ = 0;
  bool counts_memory_ = false;
  std::vector<char> sealed_input_;     // shared buffer for ciphertext; empty until the first TLS client connects
  std::deque<std::uint64_t> leaving_;  // numbers of the clients to be closed; some may be closed already
  Pass pass_;
  Relay relay_;
  // Closed clients, which are reported to the replica at the start of the next event loop iteration.
  std::vector<std::unique_ptr<Client>> gone_;
  IoDispatcher io_{[this](Client& client, std::string_view reason) { give_up(client, reason); }};
};

}  // namespace redraft::net
