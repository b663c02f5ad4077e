#include "server/multiplex/multiplexer.h"

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/grow_buffer.h"
#include "base/planted.h"

namespace redraft::multiplex {
namespace {

// The bytes that wait for the socket before streams have to take turns. Short writes pass all the same.
constexpr std::size_t kLinkBacklogMax = std::size_t{256} << 10;
constexpr std::size_t kShortWriteMax = std::size_t{4} << 10;
constexpr int kWritesPerFlush = 4;
// Frames of this size show a bulk transfer, for which the credit grows.
constexpr std::size_t kBulkFrame = std::size_t{16} << 10;
constexpr std::uint64_t kSilenceMin_ms = 5 * Socket::kHeartbeatInterval_ms;
constexpr std::uint64_t kSilencePerCheckMax_ms = 150;
constexpr std::uint64_t kPauseUnit_ms = 100;

}  // namespace

// A callback of the owner may destroy the stream, so no function uses a member after one.
class Multiplexer::Stream final : public ByteStream {
 public:
  Stream(Multiplexer& link, StreamId id) : link_(&link), id_(id) { link.streams_.emplace(id, this); }
  ~Stream() override {
    if (link_ == nullptr) return;
    if (sending_ != Sending::kRefused) append_header(link_->output_, FrameKind::kClose, id_);
    link_->extra_credit_ -= window_ - kFirstCredit;
    link_->streams_.erase(id_);
  }

  void read(bool wanted) override {
    if (std::exchange(reading_, wanted)) return;
    deliver_later();
    credit_later();
  }

  void write(std::string& bytes) override {
    if (bytes.empty() || unsent() > 0) return;
    if (sending_ != Sending::kOpen) return bytes.clear();
    if (bytes.size() <= credit_ && link_->has_room_for(bytes.size())) {
      for (std::string_view rest = bytes; !rest.empty();) rest.remove_prefix(send_frame(rest));
      return bytes.clear();
    }
    output_ = std::exchange(bytes, {});
    if (credit_ > 0) link_->senders_.push_back(id_);
  }

  [[nodiscard]] std::size_t unsent() const override { return output_.size() - sent_; }

  void finish() override {
    if (sending_ != Sending::kOpen) return;
    sending_ = Sending::kFinished;
    if (unsent() == 0) append_header(link_->output_, FrameKind::kFinish, id_);
  }

  // ---- Calls of the multiplexer

  void take_turn() {
    if (unsent() == 0) return;  // the other side has closed the stream
    const std::size_t from = sent_;
    sent_ += send_frame(std::string_view(output_).substr(sent_));
    release_sent(output_, from, sent_);
    if (unsent() == 0) {
      discard_output();
      if (sending_ == Sending::kFinished) append_header(link_->output_, FrameKind::kFinish, id_);
    } else if (credit_ > 0) {
      link_->senders_.push_back(id_);
    }
    owner().on_written();
  }

  [[nodiscard]] bool add_credit(std::size_t amount) {
    if (credit_ == 0 && unsent() > 0) {
      if (planted::is(planted::Bug::kCreditLost)) return true;
      link_->senders_.push_back(id_);
    }
    credit_ += amount;
    return credit_ <= kCreditMax;
  }

  void return_credit() {
    if (owes_credit()) append_header(link_->output_, FrameKind::kCredit, id_, std::exchange(uncredited_, 0));
  }

  [[nodiscard]] bool receive(std::string_view data, std::size_t frame_size) {
    if (input_has_ended_ || inbox_.size() + uncredited_ + data.size() > window_) return false;
    if (reading_ && inbox_.empty()) {
      pass_on(data, frame_size >= kBulkFrame);
    } else {
      inbox_.append(data);
    }
    return true;
  }

  void receive_end(End end) {
    input_has_ended_ = true;
    pending_end_ = end;
    if (end == End::kClosed) {
      sending_ = Sending::kRefused;
      if (unsent() > 0) owner().on_written();
      discard_output();
    }
    if (!reading_) owner().on_closed_unread(end == End::kClosed);
    if (inbox_.empty()) deliver();
  }

  void deliver() {
    if (!reading_) return;
    if (!inbox_.empty()) {
      const std::string data = std::exchange(inbox_, {});
      deliver_later();
      return pass_on(data, data.size() >= kBulkFrame);
    }
    if (!pending_end_) return;
    if (pending_end_ == End::kClosed) leave_link();
    owner().on_end(*std::exchange(pending_end_, std::nullopt));
  }

  // The proxy's owners never destroy a stream in a callback, and they want the replies that have arrived.
  void lose_link(End how) {
    const bool is_at_proxy = !link_->accept_;
    leave_link();
    if (is_at_proxy && !inbox_.empty()) owner().on_data(std::exchange(inbox_, {}));
    owner().on_end(is_at_proxy && pending_end_ == End::kClosed ? End::kClosed : how);
  }

  [[nodiscard]] std::uint64_t link_heard_ms() const override { return link_ != nullptr ? link_->heard_ms_ : heard_ms_; }
  [[nodiscard]] bool waits_for_link() const override { return unsent() > 0 && credit_ > 0; }
  void report_queued() override {
    if (link_ != nullptr) append_header(link_->output_, FrameKind::kQueued, id_);
  }
  void note_queued() { was_queued_ = true; }
  [[nodiscard]] bool take_queued() override { return std::exchange(was_queued_, false); }
  void want_marks(bool wanted) override { wants_marks_ = wanted; }
  void receive_mark(std::uint64_t mark) { owner().on_mark(mark); }

  void leave_link() {
    heard_ms_ = link_->heard_ms_;
    link_->extra_credit_ -= window_ - kFirstCredit;
    std::exchange(link_, nullptr)->streams_.erase(id_);
    sending_ = Sending::kRefused;
    discard_output();
  }

 private:
  enum class Sending : std::uint8_t { kOpen, kFinished, kRefused };

  std::size_t send_frame(std::string_view bytes) {
    const std::size_t size = std::min({bytes.size(), credit_, kFrameDataMax});
    if (link_->unneeded_ticks_ != 0) link_->note_need(true);
    append_header(link_->output_, FrameKind::kData, id_, size);
    link_->output_.append(bytes.data(), size);
    if (wants_marks_ && link_->mark_ != 0) {
      append_mark(link_->output_, id_, link_->mark_);
      link_->has_marked_ = true;
    }
    credit_ -= size;
    return size;
  }

  void discard_output() {
    std::string().swap(output_);
    sent_ = 0;
  }

  void deliver_later() {
    if (link_ != nullptr && reading_ && (!inbox_.empty() || pending_end_)) link_->resumed_.push_back(id_);
  }

  void pass_on(std::string_view data, bool is_bulk) {
    const std::size_t before = window_;
    if (link_->extra_credit_ > link_->extra_credit_max_) {
      window_ -= std::min(data.size(), window_ - kFirstCredit);
    } else if (is_bulk) {
      window_ += std::min(data.size(), kCreditMax - window_);
    }
    link_->extra_credit_ += window_ - before;
    uncredited_ += data.size() + window_ - before;
    credit_later();
    owner().on_data(data);
  }

  [[nodiscard]] bool owes_credit() const { return reading_ && uncredited_ >= kFirstCredit / 2 && !input_has_ended_; }

  // The owner may pause the stream because of the data that it is given, and then wants no more.
  void credit_later() {
    if (link_ != nullptr && owes_credit()) link_->debtors_.push_back(id_);
  }

  Multiplexer* link_;  // null once the stream has ended
  const StreamId id_;
  std::uint64_t heard_ms_ = 0;  // of the link when the stream ended

  Sending sending_ = Sending::kOpen;
  std::size_t credit_ = kFirstCredit;
  std::string output_;  // waits for credit or for its turn
  std::size_t sent_ = 0;
  bool was_queued_ = false;
  bool wants_marks_ = false;

  bool reading_ = false;
  bool input_has_ended_ = false;
  // The other side's credit, the data in flight, `inbox_` and `uncredited_` add up to the window.
  std::size_t window_ = kFirstCredit;
  std::size_t uncredited_ = 0;
  std::string inbox_;
  std::optional<End> pending_end_;
};

Multiplexer::Multiplexer(std::unique_ptr<Socket> socket, std::string input, Accept accept)
    : socket_(std::move(socket)), accept_(std::move(accept)), first_input_(std::move(input)), input_(first_input_) {
  socket_->set_owner(*this);
  socket_->read(true);
}

Multiplexer::~Multiplexer() {
  while (!streams_.empty()) streams_.begin()->second->leave_link();
}

// An id comes back only after 2^32 others, so no frame of its earlier stream can still be in flight.
std::unique_ptr<ByteStream> Multiplexer::open() {
  ensure(!end_ && !accept_, "the proxy opens streams, on a link that has not ended");
  ++last_id_;
  while (last_id_ == 0 || streams_.contains(last_id_)) ++last_id_;
  append_header(output_, FrameKind::kOpen, last_id_);
  return std::make_unique<Stream>(*this, last_id_);
}

Multiplexer::Stream* Multiplexer::find(StreamId id) const {
  const auto found = streams_.find(id);
  return found == streams_.end() ? nullptr : found->second;
}

// ---- Input

void Multiplexer::on_data(std::string_view bytes) {
  silent_ms_ = 0;
  heard_ms_ = checked_ms_;
  decode();
  input_ = bytes;
  decode();
}

void Multiplexer::decode() {
  Frame frame;
  while (!end_ && !input_.empty()) {
    const FrameDecoder::Outcome outcome = decoder_.next(input_, frame);
    if (outcome == FrameDecoder::Outcome::kIncomplete) return;
    if (outcome == FrameDecoder::Outcome::kMalformed || !handle(frame)) end(End::kLinkBroken);
  }
}

bool Multiplexer::handle(const Frame& frame) {
  Stream* const stream = find(frame.stream);
  if (frame.kind == FrameKind::kOpen) {
    if (stream != nullptr || !accept_) return false;
    accept_(std::make_unique<Stream>(*this, frame.stream));
    return true;
  }
  if (frame.stream == 0 && frame.kind != FrameKind::kHeartbeat) {
    if (accept_ && frame.kind == FrameKind::kResume && is_late_resume(frame.amount)) end(End::kLinkSilent);
    if (accept_) set_paused(frame.kind == FrameKind::kPause);
    return accept_ != nullptr;
  }
  if (frame.kind == FrameKind::kMark && !accept_) return false;
  if (stream == nullptr) return true;  // a heartbeat, or a frame that has crossed this side's close
  if (frame.kind == FrameKind::kData) return stream->receive(frame.data, frame.amount);
  if (frame.kind == FrameKind::kCredit) return stream->add_credit(frame.amount);
  if (frame.kind == FrameKind::kQueued) {
    stream->note_queued();
  } else if (frame.kind == FrameKind::kMark) {
    stream->receive_mark(frame.mark);
  } else {
    stream->receive_end(frame.kind == FrameKind::kFinish ? End::kFinished : End::kClosed);
  }
  return true;
}

void Multiplexer::deliver() {
  decode();
  while (!resumed_.empty()) {
    Stream* const stream = find(resumed_.front());
    resumed_.pop_front();
    if (stream != nullptr) stream->deliver();
  }
}

// ---- Output

bool Multiplexer::has_room_for(std::size_t size) const {
  return size <= kShortWriteMax || (senders_.empty() && output_.size() + socket_->unsent() + size <= kLinkBacklogMax);
}

// At least one sender gets its turn, however many short writes have come first.
void Multiplexer::fill() {
  const std::size_t size_max = std::max(kLinkBacklogMax, output_.size() + 1);
  while (!senders_.empty() && output_.size() < size_max) {
    Stream* const stream = find(senders_.front());
    senders_.pop_front();
    if (stream != nullptr) stream->take_turn();
  }
}

void Multiplexer::flush() {
  for (const StreamId id : debtors_) {
    if (Stream* const stream = find(id)) stream->return_credit();
  }
  debtors_.clear();
  for (int i = 0; i < kWritesPerFlush && !end_ && socket_->unsent() == 0; ++i) {
    fill();
    if (output_.empty()) return;
    socket_->write(output_);
  }
}

bool Multiplexer::has_work() const {
  if (end_) return false;
  if (!input_.empty() || !resumed_.empty() || !debtors_.empty()) return true;
  return (!output_.empty() || !senders_.empty()) && socket_->unsent() == 0;
}

// ---- The end of the link

void Multiplexer::check_silence(std::uint64_t now_ms, std::uint64_t timeout_ms) {
  const std::uint64_t last_ms = std::exchange(checked_ms_, now_ms);
  silence_max_ms_ = std::max(timeout_ms, kSilenceMin_ms);
  if (last_ms == 0) return;
  // Either end errs toward accepting a resume: the node counts no time in which it was busy, and the proxy all.
  const std::uint64_t regular_ms = std::min(now_ms - last_ms, kSilencePerCheckMax_ms);
  if (paused_) paused_ms_ += accept_ ? regular_ms : now_ms - last_ms;
  if (!paused_) silent_ms_ += regular_ms;
  if (silent_ms_ > silence_max_ms_) end(End::kLinkSilent);
}

// The node expects no heartbeats during a pause, so a cut network can delay the requests that end one without notice.
// If they took longer than the proxy waits, their clients may have given up, and they must not run.
bool Multiplexer::is_late_resume(std::size_t pause_units) const {
  constexpr std::uint64_t kClockDrift = 1000;  // one part in so many
  if (pause_units == 0 || pause_units == kFrameSizeMax) return false;
  return paused_ms_ > pause_units * kPauseUnit_ms + paused_ms_ / kClockDrift + silence_max_ms_;
}

void Multiplexer::note_need(bool is_needed) {
  constexpr std::uint32_t kTicksBeforePause = 10;
  unneeded_ticks_ = is_needed ? 0 : std::min(unneeded_ticks_ + 1, kTicksBeforePause);
  if (paused_ == (unneeded_ticks_ == kTicksBeforePause)) return;
  const std::size_t pause_units = std::min<std::uint64_t>(paused_ms_ / kPauseUnit_ms + 1, kFrameSizeMax);
  append_header(output_, paused_ ? FrameKind::kResume : FrameKind::kPause, 0, paused_ ? pause_units : 0);
  set_paused(!paused_);
}

void Multiplexer::set_paused(bool paused) {
  paused_ = paused;
  silent_ms_ = paused_ms_ = 0;
  socket_->pause_heartbeats(paused);
}

void Multiplexer::end(End how) {
  if (end_) return;
  end_ = how;
  input_ = {};
  socket_->read(false);
  while (!streams_.empty()) streams_.begin()->second->lose_link(how);
}

}  // namespace redraft::multiplex
