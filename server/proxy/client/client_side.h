#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>

#include "server/proxy/client/close_reason.h"
#include "server/proxy_protocol/requests.h"

namespace redraft::proxy {

// The client's side of a proxied connection: its output, whether it reads that, whether it still waits for replies,
// and why it is closed. A ProxiedConnection serves one, and so does the RequestRouter that stands in front of several.
class ClientSide {
 public:
  static constexpr std::size_t kUnreadMax = std::size_t{1} << 20;

  // ---- Input and output
  void received(std::size_t size, std::uint64_t now_ms) {
    if (output_.size() < kKeepsUpMax) input_since_read_ = 0;
    input_since_read_ += size;
    input_ms_ = now_ms;
    unanswered_ += size;
  }
  // Records that the oldest request, of `size` bytes, has its reply.
  void answered(std::size_t size, bool may_have_blocked) {
    unanswered_ -= std::min(unanswered_, size);
    if (!sample_ || sample_->is_answered) return;
    sample_->is_answered = size > sample_->bytes_before;
    sample_->bytes_before -= std::min(sample_->bytes_before, size);
    if (may_have_blocked) sample_.reset();
  }
  [[nodiscard]] std::uint64_t input_ms() const { return input_ms_; }
  [[nodiscard]] std::string& output() { return output_; }
  [[nodiscard]] const std::string& output() const { return output_; }
  // Returns true if the client is not reading its replies, so that reading from the leaders has to pause. Unread
  // replies are tolerated up to the size of the requests, since libraries write a whole pipeline before they read.
  [[nodiscard]] bool unread(std::size_t tolerated_bytes = 0) const {
    return output_.size() > std::max<std::uint64_t>({kUnreadMax, tolerated_bytes, input_since_read_});
  }

  // ---- Latency, which is measured for one request at a time. Blocking commands and those behind them do not count.
  [[nodiscard]] bool is_timing() const { return sample_.has_value(); }
  // Starts timing the request that the next input belongs to.
  void start_timing(std::uint64_t now_us) { sample_ = Sample{.began_us = now_us, .bytes_before = unanswered_}; }
  // Returns when that request began, once it is answered.
  [[nodiscard]] std::optional<std::uint64_t> finish_timing() {
    if (!sample_ || !sample_->is_answered) return std::nullopt;
    return std::exchange(sample_, std::nullopt)->began_us;
  }

  // ---- The end of the connection
  // Records that the client has half-closed its connection.
  void hang_up(std::uint64_t now_ms) {
    half_closed_ = true;
    gave_up_ = gave_up_ || now_ms > input_ms_ + protocol::kImmediateClose_ms;
  }
  [[nodiscard]] bool half_closed() const { return half_closed_; }
  // For a close that is known before the end of the input, and for the router, which keeps its connections open.
  void note_gave_up() { gave_up_ = true; }
  // Returns true if the client has closed after waiting for a reply. It may have made a newer write elsewhere since.
  [[nodiscard]] bool gave_up() const { return gave_up_; }
  // Records that the proxy is dismissing the client, so that no further request of it is sent.
  void stop() { stopped_ = true; }
  [[nodiscard]] bool stopped() const { return stopped_; }
  // Has the connection closed once the output is written. The first reason counts.
  void close(CloseReason reason) { close_reason_ = close_reason_.value_or(reason); }
  [[nodiscard]] bool closing() const { return close_reason_.has_value(); }
  [[nodiscard]] std::optional<CloseReason> close_reason() const { return close_reason_; }

 private:
  static constexpr std::size_t kKeepsUpMax = std::size_t{64} << 10;  // with less output, the client counts as reading

  struct Sample {
    std::uint64_t began_us = 0;
    std::size_t bytes_before = 0;  // of earlier requests that are unanswered
    bool is_answered = false;
  };

  std::string output_;
  std::size_t unanswered_ = 0;
  std::optional<Sample> sample_;
  std::uint64_t input_ms_ = 0;
  std::uint64_t input_since_read_ = 0;
  bool half_closed_ = false;
  bool gave_up_ = false;
  bool stopped_ = false;
  std::optional<CloseReason> close_reason_;
};

}  // namespace redraft::proxy
