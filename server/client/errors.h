#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "base/result.h"
#include "resp/reply_reader.h"
#include "server/client/blocking_client.h"

// The errors of a tool that talks to a server. Their ErrorCode is decided here and in BlockingClient, and all other
// code decides by it. Code that adds context to a message keeps the code.

namespace redraft::client {

// Returns an error whose message is a server's error reply. A refusal without a code of its own is kInvalid.
[[nodiscard]] Error error_of_reply(std::string reply);
// Turns an error reply into an error, and returns any other result as it is.
[[nodiscard]] Result<resp::Reply> checked(Result<resp::Reply> reply);

// Returns whether the error may pass by itself, or at another node. The command may have run nevertheless, so send it
// again only if running it twice does no harm.
[[nodiscard]] bool may_retry(const Error& error);

// Says in the message that the server has refused `what`, unless the error may be retried.
[[nodiscard]] Error refusal_of(std::string_view what, const Error& error);
// Returns the node that a MOVED reply names.
[[nodiscard]] std::optional<ServerAddress> redirect_target(const Error& error);

template <class T>
[[nodiscard]] bool failed_with(const Result<T>& result, ErrorCode code) {
  return !result && result.error().code == code;
}

// Returns an error that may be retried, for a state that a Wait has not seen yet.
[[nodiscard]] inline Error not_yet(std::string message) {
  return {ErrorCode::kUnavailable, std::move(message)};
}

}  // namespace redraft::client
