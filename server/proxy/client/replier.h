#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "resp/parser.h"
#include "server/proxy/client/client_side.h"
#include "server/proxy/client/outcomes.h"
#include "server/proxy/client/reply_reader.h"
#include "server/proxy/client/request_queue.h"
#include "server/proxy/client/restorable_state.h"

namespace redraft::proxy {

// Takes the place of the client's output when a connection is one of several. The router needs each reply by itself.
class RoutedReplies {
 public:
  enum class Kind : std::uint8_t {
    kReply,  // the whole reply to one request
    kPart,   // of a long reply that is passed on as it arrives; its last byte follows as kReply
    kPush,
    kRetryAs,  // the request to send in place of the one whose reply follows
  };
  struct Output {
    Kind kind = Kind::kReply;
    std::string bytes;
  };

  void add(Kind kind, std::string bytes) { outputs_.push_back({kind, std::move(bytes)}); }
  [[nodiscard]] std::vector<Output> take() { return std::exchange(outputs_, {}); }
  [[nodiscard]] bool empty() const { return outputs_.empty(); }
  // Says whether kPart is allowed for the reply to the oldest request.
  void allow_parts(bool allows) { allows_parts_ = allows; }
  [[nodiscard]] bool allows_parts() const { return allows_parts_; }

 private:
  std::vector<Output> outputs_;
  bool allows_parts_ = false;
};

// Gives a client one reply for each request, in their order: a leader's, a stored one, or the proxy's own error. A
// request leaves the queue, changes the state and counts in the session only together with its reply. If CLIENT REPLY
// hides an error that the client must know of, the client is closed.
class Replier {
 public:
  // Without a leader, this many bytes of short requests are read ahead, and refused in one call of `refuse_waiting`.
  // Some clients, such as redis-cli --pipe, need quadratic time for a large backlog of replies. Longer requests are
  // read further, so that the proxy notices if their client gives up.
  static constexpr std::size_t kLeaderlessMax = std::size_t{1} << 20;

  // Records the refusals of `refuse_waiting` since a leader last accepted the client.
  struct Outage {
    bool has_refused = false;
    std::size_t read_to_refuse = 0;  // how much of the next, incomplete request is wanted, so that it can be refused
  };

  Replier(const std::uint64_t& now_ms, ClientSide& client, RequestQueue& requests, ReplyReader& reader,
          WriteSession& session, Outcomes& outcomes, RestorableState& state)
      : now_ms_(now_ms),
        client_(client),
        requests_(requests),
        reader_(reader),
        session_(session),
        outcomes_(outcomes),
        state_(state) {}

  // Makes a router the client. From now on the replies go to `replies`, which must stay valid.
  void route_to(RoutedReplies& replies) { routed_ = &replies; }
  [[nodiscard]] const RoutedReplies* routed() const { return routed_; }

  // Takes the next part of the reply to the oldest request. Returns whether the client gets that part.
  bool answer_front(std::string_view reply);
  void push(std::string_view message);
  // Takes the next bytes of a long reply or message whose beginning the client has got.
  void pass_part(std::string_view part);
  // Returns the number of -INDOUBT replies since the last call.
  [[nodiscard]] std::uint64_t take_doubts() { return std::exchange(doubts_, 0); }

  // ---- Without a leader
  // Answers the previous leader's requests that must not be sent again.
  void answer_decided();
  // Answers the oldest waiting request with this error. Returns false if there is none.
  [[nodiscard]] bool refuse_next(std::string_view error);
  // Answers all waiting requests with CLUSTERDOWN, except an ECHO after a refused one. Returns the number of refusals.
  std::size_t refuse_waiting(std::string_view why);
  [[nodiscard]] const Outage& outage() const { return outage_; }
  void end_outage() { outage_ = {}; }

 private:
  void end_output(RoutedReplies::Kind kind);
  void answer_whole(std::string_view reply);
  void answer_unsent(std::string_view refusal);
  [[nodiscard]] bool queue_next_waiting(resp::RequestParser& parser);

  const std::uint64_t& now_ms_;
  ClientSide& client_;
  RequestQueue& requests_;
  ReplyReader& reader_;
  WriteSession& session_;
  Outcomes& outcomes_;
  RestorableState& state_;
  RoutedReplies* routed_ = nullptr;
  Outage outage_;
  std::uint64_t doubts_ = 0;
};

}  // namespace redraft::proxy
