#pragma once

#include <cstdint>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>

#include "server/proxy/stream.h"
#include "server/proxy/upstream.h"

namespace redraft::proxy {

// Checks every two seconds that the proxy can open a connection to the leader, as it must for each new client. The
// node's own readiness does not show that: its peer links are long-lived and go to another port. Lives on the proxy's
// thread.
class LeaderProbe final : public Stream::Owner {
 public:
  // `upstream` outlives this object.
  explicit LeaderProbe(Upstream& upstream);

  // Starts probes and handles their timeouts. Call it several times a second.
  void advance(std::uint64_t now_ms);
  // Returns why the last probe of the current leader failed, or an empty string. May be called from any thread.
  [[nodiscard]] std::string error() const;

 private:
  void on_data(Stream& stream, std::string_view bytes) override;
  void ended(Stream& stream) override { failed(stream); }
  void failed(Stream& stream) override;
  void written(Stream& stream) override { stream.write(request_); }

  void connected(std::unique_ptr<Stream> stream);
  // Ends the current probe and records its result. `reason` is empty if the probe succeeded.
  void finish(std::string_view reason);

  Upstream& upstream_;
  Dial dial_;
  std::string leader_;  // the leader's address; empty if this node is the leader or knows none
  std::unique_ptr<Stream> stream_;
  std::optional<LinkProof> proof_;
  std::string request_;  // the probe's request, until it has been sent
  std::string reply_;
  bool in_flight_ = false;
  std::uint64_t started_ms_ = 0;

  mutable std::mutex mutex_;  // guards `error_`
  std::string error_;
};

}  // namespace redraft::proxy
