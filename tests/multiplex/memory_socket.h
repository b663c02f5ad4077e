#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <utility>

#include "server/multiplex/byte_stream.h"

namespace redraft::multiplex {

// A socket whose bytes the test moves. What has been written counts as unsent until it is taken.
class MemorySocket final : public Socket {
 public:
  void read(bool) override {}
  void write(std::string& bytes) override {
    if (written_.empty()) written_ = std::exchange(bytes, {});
  }
  [[nodiscard]] std::size_t unsent() const override { return written_.size(); }
  void finish() override {}
  void start_heartbeats() override {}

  std::string take(std::size_t size_max = std::string::npos) {
    std::string taken = written_.substr(0, size_max);
    written_.erase(0, taken.size());
    return taken;
  }
  void receive(std::string_view bytes) { owner().on_data(bytes); }
  void reset() { owner().on_end(End::kClosed); }

 private:
  std::string written_;
};

}  // namespace redraft::multiplex
