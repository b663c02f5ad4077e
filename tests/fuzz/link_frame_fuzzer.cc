// The first byte of each input says how the rest is cut. However it is cut, the node's end of a link delivers the same
// bytes and ends to the same streams, and ends the link or keeps it alike.

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <utility>

#include "base/check.h"
#include "server/multiplex/multiplexer.h"
#include "tests/multiplex/memory_socket.h"

namespace {

using namespace redraft::multiplex;

// Sends its input back, and closes its stream at the end of the input.
struct Echo final : ByteStream::Owner {
  void on_data(std::string_view bytes) override {
    events += bytes;
    output += bytes;
    stream->write(output);
  }
  void on_end(End end) override {
    events += "<end " + std::to_string(static_cast<int>(end)) + '>';
    stream.reset();
  }
  void on_written() override {}
  void on_mark(std::uint64_t mark) override { events += "<mark " + std::to_string(mark) + '>'; }

  std::unique_ptr<ByteStream> stream;
  std::string events;
  std::string output;
};

std::string serve(std::string_view input, std::size_t cut) {
  std::deque<Echo> echoes;
  auto owned = std::make_unique<MemorySocket>();
  MemorySocket& socket = *owned;
  Multiplexer link(std::move(owned), "", [&echoes](std::unique_ptr<ByteStream> stream) {
    Echo& echo = echoes.emplace_back();
    echo.stream = std::move(stream);
    echo.stream->set_owner(echo);
    echo.stream->read(true);
  });
  for (std::size_t at = 0; at < input.size() && !link.ended(); at += cut) socket.receive(input.substr(at, cut));
  std::string events = link.ended() ? "ended" : "open";
  link.flush();
  const std::string output = socket.take();
  FrameDecoder decoder;
  Frame frame;
  for (std::string_view rest = output; !rest.empty();) {
    redraft::ensure(decoder.next(rest, frame) == FrameDecoder::Outcome::kFrame, "a link writes only whole frames");
  }
  for (const Echo& echo : echoes) events += '|' + echo.events;
  return events;
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  // Credit is returned by the piece, so for longer inputs the cut decides whether a sender has exceeded it.
  if (size == 0 || size > Multiplexer::kFirstCredit / 4) return 0;
  const std::string_view input(reinterpret_cast<const char*>(data) + 1, size - 1);
  redraft::ensure(serve(input, 1 + data[0]) == serve(input, size), "the streams do not depend on the cut");
  return 0;
}
