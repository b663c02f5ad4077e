#include <cstring>
#include <utility>

#include "server/net/client.h"
#include "server/net/clients.h"

// A client whose socket is on an I/O thread. All policy stays on the main loop: flow control and its time limits are
// decided as for other clients, based on the events from the I/O thread.

namespace redraft::net {
namespace {

// Up to this many reply bytes may be in flight to the I/O thread. Further replies wait in the session, where the output
// limits count them.
constexpr std::size_t kOnTheWay = std::size_t{64} << 10;

}  // namespace

void Client::move() {
  if (away()) return clients_.threads().order(*away_, io::Order::Kind::kGiveBack);
  const bool speaks_tls = tls_ != nullptr && (tls_->has_input() || !tls_->unsent().empty());
  if (closed() || closing_ || session_.hung_up || session_.deaf || !all_written() || speaks_tls) return;
  if (session_.address().own_process || session_.may_pass) return;
  if (reading_) uv_read_stop(&socket_->stream);
  reading_ = false;
  away_ = clients_.threads().adopt(*this, descriptor(), std::move(tls_));
  read_or_stop();
}

void Client::come_home() {
  tls_ = away_->take_tls();
  clients_.threads().returned(*std::exchange(away_, nullptr));
  reading_ = false;
  read_or_stop();
  clients_.output_ready(*this);
}

void Client::flush_away() {
  if (session_.deaf) return empty_output();
  if (unsent_in_session() > 0 && !away_->asked_back && session_.output_at_host <= kOnTheWay) {
    session_.output_at_host += unsent_in_session();
    clients_.threads().write(*away_, session_.output());
    empty_output();
  }
  if (closing_ || session_.hung_up) hurry();
}

void Client::hurry() {
  if (away() && session_.output_at_host > 0) clients_.threads().order(*away_, io::Order::Kind::kTell);
}

void Client::take_news(const io::News& news, std::string_view bytes) {
  if (news.written > 0) take_written(news.written);
  switch (news.kind) {
    case io::News::Kind::kInput:
      return take_input(bytes);
    case io::News::Kind::kMore:
      reading_ = false;
      return read_or_stop();
    case io::News::Kind::kEnd:
      return hang_up();
    case io::News::Kind::kDeaf:
      session_.output_at_host = 0;
      return lose_reader();
    case io::News::Kind::kGivenBack:
      return come_home();
    case io::News::Kind::kStays:
      away_->asked_back = false;
      reading_ = !wants_input();  // the I/O thread missed any change meanwhile, so force read_or_stop to tell it
      read_or_stop();
      return clients_.output_ready(*this);
    case io::News::Kind::kWritten:
    case io::News::Kind::kClosed:
      return;
  }
}

// Accepts all of the bytes, even if the session's buffer has filled up meanwhile, because they exist nowhere else.
void Client::take_input(std::string_view bytes) {
  if (closing_) return;
  replica::Input& input = session_.input;
  static_cast<void>(clients_.sink().input_space(session_, bytes.size()));  // grows the buffer as the request requires
  input.reserve(bytes.size());
  std::memcpy(input.space().data(), bytes.data(), bytes.size());
  clients_.sink().client_input(session_, bytes.size());
  clients_.check_input(*this);
}

void Client::take_written(std::size_t size) {
  session_.output_at_host -= size;
  wrote(size);
  if (unsent_in_session() > 0 || closing_ || session_.hung_up || session_.held() || paused(Pause::kFull) ||
      counted_unsent > kOnTheWay) {
    clients_.output_ready(*this);
  } else {
    clients_.count_unsent(*this);
  }
}

}  // namespace redraft::net
