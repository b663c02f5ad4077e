// Fuzzes the proxy's reply scanner. It must find the same reply boundaries however the stream is split into pieces. For
// well-formed replies it must also agree with the reply reader, which builds a tree and shares no code with the
// scanner.

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <vector>

#include "base/check.h"
#include "resp/reply_reader.h"
#include "resp/reply_scanner.h"

namespace redraft {
namespace {

// The offsets at which replies end when `stream` arrives in pieces of `piece_size` bytes.
std::vector<std::size_t> scan_ends(std::string_view stream, std::size_t piece_size) {
  resp::ReplyScanner scanner;
  std::vector<std::size_t> ends;
  std::size_t offset = 0;
  while (offset < stream.size()) {
    std::string_view piece = stream.substr(offset, piece_size);
    while (!piece.empty()) {
      const std::size_t scanned = scanner.scan(piece);
      ensure(scanned > 0 && scanned <= piece.size(), "the scanner advances and stays within its input");
      ensure(scanner.ended() || scanned == piece.size(), "the scanner stops early only at the end of a reply");
      piece.remove_prefix(scanned);
      offset += scanned;
      if (scanner.ended()) ends.push_back(offset);
    }
  }
  return ends;
}

void check_stream(std::string_view stream) {
  const std::vector<std::size_t> ends = scan_ends(stream, stream.size());
  for (const std::size_t piece_size : {std::size_t{1}, 2 + stream.size() % 13}) {
    ensure(scan_ends(stream, piece_size) == ends, "the ends of replies do not depend on how the stream is cut");
  }
  std::size_t offset = 0;
  for (std::size_t i = 0;; ++i) {
    const resp::ReplyRead read = resp::read_reply(stream.substr(offset));
    if (read.outcome != resp::ReplyRead::Outcome::kReply) return;
    offset += read.consumed;
    ensure(i < ends.size() && ends[i] == offset, "the scanner ends a well-formed reply where the reader does");
  }
}

}  // namespace
}  // namespace redraft

extern "C" int LLVMFuzzerTestOneInput(const std::uint8_t* data, std::size_t size) {
  redraft::check_stream({reinterpret_cast<const char*>(data), size});
  return 0;
}
