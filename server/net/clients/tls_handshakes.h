#pragma once

#include <uv.h>

#include <array>
#include <cstdint>
#include <deque>
#include <list>
#include <memory>

#include "server/net/clients/clients.h"
#include "server/net/handle.h"
#include "server/net/tls/certificates.h"
#include "server/net/tls/codec.h"
#include "server/replica/settings/settings.h"

namespace redraft::net {

// Runs the TLS handshakes of new clients. A handshake costs as much as a hundred commands or more, and thousands of
// clients may connect at once. So each event loop iteration spends a few milliseconds on handshakes, in order of
// arrival, with half-finished ones first. Use it only on the main loop's thread.
class TlsHandshakes {
 public:
  // All arguments must outlive this object. `clients` receives each established connection and starts event loop
  // iterations.
  TlsHandshakes(const replica::Settings& settings, const tls::Certificates& certificates, Clients& clients)
      : settings_(settings), certificates_(certificates), clients_(clients) {}
  TlsHandshakes(const TlsHandshakes&) = delete;
  TlsHandshakes& operator=(const TlsHandshakes&) = delete;

  void accept(UniqueStream socket);
  // Advances the pending handshakes for a limited time. Call it in every iteration that `ClientSink::begin_turn` has
  // begun.
  void run_pending() noexcept;
  [[nodiscard]] bool has_work() const { return !begun_.empty() || !new_.empty(); }
  // Polls the sockets and advances the handshakes from outside the event loop (busy_clients.h).
  void serve_now() noexcept;
  // Closes the connections whose handshake takes too long. Call it once a second.
  void sweep();
  void close_all();

 private:
  struct Handshake {
    TlsHandshakes* owner = nullptr;
    UniqueStream socket = {};
    std::list<Handshake>::iterator place = {};
    std::unique_ptr<tls::Codec> codec = {};  // created when the client first sends data
    bool queued = false;  // the handshake is in one of the queues, and its socket is not being watched
    std::uint32_t idle_s = 0;
  };

  void watch(Handshake& handshake);
  void ready(Handshake& handshake);
  void advance(Handshake& handshake);
  void admit_client(UniqueStream socket, std::unique_ptr<tls::Codec> codec);
  void fail(const Handshake& handshake, const std::string& why);
  void drop(const Handshake& handshake);

  const replica::Settings& settings_;
  const tls::Certificates& certificates_;
  Clients& clients_;
  std::list<Handshake> all_;
  std::deque<Handshake*> begun_;  // started handshakes that have more input
  std::deque<Handshake*> new_;
  std::array<char, 16384> input_{};
};

}  // namespace redraft::net
