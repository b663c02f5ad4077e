#pragma once

#include <string>
#include <string_view>
#include <utility>

namespace redraft::replica {

// The first argument of the log entries that carry out an administrative request in a sharded cluster.
inline constexpr std::string_view kAdminRequester = "shard";

// The outcome of an administrative request to a shard's leader. Its encoding is the kind's byte followed by the body.
struct AdminReply {
  enum class Kind : char {
    kDone = '+',     // the body is the result
    kError = '-',    // the body is the error for the client
    kNotRun = '?',   // the request has had no effect, because no leader could serve it
    kUnknown = '!',  // the request may or may not have taken effect
  };

  Kind kind = Kind::kUnknown;
  std::string body = {};

  [[nodiscard]] static AdminReply done(std::string result = {}) { return {Kind::kDone, std::move(result)}; }
  [[nodiscard]] static AdminReply error(std::string text) { return {Kind::kError, std::move(text)}; }
  [[nodiscard]] static AdminReply malformed() { return error("ERR Malformed message between shards"); }
  [[nodiscard]] bool ok() const { return kind == Kind::kDone; }

  [[nodiscard]] std::string encode() const { return static_cast<char>(kind) + body; }
  [[nodiscard]] static AdminReply decode(std::string_view bytes) {
    if (bytes.find_first_of("+-?!") != 0) return malformed();
    return {static_cast<Kind>(bytes.front()), std::string(bytes.substr(1))};
  }
};

}  // namespace redraft::replica
