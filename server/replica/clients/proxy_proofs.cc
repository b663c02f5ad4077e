#include "server/replica/clients/proxy_proofs.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <memory>
#include <utility>

#include "base/hex.h"
#include "base/planted.h"
#include "resp/number.h"
#include "server/commands/feature_level.h"
#include "server/commands/letter_case.h"
#include "server/replica/state/password_hash.h"

namespace redraft::replica {
namespace {

// A proxy tries again after -CLUSTERDOWN, and reports a mismatch after -WRONGNODE.
constexpr std::string_view kNotAProxyError =
    "CLUSTERDOWN Only the proxy port of a node of this cluster may open a proxied connection";
constexpr std::string_view kWrongGroupError = "WRONGNODE group";
constexpr std::string_view kWrongSecretError = "WRONGNODE secret";

// The proof is PROOF, "nonce from to" and the signature. A request before AUTH may have only ten words.
constexpr std::size_t kProofWords = 3;

std::string_view identities_in(ProxyProofs::Arguments proof) {
  return proof[1].substr(proof[1].find(' ') + 1);
}

// An identity is written "shard:cluster:group".
ShardId shard_in_identity(std::string_view identity) {
  return static_cast<ShardId>(resp::parse_uint64(identity.substr(0, identity.find(':'))).value_or(0));
}

std::string_view group_in_identity(std::string_view identity) {
  return identity.substr(identity.rfind(':') + 1);
}

}  // namespace

ProxyProofs::ProxyProofs(const ClientServices& services, const ShardNetwork& shard_network)
    : settings_(services.settings),
      host_(services.host),
      group_(services.group),
      peers_(services.peers),
      output_(services.output),
      shard_network_(shard_network) {}

ProxyProofs::Arguments ProxyProofs::without_proof(Arguments arguments) {
  const bool has_proof = arguments.size() >= 3 + kProofWords && arguments.last(kProofWords).front() == "PROOF";
  return arguments.first(arguments.size() - (has_proof ? kProofWords : 0));
}

bool ProxyProofs::screen(Session& session, Arguments arguments) {
  if (arguments.size() < 3 || !(commands::equals_ignoring_case(arguments[2], "local") ||
                                commands::equals_ignoring_case(arguments[2], "remote"))) {
    return false;
  }
  session.may_move_to_proxy = false;
  const Arguments proof = arguments.subspan(without_proof(arguments).size());
  const bool has_proof = !proof.empty();
  if (session.proxy.active) return false;  // the handshake has waited, and is dispatched again
  if (arguments.size() == 4 && arguments[3] == "CHALLENGE") {
    std::array<char, 16> nonce{};
    host_.random_bytes(nonce);
    session.proxy.proof = std::make_unique<std::string>(to_hex(nonce));
    output_.answer(session, [&](resp::Writer& reply) { reply.simple("CHALLENGE " + *session.proxy.proof + " LINK"); });
    return true;
  }
  const bool is_own_proxy = session.address().peer == kProxySocketAddress;
  const bool is_proven = has_proof || is_own_proxy || session.address().on_link;
  const bool asks_for_link = without_proof(arguments).size() == 5 && arguments[3] == "LINK";
  std::string_view error;
  if (asks_for_link && (!is_proven || session.address().on_link || !session.pending.empty())) {
    error = kNotAProxyError;
  } else if (has_proof) {
    error = check_proof(session, proof);
  } else if (!session.address().link_identities.empty()) {
    // Either shard may have left the cluster since the link was proven.
    if (!check_identities(session.address().link_identities).empty()) error = kNotAProxyError;
  } else if (!is_proven && !expects_old_proxies()) {
    error = kNotAProxyError;
  }
  if (!has_proof || !error.empty()) session.proxy.proof.reset();
  if (!error.empty()) {
    output_.answer(session, [error](resp::Writer& reply) { reply.error(error); });
    return true;
  }
  if (asks_for_link) {
    accept_link(session, {std::string(arguments[4]), std::string(has_proof ? identities_in(proof) : "")});
    return true;
  }
  session.proxy.active = true;
  if (is_proven) session.proxy.proven_request = session.command_number;
  return false;
}

// Any node accepts a link. Only the handshakes of its streams need the leader.
void ProxyProofs::accept_link(Session& session, LinkRequest request) {
  const std::string signature = session.proxy.proof != nullptr ? ' ' + *session.proxy.proof : "";
  output_.answer(session, [&](resp::Writer& reply) { reply.simple("LINK" + signature); });
  session.proxy.link_request = std::make_unique<LinkRequest>(std::move(request));
  session.hold(Hold::kBecomingLink);
  session.notify_host_after_input = true;
}

// Returns the error, or replaces the session's challenge by this node's own signature. The proxy signs first, so that a
// client without the secret gets nothing from which to guess it.
std::string_view ProxyProofs::check_proof(Session& session, Arguments proof) const {
  if (session.proxy.proof == nullptr) return kNotAProxyError;
  // Without a cluster-secret anyone can sign, and all other nodes are on this machine.
  if (settings_.values().cluster_secret.empty() && !session.address().loopback) return kWrongSecretError;
  const auto signature_of = [&](std::string_view signer) {
    const std::string text = fmt::format("{} {} {}", signer, *session.proxy.proof, proof[1]);
    return local::proxy_signature(settings_.values().cluster_secret, text);
  };
  // A challenge allows one attempt, so the time that this comparison takes reveals nothing.
  if (proof[2] != signature_of("proxy")) return kWrongSecretError;
  const std::string_view error = check_identities(identities_in(proof));
  if (error.empty()) *session.proxy.proof = signature_of("node");
  return error;
}

std::string_view ProxyProofs::check_identities(std::string_view identities) const {
  const std::string_view from = identities.substr(0, identities.find(' '));
  const std::string_view to = identities.substr(identities.find(' ') + 1);
  const std::string own = shard_network_.identity_of(store::kNoShard).text;
  if (own.empty()) return kNotAProxyError;
  if (!planted::is(planted::Bug::kLinkWithoutIdentity)) {
    if (group_in_identity(to) != group_in_identity(own)) return kWrongGroupError;
    const bool is_member = group_in_identity(from) == group_in_identity(own);
    if (!is_member && (to != own || from != shard_network_.identity_of(shard_in_identity(from)).text)) {
      return kNotAProxyError;
    }
  }
  return {};
}

// The proxy ports of releases before 0.4.0 prove nothing.
bool ProxyProofs::expects_old_proxies() const {
  return group_.feature_level() < commands::kFourthLevel ||
         std::ranges::any_of(shard_network_.shards(), [this](ShardId shard) {
           const ShardNetwork::Identity identity = shard_network_.identity_of(shard);
           return !identity.text.empty() && identity.level < commands::kFourthLevel;
         });
}

// The reply has an identity and the lowest feature level that its leader may have, first for this node's group and then
// for each other shard. It is empty while this node has no group.
void ProxyProofs::list_identities(resp::Writer& reply) const {
  const ShardNetwork::Identity own = shard_network_.identity_of(store::kNoShard);
  if (own.text.empty()) return reply.bulk("");
  std::string text = fmt::format("{} {}", own.text, unsigned{group_.state().applied_level()});
  for (const ShardId shard : shard_network_.shards()) {
    const ShardNetwork::Identity other = shard_network_.identity_of(shard);
    const std::optional<ShardNetwork::Endpoint> leader = shard_network_.leader_of(shard);
    // A detached or fenced group has no identities for the other shards.
    if (other.text.empty() || other.text == own.text || !leader) continue;
    // The links between shards identify the nodes of older releases too.
    const bool is_foreign = peers_.mismatches().contains(shard, leader->host, leader->port);
    text += fmt::format(" {} {}", other.text, is_foreign ? std::uint32_t{commands::kNewestLevel} : other.level);
  }
  reply.bulk(text);
}

void ProxyProofs::note_mismatch(std::string_view identity, std::string_view address, std::string_view reason) {
  const bool is_own = identity == shard_network_.identity_of(store::kNoShard).text;
  const ShardId shard = is_own ? store::kNoShard : shard_in_identity(identity);
  if (identity != shard_network_.identity_of(shard).text) return;  // the proxy's map was outdated
  const std::uint64_t term = shard_network_.leader_of(shard).value_or(ShardNetwork::Endpoint{}).term;
  peers_.mismatches().note({shard, term, std::string(address), std::string(reason)});
}

}  // namespace redraft::replica
