#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/proxy_protocol/ids.h"
#include "server/proxy_protocol/refusals.h"
#include "server/proxy_protocol/replies.h"
#include "server/proxy_protocol/requests.h"
#include "server/store/slot_table.h"

namespace redraft::proxy {

// Returns the signature of a text with the cluster-secret, or in a standalone proxy with the proxy-secret. If a second
// secret is accepted, a comma and its signature follow.
using Sign = std::function<std::string(std::string_view text)>;

// The proxy's side of the exchange in which it and another node prove their cluster and shard to each other, on one
// connection (docs/internals/proxy-protocol.md#opening-a-link). Send `challenge_request`, and pass the reply to
// `on_challenge_reply`. Then send the handshake from `encode`, and pass that reply to `on_handshake_reply`.
class LinkProof {
 public:
  enum class Verdict : std::uint8_t {
    kPassed,
    kRefused,   // the reply is a redirect or an error that says nothing about who the node is
    kMismatch,  // the node is not the expected one
  };

  // `from` and `to` are identities. `sign` must outlive this object.
  LinkProof(const Sign& sign, const std::string& nonce, const std::string& from, const std::string& to)
      : sign_(&sign), claim_(nonce + ' ' + from + ' ' + to), to_(to), is_standalone_(from == protocol::kNoIdentity) {}

  [[nodiscard]] static std::string challenge_request();
  [[nodiscard]] bool awaits_challenge() const { return challenge_.empty(); }
  [[nodiscard]] Verdict on_challenge_reply(std::string_view reply);
  // Returns the handshake with the proof. Requires that the challenge has passed.
  [[nodiscard]] std::string encode(protocol::Handshake handshake) const;
  [[nodiscard]] Verdict on_handshake_reply(std::string_view reply);
  // Returns false if the node has signed that reply with a secret that this process has since removed.
  [[nodiscard]] bool is_still_signed() const;

  [[nodiscard]] const std::string& expected() const { return to_; }
  // Returns the reason for kMismatch, as a phrase whose subject is the node. It is empty if there was none.
  [[nodiscard]] std::string_view mismatch() const { return mismatch_; }

 private:
  [[nodiscard]] std::string signature_of(std::string_view signer) const;
  [[nodiscard]] Verdict judge_unproven(std::string_view reply);
  [[nodiscard]] Verdict note_mismatch(protocol::Refusal refusal);

  const Sign* sign_;
  std::string claim_;
  std::string to_;
  bool is_standalone_;
  std::string challenge_;
  std::string handshake_reply_;
  std::string_view mismatch_;
};

// Holds the signing function and the shards' identities, from which a proxy makes a proof for each connection.
class Credentials {
 public:
  // `unique` must be a random word, from which the nonces are made.
  Credentials(Sign sign, std::string unique, bool is_standalone = false)
      : sign_(std::move(sign)), unique_(std::move(unique)), is_standalone_(is_standalone) {}

  // Replaces the identities by those of a node's view. Returns the shards for which another group
  // has taken the place of the last known one.
  std::vector<store::ShardId> update(const std::vector<protocol::Identity>& identities);
  [[nodiscard]] bool is_standalone() const { return is_standalone_; }
  // Returns the proof with which a standalone proxy asks any node for its view.
  [[nodiscard]] LinkProof proof_for_any_node();
  // Returns the proof for a new connection to a node of this shard, where 0 is the proxy's own. Returns nothing if the
  // shard's identity is not known yet.
  [[nodiscard]] std::optional<LinkProof> proof_for(store::ShardId shard);
  // Returns the two identities that such a proof would name, or an empty string.
  [[nodiscard]] std::string identities_for(store::ShardId shard) const;
  [[nodiscard]] const std::string& unique() const { return unique_; }

  // The expected identity, the address and the reason of a mismatch.
  using Mismatch = std::array<std::string, 3>;
  void note_mismatch(const LinkProof& proof, const std::string& address) {
    if (!is_standalone_) mismatches_.insert({proof.expected(), address, std::string(proof.mismatch())});
  }
  // Returns those that this process's node has yet to be told of.
  [[nodiscard]] std::set<Mismatch> take_mismatches() { return std::exchange(mismatches_, {}); }

 private:
  [[nodiscard]] std::string own_identity() const;
  [[nodiscard]] std::string next_nonce() { return unique_ + '-' + std::to_string(++nonces_); }

  Sign sign_;
  std::string unique_;
  bool is_standalone_;
  std::uint64_t nonces_ = 0;
  std::map<store::ShardId, protocol::Identity> identities_;
  std::map<store::ShardId, std::string> groups_;  // also of the shards that the last list lacks
  std::set<Mismatch> mismatches_;
};

}  // namespace redraft::proxy
