#pragma once

#include <mutex>
#include <optional>
#include <string>
#include <thread>

#include "server/net/import/replication.h"
#include "server/net/shared_settings.h"
#include "server/replica/source_view.h"

namespace redraft::net {

// REPLICAOF's connection, on a thread of its own that speaks to the node as a client. It begins anew whenever it ends.
// Nothing here waits for that thread but the end of the process.
class Follower {
 public:
  // `settings` outlives this object.
  explicit Follower(const SharedSettings& settings);
  ~Follower();
  Follower(const Follower&) = delete;
  Follower& operator=(const Follower&) = delete;

  // Instead of whom it follows now; nothing: nobody.
  void follow(std::optional<Replication::Options> options);
  [[nodiscard]] replica::local::SourceView view() const;

 private:
  void run();
  [[nodiscard]] std::optional<Replication::Options> take_order();
  [[nodiscard]] bool interrupted(int time_ms) const;
  void replicate(const Replication::Options& options);
  void report(const Replication::Options& options, replica::local::SourceView view);

  const SharedSettings& settings_;
  int interrupt_;  // can be read when there is another order
  std::thread thread_;
  std::string last_trouble_;  // told once

  mutable std::mutex mutex_;  // guards the rest
  std::optional<Replication::Options> options_;
  bool ends_ = false;
  replica::local::SourceView view_;
};

}  // namespace redraft::net
