#include "server/proxy/link/link_proof.h"

#include <algorithm>
#include <array>

#include "resp/request.h"
#include "server/proxy/link/node_protocol.h"

namespace redraft::proxy {
namespace {

// How the releases with the feature levels 1, 2 and 3 answer the request for a challenge.
constexpr std::array<std::string_view, 3> kOldChallengeReplies{"-ERR unknown ", "-ERR wrong number of arguments",
                                                               "-ERR value is not an integer"};
constexpr std::string_view kBelowLevel = "is below feature level 5, which a standalone proxy needs";

}  // namespace

// Older releases recognize a proxy by the first three words.
std::string LinkProof::challenge_request(bool local) {
  return resp::encode_request({"CLIENT", "PROXIED", local ? "LOCAL" : "REMOTE", "CHALLENGE"});
}

LinkProof::Verdict LinkProof::on_challenge_reply(std::string_view reply) {
  awaits_challenge_ = false;
  std::string_view words = reply;
  if (take_word(words) == "+CHALLENGE") challenge_ = take_word(words);
  offers_link_ = !challenge_.empty() && take_word(words) == "LINK";
  const auto begins_reply = [reply](std::string_view start) { return reply.starts_with(start); };
  if (is_standalone_ && !offers_link_) {
    const bool is_old = !challenge_.empty() || std::ranges::any_of(kOldChallengeReplies, begins_reply);
    return judge_unproven(is_old ? "-WRONGNODE level" : reply);
  }
  if (!challenge_.empty()) return Verdict::kPassed;
  for (std::size_t level = std::max<std::size_t>(level_, 1); level <= kOldChallengeReplies.size(); ++level) {
    if (begins_reply(kOldChallengeReplies[level - 1])) return Verdict::kPassed;
  }
  return judge_unproven(reply);
}

std::string LinkProof::handshake(std::vector<std::string_view> words) const {
  if (challenge_.empty()) return resp::encode_request(words);
  const std::string signature = signature_of("proxy");
  words.insert(words.end(), {"PROOF", claim_, signature});
  return resp::encode_request(words);
}

LinkProof::Verdict LinkProof::on_handshake_reply(std::string_view reply) {
  if (challenge_.empty()) return Verdict::kPassed;
  const bool is_signed = reply.starts_with('+') && reply.ends_with(' ' + signature_of("node") + "\r\n");
  return is_signed ? Verdict::kPassed : judge_unproven(reply);
}

std::string LinkProof::signature_of(std::string_view signer) const {
  return (*sign_)(std::string(signer) + ' ' + challenge_ + ' ' + claim_);
}

LinkProof::Verdict LinkProof::judge_unproven(std::string_view reply) {
  constexpr std::array<std::string_view, 5> kRefusals{"-LOADING ", "-BUSY ", "-DENIED ", "-ERR max number of clients",
                                                      "-ERR The client id "};
  const auto begins_reply = [reply](std::string_view start) { return reply.starts_with(start); };
  if (is_redirect(reply) || std::ranges::any_of(kRefusals, begins_reply)) return Verdict::kRefused;
  mismatch_ = "does not prove that it belongs to this cluster";
  if (begins_reply("-WRONGNODE group")) mismatch_ = "belongs to another cluster or shard";
  if (begins_reply("-WRONGNODE level")) mismatch_ = kBelowLevel;
  if (begins_reply("-WRONGNODE secret")) {
    mismatch_ = is_standalone_ ? "needs the same proxy-secret as this proxy" : "has a different cluster-secret";
  }
  return Verdict::kMismatch;
}

std::string_view Credentials::group_in(std::string_view identities) {
  const std::string_view first = take_word(identities);
  return first.substr(first.rfind(':') + 1);
}

std::vector<store::ShardId> Credentials::update(std::string_view text) {
  std::vector<store::ShardId> replaced;
  identities_.clear();
  while (!text.empty()) {
    const std::string_view identity = take_word(text);
    // An identity begins with the shard's number. The first one is that of this node's shard.
    const std::uint64_t shard = resp::parse_uint64(identity.substr(0, identity.find(':'))).value_or(0);
    const auto key = static_cast<store::ShardId>(identities_.empty() ? 0 : shard);
    identities_[key] = {std::string(identity), take_number(text)};
    const std::string previous = std::exchange(groups_[key], group_in(identity));
    if (!previous.empty() && previous != groups_[key]) replaced.push_back(key);
  }
  return replaced;
}

std::string Credentials::own_identity() const {
  return is_standalone_ ? std::string(LinkProof::kNoIdentity) : identities_.at(0).text;
}

LinkProof Credentials::proof_for_any_node() {
  return {sign_, next_nonce(), own_identity(), std::string(LinkProof::kNoIdentity), 0};
}

std::string Credentials::identities_for(store::ShardId shard) const {
  const auto to = identities_.find(shard);
  return to == identities_.end() ? std::string() : own_identity() + ' ' + to->second.text;
}

std::optional<LinkProof> Credentials::proof_for(store::ShardId shard) {
  const auto to = identities_.find(shard);
  if (to == identities_.end()) return std::nullopt;
  return LinkProof(sign_, next_nonce(), own_identity(), to->second.text, to->second.level);
}

}  // namespace redraft::proxy
