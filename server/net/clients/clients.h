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

#include "server/net/clients/client.h"
#include "server/net/clients/client_eviction.h"
#include "server/net/clients/client_sink.h"
#include "server/net/clients/io_dispatcher.h"
#include "server/net/handle.h"
#include "server/replica/settings.h"

namespace redraft::net {

// Every client connection, the rules for who gets in and who must go, and the list of those with replies to write in
// this turn. Lives on the main loop's thread.
class Clients {
 public:
  // Both outlive it. Settings are looked at when they are needed, so CONFIG SET works at once.
  Clients(ClientSink& sink, const replica::Values& settings) : sink_(sink), settings_(settings) {}
  Clients(const Clients&) = delete;
  Clients& operator=(const Clients&) = delete;

  // Starts the I/O threads; see IoDispatcher::start.
  void start_threads(uv_loop_t* loop, std::size_t count, std::uint64_t active_min) {
    io_.start(loop, count, active_min, [this] { sink_.begin_turn(); });
  }

  // A connection of a listener; `unix_path` is empty for TCP. Refused with Redis's words past maxclients, and by
  // protected-mode.
  void accept(UniqueStream socket, const std::string& unix_path);
  // The same for TLS whose handshake is done. `certified`: the users that the client's certificate names.
  void accept(UniqueStream socket, std::unique_ptr<tls::Codec> tls, std::vector<std::string> certified);

  // One of a thread of this process, such as the HTTP port's. It is always let in.
  void accept_own(UniqueStream socket);
  // One of this process's proxy port. `by_tls`: it is to be told the leader's TLS port.
  void accept_proxied(UniqueStream socket, bool by_tls);
  // From now on clients that come by TCP go there with their first request, but for other nodes' proxies.
  using Pass = std::function<void(std::unique_ptr<PassedClient>)>;
  void pass_to(Pass pass) { pass_ = std::move(pass); }

  // From replica::Host. A session whose socket is gone already is ignored.
  void output_ready(replica::Session& session);
  void close_client(replica::Session& session);
  void pause_reading(replica::Session& session);
  void resume_reading(replica::Session& session);

  // The end of a turn: writes all output that was reported.
  void flush(std::uint64_t now_us);
  // The beginning of a turn: tells the replica about connections that went in the last one, or that have read enough to
  // go on. Nothing that a turn's end did reaches the replica in the same turn. Then come the requests that other
  // threads have read.
  void report();
  // False: nothing is left for the next turn, and what comes from other threads will begin one.
  [[nodiscard]] bool has_news() {
    return !to_flush_.empty() || !gone_.empty() || !leaving_.empty() || !relieved_.empty() || !io_.fall_asleep();
  }
  // Once a second: idle clients, soft limits, half-closed clients that are done, large buffers.
  void sweep(std::uint64_t now_us);
  // Closes every socket; the replica is not told any more.
  void close_all();
  // Whoever asks is told soon when that changes.
  [[nodiscard]] bool all_written();

  // Those that may be read outside their turn (busy_clients.h).
  void collect_idle(std::vector<Client*>& idle);
  void serve_idle_on_io_threads() {
    io_.serve_idle_clients([this](Client& client) { flush_now(client); });
  }
  // What one of them got to read leaves at once.
  void flush_now(Client& client);

  // The connections that count toward maxclients: all but those of this process's own threads.
  [[nodiscard]] std::size_t count() const { return by_number_.size() - own_count_; }
  // Replies of all clients that the kernel has not taken.
  [[nodiscard]] std::size_t unsent_bytes() const { return unsent_bytes_; }

  // From Client.
  [[nodiscard]] ClientSink& sink() { return sink_; }
  // Where what comes by TLS is read to, to be made plain at once.
  [[nodiscard]] std::span<char> sealed_input() { return sealed_input_; }
  void output_ready(Client& client);
  void count_unsent(Client& client);
  [[nodiscard]] io::Threads& threads() { return io_.threads(); }
  // Bytes came: too many for the limit, or so many behind a request that has to wait that its socket waits too. TCP
  // then makes the client wait (architecture, "Backpressure"). Past client-memory-max for all clients
  // together, of those with a longer unfinished request only one is read at a time.
  void check_input(Client& client);
  // The socket is useless: no reply can be written.
  void drop(Client& client);
  // Something went wrong that is only about this client: it leaves, and the log says why.
  void give_up(Client& client, std::string_view why);
  // Whether a client's emptied output buffer of that size may stay until the next `sweep`.
  [[nodiscard]] bool may_keep_output(Client& client, std::size_t capacity);

 private:
  [[nodiscard]] Client* find(const replica::Session& session);
  [[nodiscard]] replica::ClientAddress address_of(const UniqueStream& socket, const std::string& unix_path) const;
  Client* admit(UniqueStream socket, replica::ClientAddress address, std::unique_ptr<tls::Codec> tls);
  void refuse(const UniqueStream& socket, tls::Codec* tls, std::string_view reason);
  Client* add(UniqueStream socket, replica::Session& session, std::unique_ptr<tls::Codec> tls);
  void serve(Client& client, std::uint64_t now_us);
  void flush(Client& client);
  void check_output(Client& client, std::uint64_t now_us);
  [[nodiscard]] bool is_crowded(const Client& client) const;
  [[nodiscard]] bool is_full(const Client& client) const;
  void resume_full(Client& client);
  [[nodiscard]] bool is_stuck(Client& client);
  void count_input(Client& client);
  void hold_back(Client& client);
  void leave_crowd(Client& client);
  void relieve_crowd();
  void resume_crowd();
  void watch_crowd();
  void drop_some_leaving();
  void keep_memory_bound();
  void recount_memory();

  ClientSink& sink_;
  const replica::Values& settings_;
  std::vector<Client*> by_fd_;  // nullptr where no client has that descriptor
  std::unordered_map<std::uint64_t, std::unique_ptr<Client>> by_number_;
  std::size_t own_count_ = 0;
  std::uint64_t next_number_ = 1;
  std::vector<Client*> to_flush_;
  std::size_t unparsed_bytes_ = 0;  // of all clients; what the replica consumed later is noticed later
  std::size_t unsent_bytes_ = 0;    // of all clients
  std::vector<Client*> relieved_;   // were held for Hold::kSlowReader, and have little left to read
  std::size_t kept_bytes_ = 0;      // of large output buffers, at most
  std::map<std::uint64_t, Client*>
      crowd_;  // in the order of their coming, for Client::Pause::kCrowd; the first is read
  std::uint64_t next_crowd_place_ = 1;
  std::size_t first_bytes_ = 0;  // what it had when it was looked at last, second by second
  std::uint32_t first_idle_s_ = 0;
  std::vector<char> sealed_input_;     // empty before the first client with TLS
  std::deque<std::uint64_t> leaving_;  // by their numbers; some may be gone already
  Pass pass_;
  ClientEviction eviction_;
  std::vector<std::unique_ptr<Client>> gone_;  // closed; their sessions are told at the next turn's beginning
  IoDispatcher io_{[this](Client& client, std::string_view reason) { give_up(client, reason); }};
};

}  // namespace redraft::net
