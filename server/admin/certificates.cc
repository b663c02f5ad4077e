#include "server/admin/certificates.h"

#include <arpa/inet.h>
#include <fmt/core.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <sys/stat.h>

#include <algorithm>
#include <cctype>
#include <sstream>

#include "base/file_system.h"
#include "server/admin/handlers.h"
#include "server/net/tls/context.h"
#include "server/tools/output_file.h"

namespace redraft::admin {
namespace {

template <class Object, auto kFree>
using Owned = std::unique_ptr<Object, net::tls::FreeBy<kFree>>;
using Bio = Owned<BIO, BIO_free>;

constexpr int kAuthorityDays = 3650;
constexpr int kCertificateDays = 365;
constexpr long kClockSkew_s = 3600;

struct KeyPair {
  Owned<EVP_PKEY, EVP_PKEY_free> key;
  Owned<X509, X509_free> certificate;
};

// The first name is the common name and names the files. All names are alternative names.
struct Subject {
  std::string name;
  std::string alternative_names;  // in the syntax of OpenSSL's configuration
  bool is_node = false;           // only a node may pass for a server, because tools send their password to one

  static Result<Subject> parse(const std::string& text) {
    const auto is_allowed = [](unsigned char c) {
      return std::isalnum(c) != 0 || std::string_view("-_.:*").contains(c);
    };
    Subject subject;
    std::istringstream names(text + ",");
    for (std::string name; std::getline(names, name, ',');) {
      if (name.empty() || !std::ranges::all_of(name, is_allowed)) {
        return refusal(fmt::format("'{}' is not a host name or an IP address", name));
      }
      in6_addr unused{};
      const bool is_address =
          inet_pton(AF_INET, name.c_str(), &unused) == 1 || inet_pton(AF_INET6, name.c_str(), &unused) == 1;
      if (!is_address && name.contains(':')) return refusal(fmt::format("'{}' must not have a port", name));
      subject.alternative_names +=
          fmt::format("{}{}:{}", subject.name.empty() ? "" : ",", is_address ? "IP" : "DNS", name);
      if (subject.name.empty()) subject.name = name;
    }
    if (subject.name == "ca") return refusal("The name 'ca' is reserved for the CA");
    if (subject.name.size() > 64) return refusal("The first name of a certificate may have at most 64 characters");
    subject.is_node = names_node(subject.name, text != subject.name);
    return subject;
  }

  static bool names_node(std::string_view name, bool has_hosts) {
    const auto is = [name](std::string_view word) { return name.starts_with(word); };
    if (is("proxy") || is("admin") || is("client")) return false;
    return has_hosts || is("node") || is("redraft") || is("server") || name == "localhost" ||
           name.find_first_of(".:") != std::string_view::npos;
  }
};

bool add_extension(X509* certificate, X509* issuer, int kind, const std::string& value) {
  X509V3_CTX context;
  X509V3_set_ctx(&context, issuer, certificate, nullptr, nullptr, 0);
  const Owned<X509_EXTENSION, X509_EXTENSION_free> extension(
      X509V3_EXT_conf_nid(nullptr, &context, kind, value.c_str()));
  return extension != nullptr && X509_add_ext(certificate, extension.get(), -1) == 1;
}

// Without an authority, the new certificate is that of a CA, and signs itself.
Result<KeyPair> issue(const Subject& subject, int days, const KeyPair* authority) {
  KeyPair pair{Owned<EVP_PKEY, EVP_PKEY_free>(EVP_PKEY_Q_keygen(nullptr, nullptr, "EC", "P-256")),
               Owned<X509, X509_free>(X509_new())};
  const Owned<BIGNUM, BN_free> serial(BN_new());
  X509* const made = pair.certificate.get();
  const KeyPair& signer = authority != nullptr ? *authority : pair;
  const auto extend = [&](int kind, const std::string& value) {
    return add_extension(made, signer.certificate.get(), kind, value);
  };
  bool ok = pair.key != nullptr && made != nullptr && serial != nullptr &&
            BN_rand(serial.get(), 127, BN_RAND_TOP_ONE, BN_RAND_BOTTOM_ANY) == 1 &&
            BN_to_ASN1_INTEGER(serial.get(), X509_get_serialNumber(made)) != nullptr &&
            X509_set_version(made, X509_VERSION_3) == 1 && X509_set_pubkey(made, pair.key.get()) == 1 &&
            X509_gmtime_adj(X509_getm_notBefore(made), -kClockSkew_s) != nullptr &&
            X509_time_adj_ex(X509_getm_notAfter(made), days, 0, nullptr) != nullptr &&
            X509_NAME_add_entry_by_txt(X509_get_subject_name(made), "CN", MBSTRING_UTF8,
                                       reinterpret_cast<const unsigned char*>(subject.name.c_str()), -1, -1, 0) == 1 &&
            X509_set_issuer_name(made, X509_get_subject_name(signer.certificate.get())) == 1 &&
            extend(NID_subject_key_identifier, "hash");
  if (authority == nullptr) {
    ok = ok && extend(NID_basic_constraints, "critical,CA:TRUE") &&
         extend(NID_key_usage, "critical,keyCertSign,cRLSign");
  } else {
    // A node is a server to its clients and a client to its peers.
    ok = ok && extend(NID_basic_constraints, "critical,CA:FALSE") &&
         extend(NID_key_usage, "critical,digitalSignature") &&
         extend(NID_ext_key_usage, subject.is_node ? "serverAuth,clientAuth" : "clientAuth") &&
         extend(NID_subject_alt_name, subject.alternative_names) &&
         extend(NID_authority_key_identifier, "keyid,issuer");
  }
  if (ok && X509_sign(made, signer.key.get(), EVP_sha256()) > 0) return pair;
  return refusal(fmt::format("Cannot create the certificate of {}: {}", subject.name, net::tls::last_error()));
}

Status save(const std::string& path, BIO* pem) {
  char* bytes = nullptr;
  const long size = BIO_ctrl(pem, BIO_CTRL_INFO, 0, &bytes);
  tools::OutputFile file(path);
  Status done = file.open();
  if (done) done = file.write({bytes, static_cast<std::size_t>(size)});
  return done ? file.finish() : done;
}

// Writes STEM.key, which only the owner can read, and STEM.crt.
Status save(const std::string& stem, const KeyPair& pair) {
  const Bio key(BIO_new(BIO_s_mem()));
  const Bio certificate(BIO_new(BIO_s_mem()));
  if (PEM_write_bio_PrivateKey(key.get(), pair.key.get(), nullptr, nullptr, 0, nullptr, nullptr) != 1 ||
      PEM_write_bio_X509(certificate.get(), pair.certificate.get()) != 1) {
    return refusal("Cannot encode a certificate: " + net::tls::last_error());
  }
  const mode_t usual_mask = umask(0077);
  const Status saved = save(stem + ".key", key.get());
  umask(usual_mask);
  return saved ? save(stem + ".crt", certificate.get()) : saved;
}

Result<KeyPair> load_authority(const std::string& stem) {
  const Bio key(BIO_new_file((stem + ".key").c_str(), "r"));
  const Bio certificate(BIO_new_file((stem + ".crt").c_str(), "r"));
  KeyPair pair;
  if (key != nullptr && certificate != nullptr) {
    pair.key.reset(PEM_read_bio_PrivateKey(key.get(), nullptr, nullptr, nullptr));
    pair.certificate.reset(PEM_read_bio_X509(certificate.get(), nullptr, nullptr, nullptr));
  }
  if (pair.key == nullptr || pair.certificate == nullptr ||
      X509_check_private_key(pair.certificate.get(), pair.key.get()) != 1) {
    return refusal(fmt::format("Cannot use the CA in {0}.crt and {0}.key: {1}", stem, net::tls::last_error()));
  }
  if (X509_check_ca(pair.certificate.get()) == 0)
    return refusal(fmt::format("{}.crt is not the certificate of a CA", stem));
  if (X509_cmp_current_time(X509_get0_notAfter(pair.certificate.get())) > 0) return pair;
  return refusal(fmt::format("The CA in {}.crt has expired", stem));
}

}  // namespace

Status write_certificate(const std::string& authority, const std::string& names, const std::string& stem) {
  const Result<Subject> subject = Subject::parse(names);
  if (!subject) return subject.error();
  if (!posix_file_system()->exists(authority + ".crt")) {
    const Result<KeyPair> created = issue({"redraft CA", {}}, kAuthorityDays, nullptr);
    if (Status saved = created ? save(authority, *created) : created.error(); !saved) return saved;
  }
  const Result<KeyPair> signer = load_authority(authority);
  const Result<KeyPair> pair = signer ? issue(*subject, kCertificateDays, &*signer) : signer.error();
  return pair ? save(stem, *pair) : pair.error();
}

Status create_certificates(const Arguments& arguments, Console& console) {
  const std::unique_ptr<FileSystem> files = posix_file_system();
  const std::string directory = arguments.text("--dir", ".");
  const auto exists = [&](const std::string& name) {
    return files->exists(directory + "/" + name + ".key") || files->exists(directory + "/" + name + ".crt");
  };
  auto days = static_cast<int>(arguments.number("--days", kCertificateDays));
  if (days == 0) return console.usage_error("--days must be at least 1");
  std::vector<Subject> subjects;
  std::string replaced_names;
  for (const std::string& text : arguments.list("NAME")) {
    const Result<Subject> subject = Subject::parse(text);
    if (!subject) return console.usage_error(subject.error().message);
    if (std::ranges::count(subjects, subject->name, &Subject::name) != 0) {
      return console.usage_error(fmt::format("Two certificates would be written to {}.crt", subject->name));
    }
    if (exists(subject->name)) replaced_names += " " + subject->name;
    subjects.push_back(*subject);
    if (arguments.has("--server")) subjects.back().is_node = true;
  }
  Status done =
      replaced_names.empty() ? Done{} : console.confirm("This replaces the keys and certificates of:" + replaced_names);
  if (done) done = files->make_directories(directory);
  if (!done) return done;

  const bool has_authority = exists("ca");
  const Result<KeyPair> authority = has_authority ? load_authority(directory + "/ca")
                                                  : issue({"redraft CA", {}}, std::max(days, kAuthorityDays), nullptr);
  if (!authority) return authority.error();
  // A certificate is useless once its CA has expired.
  int days_left = 0;
  int seconds_left = 0;
  if (ASN1_TIME_diff(&days_left, &seconds_left, nullptr, X509_get0_notAfter(authority->certificate.get())) == 1 &&
      days > days_left + 1) {
    const std::string reason = fmt::format("The CA in {}/ca.crt expires within {} days", directory, days_left + 1);
    if (arguments.has("--days")) return refusal(reason + ". Nothing was created. Lower --days, or create a new CA");
    console.note(fmt::format("Warning: {}, and so do the new certificates", reason));
    days = days_left + 1;
  }
  Json& json = console.json().name("files").begin_array();
  const auto create = [&](const std::string& name, std::string_view holder, const Result<KeyPair>& pair) {
    const std::string stem = directory + "/" + name;
    done = pair ? save(stem, *pair) : pair.error();
    if (!done) return;
    console.print(fmt::format("Created {0}.crt and {0}.key for {1}", stem, holder));
    json.text(stem + ".crt").text(stem + ".key");
  };
  if (!has_authority) create("ca", "the CA", authority);
  for (const Subject& subject : subjects) {
    if (done) create(subject.name, subject.is_node ? "a node" : "a client", issue(subject, days, &*authority));
  }
  json.end_array();
  return done;
}

}  // namespace redraft::admin
