#include "server/proxy/stream.h"

#include <algorithm>
#include <array>
#include <utility>

namespace redraft::proxy {

// A write request. It is freed in its callback, which may run after the stream was destroyed.
struct Stream::Write {
  uv_write_t request{};
  std::string bytes;
};

Stream::Stream(net::UniqueStream socket, Owner& owner, std::span<char> scratch, std::unique_ptr<net::tls::Codec> codec)
    : socket_(std::move(socket)), owner_(owner), scratch_(scratch), codec_(std::move(codec)) {
  socket_->handle.data = this;
  // The connecting side starts the handshake. Its first message is sent with the next write.
  if (codec_ != nullptr) codec_->handshake();
}

// Send close_notify, because TLS clients treat an unannounced close as a truncation attack.
Stream::~Stream() {
  if (codec_ == nullptr || writing_) return;
  codec_->end();
  const std::string& last = codec_->unsent();
  const uv_buf_t buffer = uv_buf_init(const_cast<char*>(last.data()), static_cast<unsigned>(last.size()));
  if (!last.empty()) static_cast<void>(uv_try_write(&socket_->stream, &buffer, 1));
}

void Stream::read(bool wanted) {
  if (wanted == reading_) return;
  reading_ = wanted;
  if (wanted) {
    if (uv_read_start(&socket_->stream, &Stream::allocate, &Stream::read) != 0) owner_.failed(*this);
  } else {
    uv_read_stop(&socket_->stream);
  }
}

void Stream::allocate(uv_handle_t* handle, std::size_t, uv_buf_t* buffer) {
  auto* self = static_cast<Stream*>(handle->data);
  *buffer = self == nullptr ? uv_buf_init(nullptr, 0)
                            : uv_buf_init(self->scratch_.data(), static_cast<unsigned>(self->scratch_.size()));
}

void Stream::read(uv_stream_t* stream, ssize_t size, const uv_buf_t* buffer) {
  auto* self = static_cast<Stream*>(stream->data);
  if (self == nullptr || size == 0) return;
  const std::string_view bytes(buffer->base, size > 0 ? static_cast<std::size_t>(size) : 0);
  if (size > 0) return self->codec_ != nullptr ? self->decrypt(bytes) : self->owner_.on_data(*self, bytes);
  self->read(false);
  size == UV_EOF ? self->owner_.ended(*self) : self->owner_.failed(*self);
}

void Stream::decrypt(std::string_view bytes) {
  std::array<char, 16384> plain{};
  const bool was_in_handshake = in_handshake();
  codec_->feed(bytes);
  codec_->handshake();
  while (codec_->has_input()) {
    const std::size_t size = codec_->read(plain);
    if (size == 0) break;
    owner_.on_data(*this, {plain.data(), size});
  }
  codec_->keep_input();
  if (!writing_) send(codec_->unsent());
  if (codec_->state() == net::tls::Codec::State::kFailed) {
    read(false);
    owner_.failed(*this);
  } else if (codec_->state() == net::tls::Codec::State::kEnded) {
    read(false);
    owner_.ended(*this);
  } else if (was_in_handshake && codec_->open()) {
    owner_.written(*this);  // writes that waited for the handshake may proceed
  }
}

void Stream::write(std::string& bytes) {
  if (writing_) return;
  if (codec_ == nullptr) return send(bytes);
  if (codec_->open() && !bytes.empty()) {
    if (!codec_->write(bytes)) return owner_.failed(*this);
    bytes.clear();
  }
  send(codec_->unsent());
}

void Stream::send(std::string& bytes) {
  if (bytes.empty()) return;
  const uv_buf_t buffer =
      uv_buf_init(bytes.data(), static_cast<unsigned>(std::min<std::size_t>(bytes.size(), 1 << 30)));
  const int sent = uv_try_write(&socket_->stream, &buffer, 1);
  if (sent < 0 && sent != UV_EAGAIN) return owner_.failed(*this);
  if (sent == static_cast<int>(bytes.size())) return bytes.clear();
  auto rest = std::make_unique<Write>();
  rest->bytes = std::exchange(bytes, {});
  const std::size_t done = sent > 0 ? static_cast<std::size_t>(sent) : 0;
  const uv_buf_t left = uv_buf_init(rest->bytes.data() + done, static_cast<unsigned>(rest->bytes.size() - done));
  rest->request.data = rest.get();
  if (uv_write(&rest->request, &socket_->stream, &left, 1, &Stream::written) != 0) return owner_.failed(*this);
  writing_ = true;
  static_cast<void>(rest.release());
}

void Stream::finish() {
  if (std::exchange(finished_, true)) return;
  if (codec_ != nullptr) {
    codec_->end();
    if (!writing_) send(codec_->unsent());
  }
  auto request = std::make_unique<uv_shutdown_t>();
  const auto done = [](uv_shutdown_t* ended, int) { delete ended; };
  if (uv_shutdown(request.get(), &socket_->stream, done) == 0) static_cast<void>(request.release());
}

void Stream::written(uv_write_t* request, int status) {
  const std::unique_ptr<Write> done(static_cast<Write*>(request->data));
  auto* self = static_cast<Stream*>(request->handle->data);
  if (self == nullptr) return;
  self->writing_ = false;
  if (status == 0 && self->codec_ != nullptr) self->send(self->codec_->unsent());
  status == 0 ? self->owner_.written(*self) : self->owner_.failed(*self);
}

}  // namespace redraft::proxy
