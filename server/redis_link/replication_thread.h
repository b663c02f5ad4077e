#pragma once

#include <mutex>
#include <optional>
#include <string>
#include <thread>

#include "base/unique_fd.h"
#include "server/net/shared_settings.h"
#include "server/net/source_link.h"
#include "server/redis_link/replication.h"

namespace redraft::redis_link {

// Runs the replication link of REPLICAOF on its own thread, which talks to the node as a client. The link reconnects
// whenever it ends. Only the shutdown of the process waits for that thread.
class ReplicationThread final : public net::SourceLink {
 public:
  // `settings` outlives this object.
  explicit ReplicationThread(const net::SharedSettings& settings);
  ~ReplicationThread() override;
  ReplicationThread(const ReplicationThread&) = delete;
  ReplicationThread& operator=(const ReplicationThread&) = delete;

  void start(const net::SourceLink::Source& source) override;
  void stop() override { set_source({}); }
  [[nodiscard]] replica::local::SourceView view() const override;

 private:
  // Replaces the current source. nullopt stops replicating.
  void set_source(std::optional<Replication::Options> options);
  void run();
  [[nodiscard]] std::optional<Replication::Options> current_options();
  [[nodiscard]] bool interrupted(int timeout_ms) const;
  void replicate(const Replication::Options& options);
  void report(const Replication::Options& options, replica::local::SourceView view);

  const net::SharedSettings& settings_;
  UniqueFd interrupt_;  // an eventfd that is readable when the options have changed
  std::thread thread_;
  std::string last_error_;  // the last logged error, which is not logged again until the link has been up

  mutable std::mutex mutex_;  // guards the members below
  std::optional<Replication::Options> options_;
  bool stopping_ = false;
  replica::local::SourceView view_;
};

}  // namespace redraft::redis_link
