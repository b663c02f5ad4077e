#pragma once

#include <cstddef>
#include <cstdint>
#include <map>

#include "server/replica/clients/client_services.h"
#include "server/replica/clients/events.h"

namespace redraft::replica {

// Decides whether a proxied client's PUBLISH goes through the log. With shards, it also tells the proxy to hold a reply
// back until the home shard has the request's messages, so that no later message can overtake them.
class ProxiedPublishers : private ClientComponent {
 public:
  ProxiedPublishers(const ClientServices& services, Pushes& pushes, const Events& events)
      : ClientComponent(services), pushes_(pushes), events_(events) {}

  // A leader that refuses writes, or whose followers will soon be unable to store them, still relays messages.
  [[nodiscard]] bool logs_publish(const Session& session) const {
    return events_.has_guarantee(session) && group_.takes_writes() && group_.quorum_has_space() && !state_.disputed();
  }

  // Call it when a command was applied, whose reply begins at this offset of the session's output.
  void applied(Session& session, std::size_t reply_begin);
  // Has the proxy told when the home shard has all messages of the earlier leaders.
  void await_earlier_messages(const Session& session) { awaited_[session.id()] = kAllOfEarlierTerms; }
  void turn();

 private:
  static constexpr std::uint64_t kAllOfEarlierTerms = ~std::uint64_t{0};

  void send_away();

  Pushes& pushes_;
  const Events& events_;
  std::map<SessionId, std::uint64_t> awaited_;  // the number of the client's newest message in the MessageOutbox
};

}  // namespace redraft::replica
