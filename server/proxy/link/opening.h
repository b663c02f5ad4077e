#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "server/proxy/host.h"
#include "server/proxy/link/link_proof.h"

namespace redraft::proxy {

// One attempt to connect to a node and to exchange proofs with it (docs/internals/proxy-protocol.md#opening-a-link).
class Opening final : private multiplex::ByteStream::Owner {
 public:
  enum class State : std::uint8_t { kConnecting, kProving, kProven, kFailed };
  struct Failure {
    enum class Kind : std::uint8_t {
      kUnreachable,
      kSilent,   // the node has accepted the connection, and may only be busy
      kRefused,  // by the node or by the proxy, because of a secret, a certificate, an identity or a limit
    };
    std::string reason;
    Kind kind = Kind::kUnreachable;
    std::string rejection = {};      // the error with which the node has refused the connection
    std::string_view mismatch = {};  // as in LinkProof
  };

  // A link's name in `purpose` must outlive this object. An empty `address` is that of this process's node, which needs
  // no proof.
  Opening(Host& host, const std::string& address, std::optional<LinkProof> proof, protocol::Handshake::Purpose purpose);
  // Goes through the node at `relay`, unless that is empty. `address` must outlive this object too.
  Opening(Host& host, Credentials& credentials, const std::string& relay, const std::string& address,
          std::optional<LinkProof> proof, protocol::Handshake::Purpose purpose);

  // Continues the exchange, and handles timeouts. Call it outside the sockets' callbacks.
  [[nodiscard]] State step();
  [[nodiscard]] State state() const { return state_; }
  [[nodiscard]] const Failure& failure() const { return failure_; }
  [[nodiscard]] const std::optional<LinkProof>& proof() const { return proof_; }
  // These require kProven. The socket needs a new owner, and the input is what it has received after the proof.
  [[nodiscard]] std::unique_ptr<multiplex::Socket> take_socket() { return std::move(socket_); }
  [[nodiscard]] std::string take_input() { return std::move(reply_); }

 private:
  void on_data(std::string_view bytes) override { reply_.append(bytes); }
  void on_end(multiplex::End) override { has_closed_ = true; }
  void on_written() override {}

  void connect(const std::string& address);
  void connected(std::unique_ptr<multiplex::Socket> socket);
  void prove();
  void take_reply(const std::string& reply);
  [[nodiscard]] std::string handshake() const;
  void fail(Failure failure);

  Host& host_;
  std::optional<LinkProof> proof_;
  protocol::Handshake handshake_;
  // The proof and the handshake for the final node, while the exchange with a relay is in progress.
  std::optional<std::pair<LinkProof, protocol::Handshake>> after_relay_;
  bool is_relayed_ = false;
  State state_ = State::kConnecting;
  std::uint64_t entered_ms_ = host_.now_ms();  // when the state began
  Failure failure_;
  std::unique_ptr<Host::Attempt> attempt_;
  std::unique_ptr<multiplex::Socket> socket_;
  std::string request_;
  std::string reply_;
  bool has_closed_ = false;
};

}  // namespace redraft::proxy
