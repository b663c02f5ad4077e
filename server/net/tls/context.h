#pragma once

#include <openssl/ssl.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include "base/result.h"

namespace redraft::net::tls {

template <auto Free>
struct FreeBy {
  template <class Object>
  void operator()(Object* object) const noexcept {
    Free(object);
  }
};
using UniqueSsl = std::unique_ptr<SSL, FreeBy<SSL_free>>;

// Whether the other end of an accepted connection must show a certificate of ours (tls-auth-clients).
enum class Proof : std::uint8_t { kNone, kOptional, kRequired };

// The kind of port that accepted a connection.
enum class Port : std::uint8_t { kClient, kProxy, kPeer };

// The directives tls-* of redis.conf that make a context; empty is "not given".
struct Options {
  std::string cert_file = {};
  std::string key_file = {};
  std::string key_file_pass = {};
  // For connections that this process opens; without them it shows the certificate above.
  std::string client_cert_file = {};
  std::string client_key_file = {};
  std::string client_key_file_pass = {};
  std::string ca_cert_file = {};
  std::string ca_cert_dir = {};
  std::string dh_params_file = {};
  std::string protocols = {};
  std::string ciphers = {};
  std::string ciphersuites = {};
  bool prefer_server_ciphers = false;
  bool session_caching = true;
  std::uint32_t session_cache_size = 20480;
  std::uint32_t session_cache_timeout_s = 300;
  bool needs_ca = true;  // somebody is to be verified

  friend bool operator==(const Options&, const Options&) = default;
};

// What INFO tls shows of a certificate, and when it counts, in Unix seconds.
struct Certificate {
  std::string serial = {};  // hexadecimal
  std::int64_t begins_s = 0;
  std::int64_t ends_s = 0;
};

// Certificates, keys and rules as they were read from their files. Never changes: new files make a new one, and
// connections keep what they began with.
class Context {
 public:
  // Errors are sentences for the operator. A key that does not match its certificate is one; whether a certificate has
  // expired is the caller's to judge.
  [[nodiscard]] static Result<std::unique_ptr<const Context>> read(const Options& options);
  // For a tool that only opens connections, and may have no certificate. Without a CA it trusts the system's CAs, and
  // then also checks the server's host name: those CAs sign certificates for anybody.
  [[nodiscard]] static Result<std::unique_ptr<const Context>> read_for_client(const Options& options);

  // The server side of a new connection; null if memory runs out. A session can be resumed only at the kind of port and
  // under the `proof` that created it, because resumption skips the certificate check.
  [[nodiscard]] UniqueSsl accept(Port port, Proof proof) const;
  // The client side, which always verifies the server; null if memory runs out. A `host` that is not an IP address is
  // sent as SNI.
  [[nodiscard]] UniqueSsl connect(const std::string& host) const;

  // Differs between any two contexts of this process.
  [[nodiscard]] std::uint64_t id() const { return id_; }

  [[nodiscard]] const Certificate& server_certificate() const { return server_certificate_; }
  // Of tls-client-cert-file, if that is given.
  [[nodiscard]] const std::optional<Certificate>& client_certificate() const { return client_certificate_; }
  // The one of tls-ca-cert-file that ends first.
  [[nodiscard]] const std::optional<Certificate>& ca_certificate() const { return ca_certificate_; }
  // Which certificate does not count at that time, as a sentence; empty when all do.
  [[nodiscard]] std::string expired(std::int64_t now_s) const;

 private:
  using UniqueContext = std::unique_ptr<SSL_CTX, FreeBy<SSL_CTX_free>>;

  Context();

  std::uint64_t id_;
  bool checks_host_name_ = false;
  UniqueContext server_;
  UniqueContext client_;  // null: `server_` serves both
  Certificate server_certificate_;
  std::optional<Certificate> client_certificate_;
  std::optional<Certificate> ca_certificate_;
};

// What OpenSSL says of the last failure on this thread; forgets it.
[[nodiscard]] std::string last_error();

}  // namespace redraft::net::tls
