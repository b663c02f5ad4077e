#include "server/client/errors.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <string_view>

namespace redraft::client {
namespace {

struct ReplyKind {
  std::string_view first_words;
  ErrorCode code;
};

// The replies that begin with ERR have no code of their own. Their words are Redis's or those of released nodes, and so
// cannot change.
constexpr auto kReplyKinds = std::to_array<ReplyKind>({
    {"LOADING", ErrorCode::kLoading},
    {"CLUSTERDOWN", ErrorCode::kUnavailable},
    {"INDOUBT", ErrorCode::kUnavailable},
    {"MASTERDOWN", ErrorCode::kUnavailable},
    {"NOMASTERLINK", ErrorCode::kUnavailable},
    {"TRYAGAIN", ErrorCode::kUnavailable},
    {"MOVED", ErrorCode::kRedirected},
    {"READONLY", ErrorCode::kRedirected},
    {"MISCONF", ErrorCode::kNoSpace},
    {"OOM", ErrorCode::kNoSpace},
    {"NOAUTH", ErrorCode::kDenied},
    {"NOPERM", ErrorCode::kDenied},
    {"WRONGPASS", ErrorCode::kDenied},
    {"ERR AUTH", ErrorCode::kDenied},
    {"ERR unknown command", ErrorCode::kUnknownCommand},
    {"ERR unknown subcommand", ErrorCode::kUnknownCommand},
    {"ERR This instance has cluster support disabled", ErrorCode::kUnknownCommand},
    {"ERR The cluster has several shards, and this node has the keys of only one", ErrorCode::kSeveralShards},
    {"ERR Slots are being moved already", ErrorCode::kInUse},
});

}  // namespace

Error error_of_reply(std::string reply) {
  const auto* const kind = std::ranges::find_if(kReplyKinds, [&reply](const ReplyKind& one) {
    const std::size_t end = one.first_words.size();
    return reply.starts_with(one.first_words) && (reply.size() == end || reply[end] == ' ');
  });
  return {kind == kReplyKinds.end() ? ErrorCode::kInvalid : kind->code, std::move(reply)};
}

Result<resp::Reply> checked(Result<resp::Reply> reply) {
  if (reply && reply->type == resp::Reply::Type::kError) return error_of_reply(std::move(reply->text));
  return reply;
}

bool may_retry(const Error& error) {
  using enum ErrorCode;
  return std::ranges::count(std::array{kUnreachable, kTimedOut, kLoading, kUnavailable, kRedirected}, error.code) != 0;
}

Error refusal_of(std::string_view what, const Error& error) {
  return may_retry(error) ? error : Error{error.code, fmt::format("the server refused {}: {}", what, error.message)};
}

std::optional<ServerAddress> redirect_target(const Error& error) {
  if (!error.message.starts_with("MOVED ")) return std::nullopt;
  const Result<ServerAddress> target = ServerAddress::parse(error.message.substr(error.message.rfind(' ') + 1));
  return target ? std::optional(*target) : std::nullopt;
}

}  // namespace redraft::client
