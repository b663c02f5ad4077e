#include "server/replica/shards/services/scan_messages.h"

#include "server/store/codec.h"

namespace redraft::replica {

std::string ScanRequest::encode() const {
  store::Encoder to;
  to.number(static_cast<std::uint64_t>(kind)).bytes(search).number(scan).flag(pauses_moves);
  to.number(offset).number(term).number(serial).number(definition).number(arguments.size());
  for (const std::string& argument : arguments) to.bytes(argument);
  return to.take();
}

std::optional<ScanRequest> ScanRequest::decode(std::string_view bytes) {
  store::Decoder from(bytes);
  ScanRequest request{.kind = from.enumerator(Kind::kEnd),
                      .search = std::string(from.bytes()),
                      .scan = from.number(),
                      .pauses_moves = from.flag(),
                      .offset = from.number(),
                      .term = from.number(),
                      .serial = from.number(),
                      .definition = from.number()};
  for (std::size_t left = from.count(); left > 0; --left) request.arguments.emplace_back(from.bytes());
  if (!from.done()) return std::nullopt;
  return request;
}

std::string ScanResponse::encode() const {
  store::Encoder to;
  slots.encode(to.number(static_cast<std::uint64_t>(kind)).number(term).number(serial).number(size));
  return to.bytes(data).take();
}

std::optional<ScanResponse> ScanResponse::decode(std::string_view bytes) {
  store::Decoder from(bytes);
  ScanResponse response{.kind = from.enumerator(Kind::kFailed),
                        .term = from.number(),
                        .serial = from.number(),
                        .size = from.number(),
                        .slots = store::SlotSet::decode(from),
                        .data = from.bytes()};
  if (!from.done()) return std::nullopt;
  return response;
}

}  // namespace redraft::replica
