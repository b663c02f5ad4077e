#include "server/net/tls/codec.h"

#include <openssl/bio.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <limits>
#include <utility>

#include "base/check.h"

namespace redraft::net::tls {

// The BIO that OpenSSL uses as its connection (openssl.org/docs/man3.0/man3/BIO_meth_new.html). It reads from the
// codec's input and writes to its `unsent` buffer.
struct MemoryBio {
  static Codec& of(BIO* bio) { return *static_cast<Codec*>(BIO_get_data(bio)); }

  static int read(BIO* bio, char* into, std::size_t size, std::size_t* got) {
    std::string_view& input = of(bio).input_;
    BIO_clear_retry_flags(bio);
    *got = input.copy(into, size);
    input.remove_prefix(*got);
    if (*got == 0) BIO_set_retry_read(bio);
    return *got == 0 ? 0 : 1;
  }

  static int write(BIO* bio, const char* bytes, std::size_t size, std::size_t* written) {
    BIO_clear_retry_flags(bio);
    try {
      of(bio).unsent_.append(bytes, size);
    } catch (const std::exception&) {  // out of memory; an exception must not pass through OpenSSL's C code
      return 0;
    }
    *written = size;
    return 1;
  }

  static long control(BIO*, int command, long, void*) { return command == BIO_CTRL_FLUSH ? 1 : 0; }

  static const BIO_METHOD* method() {
    static const BIO_METHOD* const kMethod = [] {
      BIO_METHOD* made = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "redraft");
      ensure(made != nullptr, "OpenSSL can allocate a BIO method");
      BIO_meth_set_read_ex(made, read);
      BIO_meth_set_write_ex(made, write);
      BIO_meth_set_ctrl(made, control);
      return made;
    }();
    return kMethod;
  }
};

namespace {

constexpr std::size_t kUnsentKept = std::size_t{64} << 10;

// SSL_get_error also reports stale errors from OpenSSL's queue. Peek first: clearing the queue costs as much as
// encrypting.
void clear_stale_errors() {
  if (ERR_peek_error() != 0) ERR_clear_error();
}

using UniqueNames = std::unique_ptr<GENERAL_NAMES, FreeBy<GENERAL_NAMES_free>>;

void add(const ASN1_STRING* value, std::vector<std::string>& into) {
  unsigned char* utf8 = nullptr;
  const int size = ASN1_STRING_to_UTF8(&utf8, value);
  if (size < 0) return;
  std::string text(reinterpret_cast<const char*>(utf8), static_cast<std::size_t>(size));
  OPENSSL_free(utf8);
  if (!text.empty() && !text.contains('\0')) into.push_back(std::move(text));
}

void add_common_name(const X509* certificate, std::vector<std::string>& into) {
  const X509_NAME* subject = X509_get_subject_name(certificate);
  const int at = X509_NAME_get_index_by_NID(subject, NID_commonName, -1);
  if (at >= 0) add(X509_NAME_ENTRY_get_data(X509_NAME_get_entry(subject, at)), into);
}

void add_uris(const X509* certificate, std::vector<std::string>& into) {
  const UniqueNames names(
      static_cast<GENERAL_NAMES*>(X509_get_ext_d2i(certificate, NID_subject_alt_name, nullptr, nullptr)));
  for (int i = 0; names != nullptr && i < sk_GENERAL_NAME_num(names.get()); ++i) {
    const GENERAL_NAME* name = sk_GENERAL_NAME_value(names.get(), i);
    if (name->type == GEN_URI) add(name->d.uniformResourceIdentifier, into);
  }
}

}  // namespace

Codec::Codec(UniqueSsl ssl) : ssl_(std::move(ssl)) {
  BIO* bio = BIO_new(MemoryBio::method());
  ensure(ssl_ != nullptr && bio != nullptr, "OpenSSL can allocate a new connection");
  BIO_set_data(bio, this);
  BIO_set_init(bio, 1);
  SSL_set_bio(ssl_.get(), bio, bio);
}

Codec::~Codec() = default;

void Codec::feed(std::string_view bytes) {
  if (input_.empty()) {
    kept_.clear();
    input_ = bytes;
  } else {
    std::string all(input_);
    all += bytes;
    kept_ = std::move(all);
    input_ = kept_;
  }
}

void Codec::keep_input() {
  if (input_.empty() || !kept_.empty()) return;
  kept_ = input_;
  input_ = kept_;
}

void Codec::handshake() {
  if (state_ != State::kHandshaking) return;
  clear_stale_errors();
  const int result = SSL_do_handshake(ssl_.get());
  if (result == 1) {
    state_ = State::kOpen;
    SSL_clear_mode(ssl_.get(), SSL_MODE_RELEASE_BUFFERS);  // from now on `shrink_buffers` releases the buffers
  } else {
    handle_error(result);
  }
}

std::size_t Codec::read(std::span<char> into) {
  std::size_t total = 0;
  while (total < into.size() && state_ == State::kOpen) {
    std::size_t got = 0;
    clear_stale_errors();
    const int result = SSL_read_ex(ssl_.get(), into.data() + total, into.size() - total, &got);
    if (result != 1) {
      handle_error(result);
      break;
    }
    total += got;
    if (!has_input()) break;  // avoids a useless call to OpenSSL
  }
  return total;
}

bool Codec::has_input() const {
  return state_ == State::kOpen && (!input_.empty() || SSL_pending(ssl_.get()) > 0);
}

void Codec::handle_error(int result) {
  switch (SSL_get_error(ssl_.get(), result)) {
    case SSL_ERROR_WANT_READ:
      return;
    case SSL_ERROR_ZERO_RETURN:
      state_ = State::kEnded;
      return;
    default:
      break;
  }
  const long verify_result = SSL_get_verify_result(ssl_.get());
  error_ = last_error();
  if (verify_result != X509_V_OK) error_ += std::string(" (") + X509_verify_cert_error_string(verify_result) + ")";
  state_ = State::kFailed;
}

bool Codec::write(std::string_view plain) {
  if (plain.empty()) return true;
  std::size_t written = 0;
  clear_stale_errors();
  const int result = SSL_write_ex(ssl_.get(), plain.data(), plain.size(), &written);
  if (result != 1) handle_error(result);
  return result == 1;
}

void Codec::end() {
  if (open()) static_cast<void>(SSL_shutdown(ssl_.get()));
}

void Codec::shrink_buffers() {
  if (unsent_.empty()) unsent_.shrink_to_fit();
  if (input_.empty()) std::string().swap(kept_);
  SSL_free_buffers(ssl_.get());
}

void Codec::sent_all() {
  unsent_.clear();
  if (unsent_.capacity() > kUnsentKept) unsent_.shrink_to_fit();
}

bool Codec::is_trusted_by(const Context& context) {
  if (!open() || trusted_by_ == context.id()) return true;
  X509* const certificate = SSL_get0_peer_certificate(ssl_.get());
  if (certificate != nullptr && !context.has_ca_of(certificate, SSL_get_peer_cert_chain(ssl_.get()))) return false;
  trusted_by_ = context.id();
  return true;
}

std::vector<std::string> Codec::certified(Field field) const {
  std::vector<std::string> names;
  const X509* certificate = SSL_get0_peer_certificate(ssl_.get());
  if (certificate == nullptr || SSL_get_verify_result(ssl_.get()) != X509_V_OK) return names;
  field == Field::kCommonName ? add_common_name(certificate, names) : add_uris(certificate, names);
  return names;
}

}  // namespace redraft::net::tls
