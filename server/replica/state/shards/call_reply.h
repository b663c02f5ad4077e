#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "server/store/codec.h"

namespace redraft::replica {

// The first argument of the log entries that carry out an administrative request in a sharded cluster.
inline constexpr std::string_view kAdminRequester = "shard";

// The outcome of a request to a shard's leader. Its encoding is the kind's byte followed by the text.
struct CallReply {
  enum class Kind : char {
    kDone = '+',    // the text is the result
    kFailed = '-',  // the text is the error for the client
    // The request is to be sent again, and the text may say what it is waiting for. A request that is not idempotent
    // has had no effect.
    kRetry = '?',
    kUnknown = '!',  // the request may or may not have taken effect
  };

  Kind kind = Kind::kUnknown;
  std::string text = {};

  [[nodiscard]] static CallReply done(std::string result = {}) { return {Kind::kDone, std::move(result)}; }
  [[nodiscard]] static CallReply failed(std::string_view error) { return {Kind::kFailed, std::string(error)}; }
  [[nodiscard]] static CallReply retry(std::string reason = {}) { return {Kind::kRetry, std::move(reason)}; }
  [[nodiscard]] static CallReply unknown() { return {Kind::kUnknown}; }
  [[nodiscard]] static CallReply malformed() { return failed("ERR Another node has sent a malformed message"); }

  [[nodiscard]] bool is_done() const { return kind == Kind::kDone; }
  [[nodiscard]] bool is_failed() const { return kind == Kind::kFailed; }
  [[nodiscard]] bool is_final() const { return is_done() || is_failed(); }
  // Returns nothing unless the request is done and its result is well-formed.
  template <class Record>
  [[nodiscard]] std::optional<Record> result() const {
    return is_done() ? store::decode<Record>(text) : std::nullopt;
  }
  // Returns the error for a client that stops waiting for an idempotent request, or an empty string after kDone.
  [[nodiscard]] std::string error() const {
    if (!is_final()) return "INDOUBT outcome unknown: " + text + ". The command may be repeated";
    return is_done() ? std::string() : text;
  }

  [[nodiscard]] std::string encode() const { return static_cast<char>(kind) + text; }
  [[nodiscard]] static CallReply decode(std::string_view bytes) {
    if (bytes.find_first_of("+-?!") != 0) return malformed();
    return {static_cast<Kind>(bytes.front()), std::string(bytes.substr(1))};
  }
};

}  // namespace redraft::replica
