#include "server/proxy/client/reply_reader.h"

#include <utility>

#include "base/check.h"

namespace redraft::proxy {

ReplyReader::Piece ReplyReader::read_part(std::string_view bytes) {
  if (is_passing()) {
    const Piece::Kind kind = state_ == State::kPassing ? Piece::Kind::kPart : Piece::Kind::kDropped;
    if (scanner_.ended()) state_ = State::kCollecting;
    return {kind, bytes};
  }
  append_to(partial_, bytes);
  if (!scanner_.ended()) return {Piece::Kind::kCollected};
  taken_ = std::exchange(partial_, {});
  return {Piece::Kind::kReply, taken_};
}

void ReplyReader::split_next_array() {
  ensure(is_between_replies(), "an array is split before its first byte is read");
  scanner_.split_next_array();
}

std::string_view ReplyReader::begin_passing() {
  ensure(!is_passing() && !partial_.empty(), "only a reply that is being collected begins to be passed on");
  state_ = State::kPassing;
  taken_ = std::exchange(partial_, {});
  return taken_;
}

void ReplyReader::drop_rest() {
  ensure(state_ == State::kPassing, "only the rest of a reply that is passed on is dropped");
  state_ = State::kDropping;
}

void ReplyReader::reset() {
  ensure(!is_passing(), "a client is closed rather than left with half of a reply");
  scanner_ = {};
  std::string().swap(partial_);
}

}  // namespace redraft::proxy
