#include "server/proxy_protocol/refusals.h"

#include <algorithm>
#include <array>

#include "server/proxy_protocol/fields.h"

namespace redraft::protocol {
namespace {

struct RefusalText {
  Refusal refusal;
  std::string_view text;
};

constexpr auto kRefusalTexts = std::to_array<RefusalText>({
    {Refusal::kMoved, "MOVED "},
    {Refusal::kClusterDown, "CLUSTERDOWN "},
    {Refusal::kInDoubt, "INDOUBT "},
    {Refusal::kDeferred, "DEFERRED"},
    {Refusal::kMisrouted, "MISROUTED"},
    {Refusal::kClosed, "CLOSED by the server"},
    {Refusal::kWrongGroup, "WRONGNODE group"},
    {Refusal::kWrongSecret, "WRONGNODE secret"},
    {Refusal::kWrongLevel, "WRONGNODE level"},
    {Refusal::kIdTaken, "ERR The client id is not available"},
    {Refusal::kLoading, "LOADING "},
    {Refusal::kBusy, "BUSY "},
    {Refusal::kDenied, "DENIED "},
    {Refusal::kMaxClients, "ERR max number of clients reached"},
});

}  // namespace

std::string_view text_of(Refusal refusal) {
  const auto found = std::ranges::find(kRefusalTexts, refusal, &RefusalText::refusal);
  return found == kRefusalTexts.end() ? std::string_view() : found->text;
}

Refusal refusal_named(std::string_view error) {
  const auto found = std::ranges::find_if(kRefusalTexts, [error](auto known) { return error.starts_with(known.text); });
  return found == kRefusalTexts.end() ? Refusal::kNone : found->refusal;
}

bool needs_mark(std::string_view error) {
  const Refusal refusal = refusal_named(error);
  return refusal == Refusal::kMoved || refusal == Refusal::kInDoubt || refusal == Refusal::kClosed;
}

std::string_view explanation_in(std::string_view reply) {
  reply = without_mark(reply);
  take_word(reply);
  return reply.substr(0, reply.find('\r'));
}

std::string Moved::error() const {
  return std::string(text_of(Refusal::kMoved)) + std::to_string(slot) + ' ' + address;
}

std::optional<Moved> Moved::parse(std::string_view reply) {
  if (refusal_in(reply) != Refusal::kMoved) return std::nullopt;
  std::string_view words = explanation_in(reply);
  return Moved{static_cast<std::uint32_t>(take_number(words)), std::string(words)};
}

std::string Misrouted::error() const {
  return std::string(text_of(Refusal::kMisrouted)) + ' ' + std::to_string(slot) + ' ' + std::to_string(shard);
}

std::optional<Misrouted> Misrouted::parse(std::string_view reply) {
  const std::vector<std::string_view> words = split_words(without_mark(reply));
  if (!is_misrouted(reply) || words.size() < 3) return std::nullopt;
  WordReader reader(Words(words).subspan(1));
  return Misrouted{reader.next<std::uint32_t>(), reader.next<std::uint32_t>()};
}

}  // namespace redraft::protocol
