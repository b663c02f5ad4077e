#pragma once

#include <expected>
#include <string>
#include <string_view>
#include <utility>

#include "base/check.h"

namespace redraft {

// What a caller can do about an error decides its code; the message is for the operator and names file and offset.
enum class ErrorCode {
  kCorrupt,      // bytes that were durable are damaged (storage-faults rows 2, 8, 9, 15)
  kNoSpace,      // ENOSPC or EDQUOT: nothing of the operation counts, space may come back (row 7)
  kIo,           // any other failure of the disk; fatal for log and metadata (rows 5, 6, 19)
  kNotFound,     // a name that does not exist
  kInUse,        // locked by another process (row 17)
  kUnsupported,  // a format version from the future (row 20)
  kInvalid,      // the caller's or operator's input is wrong

  // The errors of a tool that talks to a server. server/client/errors.h assigns them, and says which may be retried.
  kUnreachable,     // no connection can be made, or it was lost
  kTimedOut,        // the server has not answered in time
  kLoading,         // the server is loading its data
  kUnavailable,     // the cluster has no leader, or has not reached the awaited state yet
  kRedirected,      // another node leads, or serves the slot
  kDenied,          // the server refuses the login, or the user may not run the command
  kUnknownCommand,  // the server's release or mode does not have the command
  kSeveralShards,   // the request is for all data, and the node has only one shard's
};

struct Error {
  ErrorCode code;
  std::string message;
};

[[nodiscard]] inline Error invalid_input(std::string_view message) {
  return {ErrorCode::kInvalid, std::string(message)};
}

// A value or the reason why there is none. Unlike with a bare std::expected, access without a check ends the process.
template <class T>
class [[nodiscard]] Result {
 public:
  Result(T value) : state_(std::in_place, std::move(value)) {}      // NOLINT: a result is made by returning either
  Result(Error error) : state_(std::unexpect, std::move(error)) {}  // NOLINT

  [[nodiscard]] bool ok() const { return state_.has_value(); }
  explicit operator bool() const { return ok(); }

  template <class Self>
  [[nodiscard]] auto&& value(this Self&& self) {
    ensure(self.ok(), "a result is read only when it is one");
    return *std::forward<Self>(self).state_;
  }
  template <class Self>
  auto&& operator*(this Self&& self) {
    return std::forward<Self>(self).value();
  }
  auto* operator->(this auto&& self) { return &self.value(); }

  [[nodiscard]] const Error& error() const {
    ensure(!ok(), "an error is read only when there is one");
    return state_.error();
  }

 private:
  std::expected<T, Error> state_;
};

struct Done {};
using Status = Result<Done>;

}  // namespace redraft
