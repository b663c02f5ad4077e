#pragma once

#include <openssl/ec.h>
#include <openssl/evp.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <stdlib.h>

#include <cstdio>
#include <filesystem>
#include <memory>
#include <string>

#include "base/check.h"
#include "server/net/tls/context.h"

namespace redraft::net::tls {

// A certificate authority for one test. It writes its own certificate and those it signs as PEM files to a temporary
// directory, which its destructor removes.
class TestAuthority {
 public:
  TestAuthority() : folder_(make_folder()), key_(EVP_PKEY_Q_keygen(nullptr, nullptr, "EC", "P-256")) {
    certificate_.reset(make(key_.get(), {.common_name = "test-ca"}, nullptr));
    write("ca", certificate_.get(), key_.get());
  }
  ~TestAuthority() { std::filesystem::remove_all(folder_); }
  TestAuthority(const TestAuthority&) = delete;
  TestAuthority& operator=(const TestAuthority&) = delete;

  struct Subject {
    std::string common_name;
    std::string uri = {};
    long lasts_s = 3600;  // negative for an expired certificate
  };
  // Writes NAME.crt and NAME.key.
  void sign(const std::string& name, const Subject& subject) {
    const std::unique_ptr<EVP_PKEY, FreeBy<EVP_PKEY_free>> key(EVP_PKEY_Q_keygen(nullptr, nullptr, "EC", "P-256"));
    const std::unique_ptr<X509, FreeBy<X509_free>> certificate(make(key.get(), subject, certificate_.get()));
    write(name, certificate.get(), key.get());
  }
  [[nodiscard]] std::string path(const std::string& file) const { return folder_ + "/" + file; }
  [[nodiscard]] Options options(const std::string& name) const {
    return {.cert_file = path(name + ".crt"), .key_file = path(name + ".key"), .ca_cert_file = path("ca.crt")};
  }

 private:
  static std::string make_folder() {
    std::string name = std::filesystem::temp_directory_path() / "tls-XXXXXX";
    ensure(mkdtemp(name.data()) != nullptr, "a temporary folder can be made");
    return name;
  }
  X509* make(EVP_PKEY* key, const Subject& subject, const X509* issuer) {
    X509* certificate = X509_new();
    X509_set_version(certificate, X509_VERSION_3);
    ASN1_INTEGER_set(X509_get_serialNumber(certificate), ++serial_);
    X509_gmtime_adj(X509_getm_notBefore(certificate), -7200);
    X509_gmtime_adj(X509_getm_notAfter(certificate), subject.lasts_s);
    X509_NAME* name = X509_get_subject_name(certificate);
    X509_NAME_add_entry_by_NID(name, NID_commonName, MBSTRING_UTF8,
                               reinterpret_cast<const unsigned char*>(subject.common_name.data()),
                               static_cast<int>(subject.common_name.size()), -1, 0);
    X509_set_issuer_name(certificate, issuer == nullptr ? name : X509_get_subject_name(issuer));
    if (issuer == nullptr) add_extension(certificate, NID_basic_constraints, "critical,CA:TRUE");
    if (!subject.uri.empty()) add_extension(certificate, NID_subject_alt_name, "URI:" + subject.uri);
    X509_set_pubkey(certificate, key);
    X509_sign(certificate, key_.get(), EVP_sha256());
    return certificate;
  }
  static void add_extension(X509* certificate, int kind, const std::string& value) {
    const std::unique_ptr<X509_EXTENSION, FreeBy<X509_EXTENSION_free>> extension(
        X509V3_EXT_conf_nid(nullptr, nullptr, kind, value.c_str()));
    X509_add_ext(certificate, extension.get(), -1);
  }
  void write(const std::string& name, X509* certificate, EVP_PKEY* key) const {
    std::FILE* file = std::fopen(path(name + ".crt").c_str(), "w");
    PEM_write_X509(file, certificate);
    std::fclose(file);
    file = std::fopen(path(name + ".key").c_str(), "w");
    PEM_write_PrivateKey(file, key, nullptr, nullptr, 0, nullptr, nullptr);
    std::fclose(file);
  }

  std::string folder_;
  std::unique_ptr<EVP_PKEY, FreeBy<EVP_PKEY_free>> key_;
  std::unique_ptr<X509, FreeBy<X509_free>> certificate_;
  long serial_ = 0;
};

}  // namespace redraft::net::tls
