#pragma once

#include <cstddef>

namespace redraft::store {

// Long loops call `breathe` every few hundred elements; whoever runs the node serves its peers and timers there and
// applies nothing (architecture, section 7).
class Breather {
 public:
  virtual ~Breather() = default;
  virtual void breathe() = 0;
};

// For tests and for whoever has nobody to serve.
class NoBreather final : public Breather {
 public:
  void breathe() override {}
};

// One step for each element and for each 4 KiB of it; every 256th breathes.
class Steps {
 public:
  explicit Steps(Breather& breather) : breather_(&breather) {}
  // nullptr: nobody is to be served.
  explicit Steps(Breather* breather) : breather_(breather) {}
  void step(std::size_t bytes = 0) {
    steps_ += 1 + bytes / 4096;
    if (steps_ < 256) return;
    steps_ = 0;
    if (breather_ != nullptr) breather_->breathe();
  }

 private:
  Breather* breather_;
  std::size_t steps_ = 0;
};

}  // namespace redraft::store
