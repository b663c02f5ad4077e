#include "server/proxy/client/request_writer.h"

#include <algorithm>

#include "base/check.h"
#include "server/proxy/memory/buffers.h"

namespace redraft::proxy {

// The parser continues where it has stopped, so it must not get less than before.
resp::RequestParser::Outcome RequestWriter::parse(std::string_view unsent) {
  constexpr std::size_t kStep = std::size_t{512} << 10;
  ensure(mode_ == Mode::kParsing || mode_ == Mode::kHeldBack, "nothing is parsed after SYNC or a malformed request");
  mode_ = Mode::kParsing;
  if (limits_.sends_in_steps) {
    const std::size_t room = kStep - std::min(kStep, output_.size());
    parsed_ = std::min(unsent.size(), std::max(parsed_, ahead_ + room));
  } else {
    parsed_ = unsent.size();
  }
  throttled_ = parsed_ < unsent.size();
  return parser_.parse(unsent.substr(0, parsed_));
}

void RequestWriter::write_request(std::string_view request, std::string_view substitute) {
  ensure(ahead_ <= (substitute.empty() ? request.size() : 0), "the node has only the beginning of what it gets");
  output_.append(substitute.empty() ? request.substr(ahead_) : substitute);
  ahead_ = parsed_ = 0;
}

std::size_t RequestWriter::write_empty_lines(std::string_view unsent) {
  const std::size_t size = parser_.consumed();
  if (ahead_ < size) output_.append(unsent.substr(ahead_, size - ahead_));
  ahead_ -= std::min(ahead_, size);
  parsed_ -= size;
  return size;
}

std::string_view RequestWriter::beginning(std::string_view unsent) const {
  return is_raw() ? unsent : unsent.substr(0, parsed_);
}

bool RequestWriter::needs_turn(std::string_view beginning) const {
  return !limits_.forwards_long_request && ahead_ <= kLongMessage && beginning.size() + parser_.needed() > kLongMessage;
}

void RequestWriter::write_beginning(std::string_view beginning) {
  ensure(ahead_ <= beginning.size(), "the node has only what the client has sent");
  output_.append(beginning.substr(ahead_));
  ahead_ = beginning.size();
}

void RequestWriter::hold_back() {
  ensure(mode_ == Mode::kParsing, "a request is held back right after it was parsed");
  mode_ = Mode::kHeldBack;
}

void RequestWriter::note_malformed(bool passes_on) {
  if (passes_on) mode_ = Mode::kMalformed;
  parser_ = resp::RequestParser::without_limits();
}

void RequestWriter::await_replication() {
  mode_ = Mode::kAwaitsReplication;
}

void RequestWriter::begin_replication() {
  ensure(ahead_ == 0, "nothing is sent after SYNC until the node has accepted it");
  mode_ = Mode::kReplicating;
}

void RequestWriter::cancel_replication() {
  if (mode_ == Mode::kAwaitsReplication) mode_ = Mode::kParsing;
}

void RequestWriter::restart() {
  ensure(ahead_ == 0, "a node that has the beginning of a request gets its rest next");
  if (!is_raw()) mode_ = Mode::kParsing;
  parser_ = resp::RequestParser::without_limits();
  parsed_ = 0;
  throttled_ = false;
}

void RequestWriter::reset() {
  mode_ = Mode::kParsing;
  output_.clear();
  ahead_ = 0;
  restart();
}

}  // namespace redraft::proxy
