#include "server/proxy/link/link_proof.h"

#include "base/check.h"

namespace redraft::proxy {

using protocol::Refusal;

std::string LinkProof::challenge_request() {
  return protocol::encode(protocol::Handshake{.purpose = protocol::AskChallenge{}});
}

LinkProof::Verdict LinkProof::on_challenge_reply(std::string_view reply) {
  const auto challenge = protocol::parse_simple<protocol::Challenge>(reply);
  if (!challenge || challenge->challenge.empty()) {
    const Verdict verdict = judge_unproven(reply);
    if (verdict == Verdict::kMismatch) {
      mismatch_ = "does not prove that it belongs to this cluster, or runs a release before 0.6.0";
    }
    return verdict;
  }
  if (challenge->offer != protocol::Challenge::kLinks || !challenge->has_extended_frames) {
    mismatch_ = "runs a release before 0.6.0, which this proxy cannot use";
    return Verdict::kMismatch;
  }
  challenge_ = challenge->challenge;
  return Verdict::kPassed;
}

std::string LinkProof::encode(protocol::Handshake handshake) const {
  ensure(!awaits_challenge(), "a proof signs the node's challenge");
  const std::string signature = signature_of("proxy");
  handshake.proof = {claim_, signature};
  return protocol::encode(handshake);
}

LinkProof::Verdict LinkProof::on_handshake_reply(std::string_view reply) {
  handshake_reply_ = reply;
  return is_still_signed() ? Verdict::kPassed : judge_unproven(reply);
}

bool LinkProof::is_still_signed() const {
  const std::string both = signature_of("node");
  const auto ends_with = [this](const std::string& signature) {
    return handshake_reply_.ends_with(' ' + signature + "\r\n");
  };
  return handshake_reply_.starts_with('+') &&
         (ends_with(both.substr(0, both.find(','))) || ends_with(both.substr(both.find(',') + 1)));
}

std::string LinkProof::signature_of(std::string_view signer) const {
  return (*sign_)(protocol::text_to_sign(signer, challenge_, claim_));
}

LinkProof::Verdict LinkProof::judge_unproven(std::string_view reply) {
  switch (const Refusal refusal = protocol::refusal_in(reply)) {
    case Refusal::kMoved:
    case Refusal::kClusterDown:
    case Refusal::kLoading:
    case Refusal::kBusy:
    case Refusal::kDenied:
    case Refusal::kMaxClients:
    case Refusal::kIdTaken:
      return Verdict::kRefused;
    default:
      return note_mismatch(refusal);
  }
}

LinkProof::Verdict LinkProof::note_mismatch(Refusal refusal) {
  mismatch_ = "does not prove that it belongs to this cluster";
  if (refusal == Refusal::kWrongGroup) mismatch_ = "belongs to another cluster or shard";
  if (refusal == Refusal::kWrongLevel) mismatch_ = "is below feature level 6, which a standalone proxy needs";
  if (refusal == Refusal::kWrongSecret) {
    mismatch_ = is_standalone_ ? "needs the same proxy-secret as this proxy" : "has a different cluster-secret";
  }
  return Verdict::kMismatch;
}

std::vector<store::ShardId> Credentials::update(const std::vector<protocol::Identity>& identities) {
  std::vector<store::ShardId> replaced;
  identities_.clear();
  for (const protocol::Identity& identity : identities) {
    const store::ShardId key = identities_.empty() ? 0 : protocol::Identity::shard_in(identity.text);
    identities_[key] = identity;
    const std::string previous = std::exchange(groups_[key], protocol::Identity::group_in(identity.text));
    if (!previous.empty() && previous != groups_[key]) replaced.push_back(key);
  }
  return replaced;
}

std::string Credentials::own_identity() const {
  return is_standalone_ ? std::string(protocol::kNoIdentity) : identities_.at(0).text;
}

LinkProof Credentials::proof_for_any_node() {
  return {sign_, next_nonce(), own_identity(), std::string(protocol::kNoIdentity)};
}

std::string Credentials::identities_for(store::ShardId shard) const {
  const auto to = identities_.find(shard);
  return to == identities_.end() ? std::string() : own_identity() + ' ' + to->second.text;
}

std::optional<LinkProof> Credentials::proof_for(store::ShardId shard) {
  const auto to = identities_.find(shard);
  if (to == identities_.end()) return std::nullopt;
  return LinkProof(sign_, next_nonce(), own_identity(), to->second.text);
}

}  // namespace redraft::proxy
