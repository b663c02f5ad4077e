#include "server/net/tls/roles.h"

#include <openssl/x509v3.h>

#include <utility>

#include "server/net/tls/codec.h"

namespace redraft::net::tls {
namespace {

constexpr int kHandshakeRoundsMax = 8;

void pass_handshake_bytes(Codec& from, Codec& to) {
  const std::string bytes = std::exchange(from.unsent(), {});
  to.feed(bytes);
  to.handshake();
  to.keep_input();
}

// Returns the error of the end that has refused the other, or an empty string.
std::string play_handshake(UniqueSsl connecting, UniqueSsl accepting) {
  for (SSL* const ssl : {connecting.get(), accepting.get()}) {
    X509_VERIFY_PARAM_set_flags(SSL_get0_param(ssl), X509_V_FLAG_NO_CHECK_TIME);
  }
  Codec client(std::move(connecting));
  Codec server(std::move(accepting));
  client.handshake();
  for (int round = 0; round < kHandshakeRoundsMax && !(client.open() && server.open()); ++round) {
    if (client.state() == Codec::State::kFailed) return client.error();
    pass_handshake_bytes(client, server);
    if (server.state() == Codec::State::kFailed) return server.error();
    pass_handshake_bytes(server, client);
  }
  return client.open() && server.open() ? "" : "the handshake does not end";
}

}  // namespace

std::string try_role(const Context& context, Role role) {
  UniqueSsl client = context.connect("127.0.0.1");
  UniqueSsl server = context.accept(Port::kPeer, role == Role::kClient ? ClientAuth::kRequired : ClientAuth::kNone);
  if (client == nullptr || server == nullptr) return "there is no memory for a handshake";
  X509* const certificate = SSL_get_certificate(role == Role::kClient ? client.get() : server.get());
  if (certificate == nullptr) return "there is no certificate";
  if (role == Role::kClient && X509_check_purpose(certificate, X509_PURPOSE_SSL_CLIENT, 0) != 1) {
    return "the certificate lacks clientAuth, which connections to nodes need. Use tls-client-cert-file for those";
  }
  if (role != Role::kClient && X509_check_purpose(certificate, X509_PURPOSE_SSL_SERVER, 0) != 1) {
    return "the certificate lacks serverAuth, which a TLS port needs";
  }
  STACK_OF(X509)* chain = nullptr;
  SSL_ctrl(role == Role::kClient ? client.get() : server.get(), SSL_CTRL_GET_CHAIN_CERTS, 0, &chain);
  if (role != Role::kServer && !context.has_ca_of(certificate, chain)) {
    return "no CA in tls-ca-cert-file has signed the certificate. Keep both CAs there while you replace one";
  }
  if (role != Role::kNode) SSL_set_verify(client.get(), SSL_VERIFY_NONE, nullptr);
  const std::string error = play_handshake(std::move(client), std::move(server));
  return error.empty() ? error : "a handshake with the certificate fails: " + error;
}

}  // namespace redraft::net::tls
