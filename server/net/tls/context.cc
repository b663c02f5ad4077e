#include "server/net/tls/context.h"

#include <arpa/inet.h>
#include <fmt/core.h>
#include <netinet/in.h>
#include <openssl/bn.h>
#include <openssl/decoder.h>
#include <openssl/err.h>
#include <openssl/x509.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cstring>
#include <ctime>
#include <string_view>
#include <utility>

#include "base/hex.h"

namespace redraft::net::tls {
namespace {

const char* or_null(const std::string& text) {
  return text.empty() ? nullptr : text.c_str();
}

bool same_word(std::string_view one, std::string_view other) {
  return std::ranges::equal(
      one, other, {}, [](unsigned char c) { return std::tolower(c); }, [](unsigned char c) { return std::tolower(c); });
}

// Returns the SSL_OP_NO_... flags of all protocols that `words` does not name. If `words` is empty, TLS 1.2 and 1.3 are
// allowed.
Result<std::uint64_t> unwanted_protocols(std::string_view words) {
  struct Protocol {
    std::string_view name;
    std::uint64_t unwanted;
  };
  constexpr std::array<Protocol, 4> kProtocols{{{"TLSv1", SSL_OP_NO_TLSv1},
                                                {"TLSv1.1", SSL_OP_NO_TLSv1_1},
                                                {"TLSv1.2", SSL_OP_NO_TLSv1_2},
                                                {"TLSv1.3", SSL_OP_NO_TLSv1_3}}};
  if (words.empty()) return std::uint64_t{SSL_OP_NO_TLSv1 | SSL_OP_NO_TLSv1_1};
  std::uint64_t unwanted = SSL_OP_NO_TLSv1 | SSL_OP_NO_TLSv1_1 | SSL_OP_NO_TLSv1_2 | SSL_OP_NO_TLSv1_3;
  while (!words.empty()) {
    const std::size_t end = std::min(words.find(' '), words.size());
    const std::string_view word = words.substr(0, end);
    words.remove_prefix(std::min(end + 1, words.size()));
    if (word.empty()) continue;
    const auto* found =
        std::ranges::find_if(kProtocols, [&](const Protocol& one) { return same_word(one.name, word); });
    if (found == kProtocols.end()) {
      return invalid_input(
          "Invalid tls-protocols specified. Use a combination of 'TLSv1', 'TLSv1.1', 'TLSv1.2' and 'TLSv1.3'.");
    }
    unwanted &= ~found->unwanted;
  }
  return unwanted;
}

// Supplies the key's password. Unlike OpenSSL's default callback, it never prompts on a terminal.
int supply_password(char* into, int size, int, void* password) {
  const auto* text = static_cast<const std::string*>(password);
  if (text->size() > static_cast<std::size_t>(size)) return -1;
  text->copy(into, text->size());
  return static_cast<int>(text->size());
}

std::int64_t unix_seconds(const ASN1_TIME* time) {
  std::tm parts{};
  return ASN1_TIME_to_tm(time, &parts) == 1 ? std::int64_t{timegm(&parts)} : 0;
}

Certificate describe(X509* certificate) {
  Certificate shown{.begins_s = unix_seconds(X509_get0_notBefore(certificate)),
                    .ends_s = unix_seconds(X509_get0_notAfter(certificate))};
  const std::unique_ptr<BIGNUM, FreeBy<BN_free>> number(
      ASN1_INTEGER_to_BN(X509_get0_serialNumber(certificate), nullptr));
  char* text = number == nullptr ? nullptr : BN_bn2hex(number.get());
  if (text != nullptr) shown.serial = text;
  OPENSSL_free(text);
  return shown;
}

std::optional<Certificate> first_to_expire(const SSL_CTX* context) {
  std::optional<Certificate> first;
  const STACK_OF(X509_OBJECT)* all = X509_STORE_get0_objects(SSL_CTX_get_cert_store(context));
  for (int i = 0; i < sk_X509_OBJECT_num(all); ++i) {
    X509* certificate = X509_OBJECT_get0_X509(sk_X509_OBJECT_value(all, i));
    if (certificate == nullptr) continue;  // a certificate revocation list
    Certificate shown = describe(certificate);
    if (!first || shown.ends_s < first->ends_s) first = std::move(shown);
  }
  return first;
}

std::string id_of_ca(const X509* certificate) {
  std::array<unsigned char, EVP_MAX_MD_SIZE> hash{};
  X509_pubkey_digest(certificate, EVP_sha256(), hash.data(), nullptr);
  return to_hex(hash).substr(0, 8);
}

std::vector<std::string> ids_of_cas(const SSL_CTX* context) {
  std::vector<std::string> ids;
  const STACK_OF(X509_OBJECT)* all = X509_STORE_get0_objects(SSL_CTX_get_cert_store(context));
  for (int i = 0; i < sk_X509_OBJECT_num(all); ++i) {
    if (const X509* certificate = X509_OBJECT_get0_X509(sk_X509_OBJECT_value(all, i))) {
      ids.push_back(id_of_ca(certificate));
    }
  }
  return ids;
}

Certificate describe_own(SSL_CTX* context) {
  X509* const certificate = SSL_CTX_get0_certificate(context);
  Certificate described = describe(certificate);
  STACK_OF(X509)* chain = nullptr;
  const std::unique_ptr<X509_STORE_CTX, FreeBy<X509_STORE_CTX_free>> check(X509_STORE_CTX_new());
  if (check != nullptr && SSL_CTX_ctrl(context, SSL_CTRL_GET_CHAIN_CERTS, 0, &chain) == 1 &&
      X509_STORE_CTX_init(check.get(), SSL_CTX_get_cert_store(context), certificate, chain) == 1 &&
      X509_verify_cert(check.get()) == 1) {
    chain = X509_STORE_CTX_get0_chain(check.get());
    described.root = id_of_ca(sk_X509_value(chain, sk_X509_num(chain) - 1));
  }
  ERR_clear_error();
  return described;
}

// OpenSSL parses a certificate's extensions at its first use, and publishes them with an atomic flag that
// ThreadSanitizer cannot see. Parsing them now leaves the CA certificates read-only when threads share the context.
void parse_ca_extensions(const SSL_CTX* context) {
  const STACK_OF(X509_OBJECT)* all = X509_STORE_get0_objects(SSL_CTX_get_cert_store(context));
  for (int i = 0; i < sk_X509_OBJECT_num(all); ++i) {
    if (X509* certificate = X509_OBJECT_get0_X509(sk_X509_OBJECT_value(all, i))) X509_get_extension_flags(certificate);
  }
  ERR_clear_error();  // an invalid extension is reported by the handshake that needs the certificate
}

Status read_dh_params(SSL_CTX* context, const std::string& path) {
  const std::unique_ptr<BIO, FreeBy<BIO_free>> file(BIO_new_file(path.c_str(), "r"));
  EVP_PKEY* params = nullptr;
  const std::unique_ptr<OSSL_DECODER_CTX, FreeBy<OSSL_DECODER_CTX_free>> decoder(OSSL_DECODER_CTX_new_for_pkey(
      &params, "PEM", nullptr, "DH", OSSL_KEYMGMT_SELECT_DOMAIN_PARAMETERS, nullptr, nullptr));
  const bool read = file != nullptr && decoder != nullptr && OSSL_DECODER_from_bio(decoder.get(), file.get()) == 1;
  if (read && SSL_CTX_set0_tmp_dh_pkey(context, params) == 1) return Done{};  // the context now owns `params`
  EVP_PKEY_free(params);
  return invalid_input(fmt::format("Failed to load DH params file: {}: {}", path, last_error()));
}

struct KeyPair {
  const std::string& cert_file;
  const std::string& key_file;
  const std::string& password;
};

// Applies the settings that are common to incoming and outgoing connections.
Status configure(SSL_CTX* context, const Options& options, const KeyPair& pair) {
  const Result<std::uint64_t> unwanted = unwanted_protocols(options.protocols);
  if (!unwanted) return unwanted.error();
  SSL_CTX_set_options(context, SSL_OP_NO_SSLv3 | SSL_OP_NO_COMPRESSION | SSL_OP_NO_RENEGOTIATION | *unwanted);
  SSL_CTX_set_mode(context, SSL_MODE_RELEASE_BUFFERS);  // saves memory when thousands of handshakes are waiting
  SSL_CTX_set_default_passwd_cb(context, supply_password);
  SSL_CTX_set_default_passwd_cb_userdata(context, const_cast<std::string*>(&pair.password));
  if (!pair.cert_file.empty() && SSL_CTX_use_certificate_chain_file(context, pair.cert_file.c_str()) != 1) {
    return invalid_input(fmt::format("Failed to load certificate: {}: {}", pair.cert_file, last_error()));
  }
  const int key_read =
      pair.key_file.empty() ? 1 : SSL_CTX_use_PrivateKey_file(context, pair.key_file.c_str(), SSL_FILETYPE_PEM);
  SSL_CTX_set_default_passwd_cb_userdata(context, nullptr);
  if (key_read != 1)
    return invalid_input(fmt::format("Failed to load private key: {}: {}", pair.key_file, last_error()));
  // Check the key explicitly: when loading a key, OpenSSL compares it only with a certificate of the same algorithm.
  if (!pair.key_file.empty() && SSL_CTX_check_private_key(context) != 1) {
    ERR_clear_error();
    return invalid_input(
        fmt::format("Failed to load private key: {}: it does not match the certificate", pair.key_file));
  }
  if ((!options.ca_cert_file.empty() || !options.ca_cert_dir.empty()) &&
      SSL_CTX_load_verify_locations(context, or_null(options.ca_cert_file), or_null(options.ca_cert_dir)) != 1) {
    return invalid_input(fmt::format("Failed to configure CA certificate(s) file/directory: {}{}: {}",
                                     options.ca_cert_file, options.ca_cert_dir, last_error()));
  }
  parse_ca_extensions(context);
  if (!options.ciphers.empty() && SSL_CTX_set_cipher_list(context, options.ciphers.c_str()) != 1) {
    return invalid_input("Failed to configure ciphers: " + options.ciphers);
  }
  if (!options.ciphersuites.empty() && SSL_CTX_set_ciphersuites(context, options.ciphersuites.c_str()) != 1) {
    return invalid_input("Failed to configure ciphersuites: " + options.ciphersuites);
  }
  return Done{};
}

void set_sessions(SSL_CTX* context, const Options& options) {
  SSL_CTX_set_session_cache_mode(context, options.session_caching ? SSL_SESS_CACHE_SERVER : SSL_SESS_CACHE_OFF);
  SSL_CTX_sess_set_cache_size(context, options.session_cache_size);
  SSL_CTX_set_timeout(context, options.session_cache_timeout_s);
  if (options.session_caching) return;
  SSL_CTX_set_options(context, SSL_OP_NO_TICKET);
  SSL_CTX_set_num_tickets(context, 0);
}

Status configure_server(SSL_CTX* context, const Options& options) {
  if (Status configured = configure(context, options, {options.cert_file, options.key_file, options.key_file_pass});
      !configured) {
    return configured;
  }
  set_sessions(context, options);
  if (options.prefer_server_ciphers) SSL_CTX_set_options(context, SSL_OP_CIPHER_SERVER_PREFERENCE);
  if (!options.dh_params_file.empty()) return read_dh_params(context, options.dh_params_file);
  SSL_CTX_set_dh_auto(context, 1);
  return Done{};
}

bool is_address(const std::string& host) {
  in6_addr unused{};
  return inet_pton(AF_INET, host.c_str(), &unused) == 1 || inet_pton(AF_INET6, host.c_str(), &unused) == 1;
}

bool expect_host(SSL* ssl, const std::string& host) {
  X509_VERIFY_PARAM* rules = SSL_get0_param(ssl);
  if (is_address(host)) return X509_VERIFY_PARAM_set1_ip_asc(rules, host.c_str()) == 1;
  X509_VERIFY_PARAM_set_hostflags(rules, X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS);
  return X509_VERIFY_PARAM_set1_host(rules, host.c_str(), host.size()) == 1;
}

std::uint64_t next_context_id() {
  static std::atomic<std::uint64_t> last{0};
  return ++last;
}

std::string validity_error(std::string_view directive, const Certificate& certificate, std::int64_t now_s) {
  if (now_s > certificate.ends_s) return fmt::format("the certificate of {} has expired", directive);
  if (now_s < certificate.begins_s) return fmt::format("the certificate of {} is not valid yet", directive);
  return {};
}

}  // namespace

std::string last_error() {
  const unsigned long code = ERR_peek_error();
  ERR_clear_error();
  if (code == 0) return "unknown OpenSSL error";
  if (ERR_SYSTEM_ERROR(code)) return std::strerror(ERR_GET_REASON(code));
  const char* reason = ERR_reason_error_string(code);
  return reason != nullptr ? reason : "OpenSSL error " + std::to_string(code);
}

Context::Context() : id_(next_context_id()) {}

Result<std::unique_ptr<const Context>> Context::read(const Options& options) {
  if (!options.accepts && options.cert_file.empty()) {
    Options own = options;
    own.cert_file = options.client_cert_file;
    own.key_file = options.client_key_file;
    own.key_file_pass = options.client_key_file_pass;
    return read_for_client(own);
  }
  if (options.cert_file.empty()) return invalid_input("No tls-cert-file configured!");
  if (options.key_file.empty()) return invalid_input("No tls-key-file configured!");
  if (options.needs_ca && options.ca_cert_file.empty() && options.ca_cert_dir.empty()) {
    return invalid_input(
        "Either tls-ca-cert-file or tls-ca-cert-dir must be specified when tls-cluster, tls-replication or "
        "tls-auth-clients are enabled!");
  }
  ERR_clear_error();
  std::unique_ptr<Context> context(new Context);
  context->server_.reset(SSL_CTX_new(TLS_method()));
  if (context->server_ == nullptr) return invalid_input("Cannot create a TLS context: " + last_error());
  if (const Status configured = configure_server(context->server_.get(), options); !configured)
    return configured.error();
  context->ca_certificate_ = first_to_expire(context->server_.get());
  if (options.ca_cert_dir.empty()) context->trusted_cas_ = ids_of_cas(context->server_.get());
  context->server_certificate_ = describe_own(context->server_.get());
  if (!options.client_cert_file.empty() && !options.client_key_file.empty()) {
    context->client_.reset(SSL_CTX_new(TLS_method()));
    if (context->client_ == nullptr) return invalid_input("Cannot create a TLS context: " + last_error());
    const KeyPair pair{options.client_cert_file, options.client_key_file, options.client_key_file_pass};
    if (const Status configured = configure(context->client_.get(), options, pair); !configured)
      return configured.error();
    context->client_certificate_ = describe_own(context->client_.get());
  }
  return std::unique_ptr<const Context>(std::move(context));
}

Result<std::unique_ptr<const Context>> Context::read_for_client(const Options& options, const ServerCheck& check) {
  ERR_clear_error();
  std::unique_ptr<Context> context(new Context);
  context->check_ = check;
  context->client_.reset(SSL_CTX_new(TLS_method()));
  SSL_CTX* client = context->client_.get();
  if (client == nullptr) return invalid_input("Cannot create a TLS context: " + last_error());
  const Status configured = configure(client, options, {options.cert_file, options.key_file, options.key_file_pass});
  if (!configured) return configured.error();
  if (options.ca_cert_file.empty() && options.ca_cert_dir.empty()) {
    SSL_CTX_set_default_verify_paths(client);
    context->checks_host_name_ = true;
  } else if (options.ca_cert_dir.empty()) {
    context->trusted_cas_ = ids_of_cas(client);
  }
  return std::unique_ptr<const Context>(std::move(context));
}

UniqueSsl Context::accept(Port port, ClientAuth proof) const {
  UniqueSsl ssl(SSL_new(server_ != nullptr ? server_.get() : client_.get()));
  if (ssl == nullptr) return ssl;
  // Tie TLS sessions to the kind of port and the client authentication mode. OpenSSL does a full handshake if a client
  // offers a session with a different session id context.
  const std::array<unsigned char, 2> id_context{static_cast<unsigned char>(port), static_cast<unsigned char>(proof)};
  if (SSL_set_session_id_context(ssl.get(), id_context.data(), id_context.size()) != 1) return nullptr;
  constexpr int kRequired = SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT;
  const int mode = proof == ClientAuth::kNone       ? SSL_VERIFY_NONE
                   : proof == ClientAuth::kOptional ? SSL_VERIFY_PEER
                                                    : kRequired;
  SSL_set_verify(ssl.get(), mode, nullptr);
  SSL_set_accept_state(ssl.get());
  return ssl;
}

UniqueSsl Context::connect(const std::string& dialed_host) const {
  const std::string& host = check_.server_name.empty() ? dialed_host : check_.server_name;
  UniqueSsl ssl(SSL_new(client_ != nullptr ? client_.get() : server_.get()));
  if (ssl == nullptr) return ssl;
  SSL_set_verify(ssl.get(), check_.insecure ? SSL_VERIFY_NONE : SSL_VERIFY_PEER, nullptr);
  if (checks_host_name_ && !expect_host(ssl.get(), host)) return nullptr;
  if (!is_address(host)) {  // send SNI; equivalent to SSL_set_tlsext_host_name, without that macro's cast
    SSL_ctrl(ssl.get(), SSL_CTRL_SET_TLSEXT_HOSTNAME, TLSEXT_NAMETYPE_host_name, const_cast<char*>(host.c_str()));
  }
  SSL_set_connect_state(ssl.get());
  return ssl;
}

bool Context::has_ca_of(X509* certificate, STACK_OF(X509) * chain) const {
  X509_STORE* const authorities = SSL_CTX_get_cert_store(server_ != nullptr ? server_.get() : client_.get());
  const std::unique_ptr<X509_STORE_CTX, FreeBy<X509_STORE_CTX_free>> check(X509_STORE_CTX_new());
  if (check == nullptr || X509_STORE_CTX_init(check.get(), authorities, certificate, chain) != 1) return false;
  X509_STORE_CTX_set_flags(check.get(), X509_V_FLAG_NO_CHECK_TIME);
  const bool is_verified = X509_verify_cert(check.get()) == 1;
  ERR_clear_error();
  return is_verified;
}

std::string Context::expired(std::int64_t now_s) const {
  if (server_ == nullptr) return {};
  std::string error = validity_error("tls-cert-file", server_certificate_, now_s);
  if (error.empty() && client_certificate_) {
    error = validity_error("tls-client-cert-file", *client_certificate_, now_s);
  }
  return error;
}

}  // namespace redraft::net::tls
