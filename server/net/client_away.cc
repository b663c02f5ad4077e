#include <cstring>
#include <utility>

#include "server/net/client.h"
#include "server/net/clients.h"

// A client whose socket another thread reads and writes. All rules stay here: what is held back, and for how long, is
// decided as for the others, by what its thread has told.

namespace redraft::net {
namespace {

// So much may be on its way to its thread before the next reply waits in the session, where its limits count it.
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
      reading_ = !wants_input();  // it was not told of a change meanwhile
      read_or_stop();
      return clients_.output_ready(*this);
    case io::News::Kind::kWritten:
    case io::News::Kind::kClosed:
      return;
  }
}

// All of it, also when the session has become full meanwhile: nobody else has these bytes.
void Client::take_input(std::string_view bytes) {
  if (closing_) return;
  replica::Input& input = session_.input;
  static_cast<void>(clients_.sink().input_space(session_, bytes.size()));  // grows as its request needs it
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
