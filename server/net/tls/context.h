#pragma once

#include <openssl/ssl.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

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

// Whether the other end of an accepted connection must present a certificate from our CA (tls-auth-clients).
enum class ClientAuth : std::uint8_t { kNone, kOptional, kRequired };

// The kind of port that accepted a connection.
enum class Port : std::uint8_t { kClient, kProxy, kPeer };

// The tls-* directives of redis.conf from which a context is built. An empty string means that the directive is not
// set.
struct Options {
  std::string cert_file = {};
  std::string key_file = {};
  std::string key_file_pass = {};
  // The certificate for outgoing connections. If it is not set, `cert_file` and `key_file` are used.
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
  bool needs_ca = true;  // a CA is required, because the certificates of peers or clients will be verified
  bool accepts = true;   // otherwise the context only opens connections, and needs no certificate of its own

  friend bool operator==(const Options&, const Options&) = default;
};

// How a tool checks the servers to which it connects, as with redis-cli's --sni and --insecure.
struct ServerCheck {
  std::string server_name = {};  // replaces the host name
  bool insecure = false;
};

// A certificate's serial number and validity period in Unix seconds, for INFO tls.
struct Certificate {
  std::string serial = {};  // hexadecimal
  std::int64_t begins_s = 0;
  std::int64_t ends_s = 0;
  std::string root = {};  // the id of the configured CA that has signed it, or empty if none has
};

// Certificates, keys and TLS settings as loaded from their files. A context is immutable: reloading creates a new one,
// and existing connections keep the one that they started with.
class Context {
 public:
  // Loads a context. Errors are sentences for the operator. A key that does not match its certificate is an error, but
  // the caller decides what to do about an expired certificate.
  [[nodiscard]] static Result<std::unique_ptr<const Context>> read(const Options& options);
  // Loads a context for a tool that only opens connections and may have no certificate. If no CA is configured, the
  // context trusts the system's CAs and also checks the server's host name, since those CAs sign for anybody.
  [[nodiscard]] static Result<std::unique_ptr<const Context>> read_for_client(const Options& options,
                                                                              const ServerCheck& check = {});

  // Creates the server side of a new connection, or returns null if memory runs out. A TLS session can be resumed only
  // with the `port` and `proof` that created it, because resumption skips the certificate check.
  [[nodiscard]] UniqueSsl accept(Port port, ClientAuth proof) const;
  // Creates the client side of a new connection, which verifies the server unless the context is insecure. Returns null
  // if memory runs out. A host that is not an IP address is sent as SNI.
  [[nodiscard]] UniqueSsl connect(const std::string& dialed_host) const;

  // Returns true if a trusted CA has signed the certificate, perhaps through those in `chain`. It may have expired.
  [[nodiscard]] bool has_ca_of(X509* certificate, STACK_OF(X509) * chain) const;

  // Returns an id that no other context of this process has.
  [[nodiscard]] std::uint64_t id() const { return id_; }

  [[nodiscard]] const Certificate& server_certificate() const { return server_certificate_; }
  // Describes the certificate of tls-client-cert-file, if that is set.
  [[nodiscard]] const std::optional<Certificate>& client_certificate() const { return client_certificate_; }
  // Describes the certificate in tls-ca-cert-file that expires first.
  [[nodiscard]] const std::optional<Certificate>& ca_certificate() const { return ca_certificate_; }
  // Returns a sentence that names a certificate that is not valid at `now_s`, or an empty string if all are valid.
  [[nodiscard]] std::string expired(std::int64_t now_s) const;
  [[nodiscard]] const Certificate& outgoing_certificate() const {
    return client_certificate_ ? *client_certificate_ : server_certificate_;
  }
  // Returns the ids of the trusted CAs, or nothing if there is a tls-ca-cert-dir. An id is a short hash of a public
  // key.
  [[nodiscard]] const std::vector<std::string>& trusted_cas() const { return trusted_cas_; }

 private:
  using UniqueContext = std::unique_ptr<SSL_CTX, FreeBy<SSL_CTX_free>>;

  Context();

  std::uint64_t id_;
  bool checks_host_name_ = false;
  ServerCheck check_;
  UniqueContext server_;
  UniqueContext client_;  // null if `server_` is used for both directions
  Certificate server_certificate_;
  std::optional<Certificate> client_certificate_;
  std::optional<Certificate> ca_certificate_;
  std::vector<std::string> trusted_cas_;
};

// Returns OpenSSL's message for the last error on this thread, and clears the error.
[[nodiscard]] std::string last_error();

}  // namespace redraft::net::tls
