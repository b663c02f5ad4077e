#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "server/replica/host.h"
#include "server/replica/state/entry_payload.h"

namespace redraft::replica {

// Like append_command, but yields to Raft while it copies. Copying hundreds of megabytes can take longer than an
// election timeout on a busy machine.
void append_in_pieces(Host& host, std::string& to, const CommandHeader& header,
                      std::span<const std::string_view> arguments);
// The same for plain bytes, for which `grow_in_pieces` must have made room.
void append_in_pieces(Host& host, std::string& to, std::string_view bytes);
void grow_in_pieces(Host& host, std::string& bytes, std::size_t size);

// Splits a command that is too large for one entry into fragment commands, which the state machine reassembles.
class Pieces {
 public:
  // `connection` and `number` identify the command until it is reassembled, and must be unique among those in flight.
  Pieces(Host& host, std::uint64_t connection, std::uint64_t number, const CommandHeader& header,
         std::span<const std::string_view> arguments);

  struct Piece {
    CommandHeader header;
    std::array<std::string_view, 3> arguments;  // valid for the lifetime of the Pieces object
  };
  static constexpr std::size_t kSizeMax = kPayloadMax - 4096;  // leaves space for the header and the rest of the batch
  [[nodiscard]] Piece take();
  [[nodiscard]] bool empty() const { return offset_ == encoded_.size(); }  // all pieces have been taken
  [[nodiscard]] std::uint64_t connection() const { return connection_; }
  [[nodiscard]] std::uint64_t number() const { return number_; }

 private:
  std::uint64_t connection_;
  std::uint64_t number_;
  std::string encoded_;
  std::size_t offset_ = 0;  // start of the next piece in encoded_
};

}  // namespace redraft::replica
