#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "resp/reply_reader.h"

namespace redraft::redis_link {

// Commands from the source Redis that are applied in one transaction, together with the replication stream position
// that follows them (StateMachine::run_transaction).
class Batch {
 public:
  // Returns a placeholder request for a key or command that cannot be replicated. The placeholder fails on every node,
  // so that it counts toward master_left_out like any other failed command.
  [[nodiscard]] static std::string left_out(std::string_view reason);

  // Sets the database in which the first command runs.
  void begin(std::uint32_t db);
  void add(std::string request);
  void clear();
  [[nodiscard]] bool empty() const { return requests_.empty(); }
  [[nodiscard]] bool full() const { return bytes_ >= kBytesMax || requests_.size() >= kCommandsMax; }

  [[nodiscard]] std::string encode(std::string_view from, std::string_view to) const;
  [[nodiscard]] std::size_t replies() const { return requests_.size() + 3; }

  enum class Outcome : std::uint8_t {
    kCommitted,
    kRewritten,  // nothing ran, because the node refused some commands; they are now `left_out` requests
    kUnknown,    // the batch may or may not have run
  };
  // Reads the replies to `encode`. If the batch is committed, `failures` gets a sentence for each command that failed.
  [[nodiscard]] Outcome evaluate(const std::vector<resp::Reply>& replies, std::vector<std::string>& failures);

 private:
  static constexpr std::size_t kBytesMax = std::size_t{256} << 10;
  static constexpr std::size_t kCommandsMax = 1000;

  std::vector<std::string> requests_;
  std::size_t bytes_ = 0;  // total size of `requests_` as they were added
  std::uint32_t db_ = 0;
};

}  // namespace redraft::redis_link
