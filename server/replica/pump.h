#pragma once

#include "server/replica/host.h"
#include "server/store/breather.h"

namespace redraft::replica {

// Lets long operations on data yield to Raft, so that heartbeats, votes and disk writes continue (architecture, section
// 7).
class Pump final : public store::Breather {
 public:
  explicit Pump(Host& host) : host_(host) {}
  void breathe() override { host_.pump(); }

 private:
  Host& host_;
};

}  // namespace redraft::replica
