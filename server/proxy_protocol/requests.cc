#include "server/proxy_protocol/requests.h"

#include "server/commands/letter_case.h"

namespace redraft::protocol {
namespace {

// A request before AUTH may have only ten words, so the claim of a proof is one.
constexpr std::size_t kProofWords = 3;

template <class Purpose>
bool read_purpose(Words words, Handshake& handshake) {
  WordReader reader(words);
  if constexpr (requires { Purpose::kName; }) {
    if (reader.next<std::string_view>() != Purpose::kName) return false;
  }
  const auto purpose = reader.next<Purpose>();
  if (reader.exact()) handshake.purpose = purpose;
  return reader.exact();
}

}  // namespace

std::string encode(const Handshake& handshake) {
  const auto encode_purpose = [&handshake](const auto& purpose) {
    return to_aggregate('*', "CLIENT", "PROXIED", handshake.local ? "LOCAL" : "REMOTE", purpose, handshake.proof);
  };
  return std::visit(encode_purpose, handshake.purpose);
}

std::optional<Handshake> Handshake::parse(Words request) {
  if (request.size() < 3) return std::nullopt;
  Handshake handshake{.local = commands::equals_ignoring_case(request[2], "local"), .purpose = {}};
  if (!handshake.local && !commands::equals_ignoring_case(request[2], "remote")) return std::nullopt;
  Words words = request.subspan(3);
  if (words.size() >= kProofWords && words.last(kProofWords).front() == Proof::kName) {
    handshake.proof = WordReader(words.last(kProofWords - 1)).next<Proof>();
    words = words.first(words.size() - kProofWords);
  }
  static_cast<void>(read_purpose<AttachClient>(words, handshake) || read_purpose<AskChallenge>(words, handshake) ||
                    read_purpose<OpenLink>(words, handshake) || read_purpose<WatchCluster>(words, handshake) ||
                    read_purpose<OpenRelay>(words, handshake) || read_purpose<Relayed>(words, handshake));
  return handshake;
}

}  // namespace redraft::protocol
