#include "server/replica/group/pieces.h"

#include <algorithm>

namespace redraft::replica {
namespace {

void grow_in_pieces(Host& host, std::string& bytes, std::size_t size) {
  if (size <= bytes.capacity()) return;
  std::string larger;
  larger.reserve(std::max(size, 2 * bytes.size()));
  for (std::size_t at = 0; at < bytes.size(); at += kPayloadMax) {
    larger.append(bytes, at, kPayloadMax);
    host.pump();
  }
  bytes.swap(larger);
}

}  // namespace

void append_in_pieces(Host& host, std::string& to, const CommandHeader& header,
                      std::span<const std::string_view> arguments) {
  const std::size_t size = to.size() + encoded_size(header, arguments);
  if (size > kPayloadMax) grow_in_pieces(host, to, size);
  append_header(to, header);
  append_in_pieces(host, to, arguments);
}

void append_in_pieces(Host& host, std::string& to, std::span<const std::string_view> arguments) {
  std::size_t size = 1;  // a lower bound
  for (const std::string_view argument : arguments) size += 1 + argument.size();
  if (to.size() + size > kPayloadMax) grow_in_pieces(host, to, to.size() + encoded_size({}, arguments));
  if (size <= kPayloadMax) return append_arguments(to, arguments);
  append_size(to, arguments.size());
  for (const std::string_view argument : arguments) {
    append_size(to, argument.size());
    for (std::size_t at = 0; at < argument.size(); at += kPayloadMax) {
      to += argument.substr(at, kPayloadMax);
      host.pump();
    }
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
