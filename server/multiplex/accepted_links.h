#pragma once

#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <string>
#include <vector>

#include "server/multiplex/multiplexer.h"

namespace redraft::multiplex {

// The node's ends of the links of all proxies. A link ends when it breaks, when its proxy is silent, and when its proxy
// has opened another in its place.
class AcceptedLinks {
 public:
  struct Proxy {
    std::string link_name;  // the same for each link that replaces this one
    std::string address;
    bool is_own = false;                   // it is a thread of this process, so the link needs no heartbeats
    std::function<bool()> is_proven = {};  // returns false once the secret that has proven the link is removed
  };
  // A link that has ended while it had streams.
  struct Loss {
    std::string address;
    End end = End::kLinkBroken;
  };

  void add(Proxy proxy, std::unique_ptr<Socket> socket, std::string input, Multiplexer::Accept accept);
  // These have the same meaning as in Multiplexer.
  void deliver();
  void flush();
  void limit_credit(std::uint64_t bytes) {
    for (Link& link : links_) link.streams->limit_credit(bytes / links_.size());
  }
  [[nodiscard]] bool has_work() const;
  [[nodiscard]] bool all_written() const;
  // Delivers the available input from outside the event loop, even from inside a stream's callback.
  void read_now();
  // Ends the links of silent proxies, and closes those that have ended. Must not be called from a callback.
  [[nodiscard]] std::vector<Loss> sweep(std::uint64_t now_ms, std::uint64_t timeout_ms);
  // Ends the links that are no longer proven, and returns their proxies' addresses. Must not be called from a callback.
  [[nodiscard]] std::vector<std::string> end_unproven();
  [[nodiscard]] bool empty() const { return links_.empty(); }
  void clear() { links_.clear(); }

 private:
  struct Link {
    Proxy proxy;
    std::unique_ptr<Multiplexer> streams;
    bool had_streams = false;  // at the last sweep
  };

  std::list<Link> links_;  // a callback may add one during a loop
};

}  // namespace redraft::multiplex
