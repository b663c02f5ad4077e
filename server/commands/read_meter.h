#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

#include "server/commands/context.h"
#include "server/store/breather.h"

namespace redraft::commands {

// Returns true if every node can run the command as a read, with a reply of the same nominal size. It may be a script
// call, which is stopped if it calls a command for which `may_repeat_in_script` is false.
[[nodiscard]] bool may_repeat_on_all_nodes(const Command& command);
[[nodiscard]] bool may_repeat_in_script(const Command& command);

// Adds the most work that matching `text` against a pattern can take, if the command is measured.
inline void count_glob(Context& context, std::string_view pattern, std::string_view text) {
  if (context.meter != nullptr) context.work += pattern.size() * text.size() / 64;
}

// Measures a read that was logged because a write of its session follows, and stops it once it is too long for every
// node to run (docs/internals/decisions/0031-proxy-sessions.md). The cost is Context::work plus the nominal size of
// arguments and replies, so all nodes reach the same verdict, even if they stop at different yield points.
class ReadMeter final : public store::Breather {
 public:
  // The budget of one request, in steps of about 10 ns. Entries of level 6 depend on these constants.
  static constexpr std::uint64_t kSteps = 10'000;
  static constexpr std::uint64_t kBytesPerStep = 16;
  static constexpr std::uint64_t kStepsPerElement = 8;
  static constexpr std::uint64_t kBytes = kSteps * kBytesPerStep;

  explicit ReadMeter(store::Breather& node) : node_(node) {}

  // Runs one command of the request. The context's breather must be this meter. Once `is_long` is true, the replies
  // are meaningless and the caller discards them.
  void run(Context& context);
  [[nodiscard]] bool is_long() const { return is_long_; }
  void set_long() { is_long_ = true; }

  // Throws through the running command if that has used up the budget.
  void breathe() override;

 private:
  struct Running {
    const Context* context;
    resp::Writer::Deferred reply_start;
    std::uint64_t work_before;
  };
  [[nodiscard]] std::uint64_t steps_with(const Running& running) const;

  store::Breather& node_;
  std::optional<Running> running_;
  std::uint64_t steps_ = 0;  // of the finished commands, and of the running command's arguments
  bool is_long_ = false;
};

}  // namespace redraft::commands
