#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <ctime>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/net/tls/codec.h"
#include "server/net/tls/context.h"
#include "tests/net/test_certificates.h"

// Tests TLS without sockets: the two ends of a connection, and the certificates that they use.

namespace redraft::net::tls {
namespace {

class TlsTest : public testing::Test {
 protected:
  TlsTest() { authority_.sign("server", {.common_name = "server"}); }

  std::unique_ptr<const Context> read(const Options& options) {
    auto context = Context::read(options);
    EXPECT_TRUE(context.ok()) << (context.ok() ? "" : context.error().message);
    return std::move(context).value();
  }
  std::string refusal(const Options& options) {
    const auto context = Context::read(options);
    return context.ok() ? std::string() : context.error().message;
  }
  Options server() { return authority_.options("server"); }

  TestAuthority authority_;
};

// Both ends of a connection. The output of one reaches the other in pieces of a size that the test chooses.
struct Ends {
  Ends(const Context& server_context, const Context& client_context, ClientAuth proof = ClientAuth::kRequired)
      : server(server_context.accept(Port::kClient, proof)), client(client_context.connect("localhost")) {
    client.handshake();
  }

  // Exchanges data until neither end has any to send. The plaintext is collected in `server_got` and `client_got`.
  void talk(std::size_t piece = 1 << 20) {
    while (!client.unsent().empty() || !server.unsent().empty()) {
      carry(client, server, server_got, piece);
      carry(server, client, client_got, piece);
    }
  }
  static void carry(Codec& from, Codec& to, std::string& got, std::size_t piece) {
    const std::string bytes = std::exchange(from.unsent(), {});
    for (std::size_t at = 0; at < bytes.size(); at += piece) {
      to.feed(std::string_view(bytes).substr(at, piece));
      to.handshake();
      while (to.has_input()) {
        std::array<char, 1000> plain{};
        const std::size_t size = to.read(plain);
        if (size == 0) break;
        got.append(plain.data(), size);
      }
    }
  }

  Codec server;
  Codec client;
  std::string server_got;
  std::string client_got;
};

TEST_F(TlsTest, TransfersDataSplitAtAnyByte) {
  const auto context = read(server());
  for (const std::size_t piece : {1UL, 7UL, 4096UL, 1UL << 20}) {
    Ends ends(*context, *context);
    ends.talk(piece);
    ASSERT_TRUE(ends.server.open() && ends.client.open()) << ends.server.error() << ends.client.error();
    std::string large(100'000, '\0');
    for (std::size_t i = 0; i < large.size(); ++i) large[i] = static_cast<char>(i * i >> 3);
    EXPECT_TRUE(ends.client.write("hello") && ends.client.write(large) && ends.server.write(large));
    ends.talk(piece);
    EXPECT_EQ(ends.server_got, "hello" + large);
    EXPECT_EQ(ends.client_got, large);
  }
}

// Covers input that is decrypted after the caller's buffer is gone, with more input arriving meanwhile.
TEST_F(TlsTest, KeepsInputInOrder) {
  const auto context = read(server());
  Ends ends(*context, *context);
  ends.talk();
  std::string expected;
  for (int i = 0; i < 5; ++i) {
    const std::string text(3000, static_cast<char>('a' + i));
    expected += text;
    EXPECT_TRUE(ends.client.write(text));
    const std::string bytes = std::exchange(ends.client.unsent(), {});
    ends.server.feed(bytes);
    ends.server.keep_input();
  }
  std::string got(expected.size(), '\0');
  EXPECT_EQ(ends.server.read(got), expected.size());
  EXPECT_EQ(got, expected);
  EXPECT_FALSE(ends.server.has_input());
}

TEST_F(TlsTest, AHalfClosedEndStillReceives) {
  const auto context = read(server());
  Ends ends(*context, *context);
  ends.talk();
  EXPECT_TRUE(ends.client.write("last words"));
  ends.client.end();
  ends.talk();
  EXPECT_EQ(ends.server_got, "last words");
  EXPECT_EQ(ends.server.state(), Codec::State::kEnded);
  EXPECT_TRUE(ends.server.write("answer"));
  ends.talk();
  EXPECT_EQ(ends.client_got, "answer");
}

TEST_F(TlsTest, InputThatIsNotTlsFailsTheConnection) {
  const auto context = read(server());
  for (const std::string& bytes :
       {std::string("PING\r\nPING\r\n"), std::string(70'000, '\x16'), std::string(9, '\0')}) {
    Codec codec(context->accept(Port::kClient, ClientAuth::kNone));
    codec.feed(bytes);
    codec.handshake();
    EXPECT_EQ(codec.state(), Codec::State::kFailed);
    EXPECT_FALSE(codec.error().empty());
  }
  Ends ends(*context, *context);
  ends.talk();
  EXPECT_TRUE(ends.client.write("spoilt"));
  ends.client.unsent().back() ^= 1;
  ends.talk();
  EXPECT_EQ(ends.server.state(), Codec::State::kFailed);
  EXPECT_EQ(ends.server_got, "");
}

TEST_F(TlsTest, ClientCertificatesAreVerifiedAsConfigured) {
  TestAuthority other;
  other.sign("server", {.common_name = "server"});
  authority_.sign("old", {.common_name = "old", .lasts_s = -60});
  const auto ours = read(server());
  Options of_other = other.options("server");
  of_other.ca_cert_file = authority_.path("ca.crt");
  const auto strange = read(of_other);
  const auto old = read(authority_.options("old"));
  struct Case {
    const Context& client;
    ClientAuth proof;
    bool in;
  };
  for (const Case& one : {Case{*ours, ClientAuth::kRequired, true}, Case{*strange, ClientAuth::kRequired, false},
                          Case{*strange, ClientAuth::kOptional, false}, Case{*strange, ClientAuth::kNone, true},
                          Case{*old, ClientAuth::kRequired, false}, Case{*old, ClientAuth::kNone, true}}) {
    Ends ends(*ours, one.client, one.proof);
    ends.talk();
    EXPECT_EQ(ends.server.open(), one.in) << ends.server.error();
  }
}

// A name with a NUL byte would look like a shorter name to code that treats it as a C string.
TEST_F(TlsTest, ReadsUserNamesFromCertificateFields) {
  using Names = std::vector<std::string>;
  authority_.sign("alice", {.common_name = "alice", .uri = "spiffe://shop/cart"});
  authority_.sign("forged", {.common_name = std::string("alice\0.evil", 11)});
  const auto context = read(server());
  const auto names = [&](const std::string& client, Codec::Field field, ClientAuth proof = ClientAuth::kRequired) {
    Ends ends(*context, *read(authority_.options(client)), proof);
    ends.talk();
    EXPECT_TRUE(ends.server.open());
    return ends.server.certified(field);
  };
  EXPECT_EQ(names("alice", Codec::Field::kCommonName), Names{"alice"});
  EXPECT_EQ(names("alice", Codec::Field::kUri), Names{"spiffe://shop/cart"});
  EXPECT_EQ(names("alice", Codec::Field::kUri, ClientAuth::kNone), Names{});
  EXPECT_EQ(names("forged", Codec::Field::kCommonName), Names{});
}

TEST_F(TlsTest, ReportsInvalidSettings) {
  authority_.sign("other", {.common_name = "other"});
  const auto with = [&](auto change) {
    Options options = server();
    change(options);
    return refusal(options);
  };
  EXPECT_EQ(with([](Options& o) { o.cert_file.clear(); }), "No tls-cert-file configured!");
  EXPECT_EQ(with([](Options& o) { o.key_file.clear(); }), "No tls-key-file configured!");
  EXPECT_NE(with([](Options& o) { o.ca_cert_file.clear(); }).find("tls-ca-cert-file"), std::string::npos);
  EXPECT_NE(with([](Options& o) { o.cert_file = "/none"; }).find("/none: No such file"), std::string::npos);
  EXPECT_NE(with([&](Options& o) { o.key_file = authority_.path("other.key"); }).find("mismatch"), std::string::npos);
  EXPECT_NE(with([](Options& o) { o.protocols = "TLSv1.2 TLSv9"; }).find("Invalid tls-protocols"), std::string::npos);
  EXPECT_NE(with([](Options& o) { o.ciphers = "none-such"; }).find("ciphers: none-such"), std::string::npos);
  EXPECT_NE(with([](Options& o) { o.ciphersuites = "none-such"; }).find("none-such"), std::string::npos);
  EXPECT_NE(with([](Options& o) { o.dh_params_file = o.key_file; }).find("DH params"), std::string::npos);
  EXPECT_EQ(with([](Options& o) { o.protocols = "tlsv1.2  TLSv1.3"; }), "");
}

TEST_F(TlsTest, ReportsCertificateExpiry) {
  authority_.sign("old", {.common_name = "old", .lasts_s = -60});
  const std::int64_t now_s = std::time(nullptr);
  const auto context = read(server());
  EXPECT_EQ(context->expired(now_s), "");
  EXPECT_NE(context->expired(now_s + 7200), "");
  EXPECT_NE(context->expired(now_s - 86400), "");
  EXPECT_EQ(context->server_certificate().serial, "02");
  EXPECT_FALSE(context->client_certificate());
  EXPECT_EQ(context->ca_certificate()->serial, "01");
  Options options = server();
  options.client_cert_file = authority_.path("old.crt");
  options.client_key_file = authority_.path("old.key");
  EXPECT_NE(read(options)->expired(now_s).find("tls-client-cert-file"), std::string::npos);
}

}  // namespace
}  // namespace redraft::net::tls
