#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "resp/parser.h"

namespace redraft::proxy {

// Parses a client's unsent bytes, and copies them to the stream to one node. The node gets each byte once, even if it
// has had the beginning of a request before the rest arrived. In all functions, the bytes begin with the first request
// that is not written in full.
class RequestWriter {
 public:
  enum class Mode : std::uint8_t {
    kParsing,
    kHeldBack,           // the next request is complete, and waits for the replies of earlier ones
    kAwaitsReplication,  // the newest request is SYNC or PSYNC
    kReplicating,        // the bytes of both sides are passed on unparsed
    kMalformed,          // the client's bytes are passed on unparsed, so that the leader reports the error
  };
  struct Limits {
    // The beginning of a long request waits for the client's turn. A leader that has it would wait for the rest.
    bool forwards_long_request = true;
    bool sends_in_steps = false;  // the requests are not copied to the output all at once
  };

  void set_limits(const Limits& limits) { limits_ = limits; }
  [[nodiscard]] const Limits& limits() const { return limits_; }

  // Afterwards, `parser` describes the next request.
  [[nodiscard]] resp::RequestParser::Outcome parse(std::string_view unsent);
  // Writes the request that `parse` has found, or the substitute if that is not empty.
  void write_request(std::string_view request, std::string_view substitute);
  // Writes the empty lines before an incomplete request, and returns their size.
  [[nodiscard]] std::size_t write_empty_lines(std::string_view unsent);
  // Returns as much of the incomplete or malformed request as may be passed to `write_beginning`.
  [[nodiscard]] std::string_view beginning(std::string_view unsent) const;
  [[nodiscard]] bool needs_turn(std::string_view beginning) const;
  void write_beginning(std::string_view beginning);

  void hold_back();
  // Call it when `parse` has failed. Without `passes_on`, the same bytes are parsed again later.
  void note_malformed(bool passes_on);
  void await_replication();
  // Call it when the node has answered SYNC or PSYNC.
  void begin_replication();
  void cancel_replication();
  // Forgets what was parsed, because other bytes come next.
  void restart();
  // Discards the output too, because the stream has ended.
  void reset();

  [[nodiscard]] auto& output(this auto& self) { return self.output_; }
  [[nodiscard]] const resp::RequestParser& parser() const { return parser_; }
  [[nodiscard]] Mode mode() const { return mode_; }
  [[nodiscard]] bool is_held_back() const { return mode_ == Mode::kHeldBack; }
  // Returns true if the client is a Redis replica or a backup tool that is reading a stream from the node.
  [[nodiscard]] bool replicates() const { return mode_ == Mode::kReplicating; }
  [[nodiscard]] bool is_raw() const { return replicates() || mode_ == Mode::kMalformed; }
  // Returns how many bytes of the next request are written.
  [[nodiscard]] std::size_t ahead() const { return ahead_; }
  // Returns the least size of the next request.
  [[nodiscard]] std::size_t expected_size() const { return parsed_ + parser_.needed(); }
  // Returns true if `parse` has left bytes for later, because of Limits::sends_in_steps.
  [[nodiscard]] bool is_throttled() const { return throttled_; }

 private:
  Mode mode_ = Mode::kParsing;
  Limits limits_;
  bool throttled_ = false;
  resp::RequestParser parser_ = resp::RequestParser::without_limits();
  std::string output_;
  std::size_t ahead_ = 0;
  std::size_t parsed_ = 0;  // the bytes that the parser has seen
};

}  // namespace redraft::proxy
