#include "server/replica/group/pieces.h"

#include <algorithm>

#include "base/grow_buffer.h"

namespace redraft::replica {

void grow_in_pieces(Host& host, std::string& bytes, std::size_t size) {
  if (size > kPayloadMax) grow_buffer(bytes, size, [&host] { host.pump(); });
}

void append_in_pieces(Host& host, std::string& to, std::string_view bytes) {
  for (; bytes.size() > kPayloadMax; bytes.remove_prefix(kPayloadMax)) {
    to += bytes.substr(0, kPayloadMax);
    host.pump();
  }
  to += bytes;
}

void append_in_pieces(Host& host, std::string& to, const CommandHeader& header,
                      std::span<const std::string_view> arguments) {
  const std::size_t size = encoded_size(header, arguments);
  grow_in_pieces(host, to, to.size() + size);
  if (size <= kPayloadMax) return append_command(to, header, arguments);
  append_header(to, header);
  append_size(to, arguments.size());
  for (const std::string_view argument : arguments) {
    append_size(to, argument.size());
    append_in_pieces(host, to, argument);
    if (!argument.empty()) host.pump();
  }
}

Pieces::Pieces(Host& host, std::uint64_t connection, std::uint64_t number, const CommandHeader& header,
               std::span<const std::string_view> arguments)
    : connection_(connection), number_(number) {
  append_in_pieces(host, encoded_, header, arguments);
}

Pieces::Piece Pieces::take() {
  const CommandHeader header{.id = commands::CommandId::kFragment,
                             .connection = connection_,
                             .number = number_,
                             .details = {encoded_.size(), offset_}};
  const std::string_view piece = std::string_view(encoded_).substr(offset_, kSizeMax);
  offset_ += piece.size();
  return {header, {"fragment", empty() ? "1" : "0", piece}};
}

}  // namespace redraft::replica
