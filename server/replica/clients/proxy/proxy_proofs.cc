#include "server/replica/clients/proxy/proxy_proofs.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <memory>
#include <utility>

#include "base/hex.h"
#include "base/planted.h"
#include "resp/number.h"
#include "server/commands/letter_case.h"
#include "server/replica/state/password_hash.h"

namespace redraft::replica {
namespace {

// A proxy tries again after -CLUSTERDOWN, and reports a mismatch after -WRONGNODE.
constexpr std::string_view kNotAProxyError =
    "CLUSTERDOWN Only the proxy port of a node of this cluster may open a proxied connection";
constexpr std::string_view kWrongGroupError = "WRONGNODE group";
constexpr std::string_view kWrongSecretError = "WRONGNODE secret";
constexpr std::string_view kWrongLevelError = "WRONGNODE level";

// The proof is PROOF, "nonce from to" and the signature. A request before AUTH may have only ten words.
constexpr std::size_t kProofWords = 3;

std::string_view identities_in(ProxyProofs::Arguments proof) {
  return proof[1].substr(proof[1].find(' ') + 1);
}

bool is_of_standalone_proxy(ProxyProofs::Arguments proof) {
  return !proof.empty() && identities_in(proof).starts_with(kStandaloneIdentity);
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
  const bool asks_to_watch = without_proof(arguments).size() == 4 && arguments[3] == "WATCH";
  // A standalone proxy's clients must be on its link, because that limits what it may do.
  const bool is_allowed = is_of_standalone_proxy(proof) ? asks_for_link || asks_to_watch : !asks_to_watch;
  std::string_view error;
  if (!is_allowed || (asks_for_link && (!is_proven || session.address().on_link || !session.pending.empty()))) {
    error = kNotAProxyError;
  } else if (has_proof) {
    error = check_proof(session, proof);
    if (error.empty() && asks_to_watch && any_shard_lacks(Feature::kStandaloneProxy)) error = kWrongLevelError;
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
  if (asks_to_watch) {
    session.proxy.watches = true;
    session.name = "redraft-proxy";
    const std::unique_ptr<std::string> signature = std::move(session.proxy.proof);
    output_.answer(session, [&](resp::Writer& reply) { reply.simple("WATCH " + *signature); });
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
  const std::string& cluster_secret = settings_.values().cluster_secret;
  const std::string& secret = is_of_standalone_proxy(proof) ? *settings_.find("proxy-secret") : cluster_secret;
  // Anyone can sign with an empty secret. Without a cluster-secret, all other nodes are on this machine.
  if (secret.empty() && (!cluster_secret.empty() || !session.address().loopback)) return kWrongSecretError;
  const auto signature_of = [&](std::string_view signer) {
    const std::string text = fmt::format("{} {} {}", signer, *session.proxy.proof, proof[1]);
    return local::proxy_signature(secret, text);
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
  if (identities.starts_with(kStandaloneIdentity)) {  // it expects no identity while it only asks for the leader
    if (to != from && group_in_identity(to) != group_in_identity(own)) return kWrongGroupError;
    return group_.supports(Feature::kStandaloneProxy) ? std::string_view() : kWrongLevelError;
  }
  if (!planted::is(planted::Bug::kLinkWithoutIdentity)) {
    if (group_in_identity(to) != group_in_identity(own)) return kWrongGroupError;
    const bool is_member = group_in_identity(from) == group_in_identity(own);
    if (!is_member && (to != own || from != shard_network_.identity_of(shard_in_identity(from)).text)) {
      return kNotAProxyError;
    }
  }
  return {};
}

std::uint64_t ProxyProofs::ticket_for(const Session& session, std::string_view subject) const {
  if (!session.on_standalone_link()) return 0;
  const std::string hex = local::proxy_signature(settings_.values().cluster_secret, fmt::format("ticket {}", subject));
  std::uint64_t ticket = 0;
  std::from_chars(hex.data(), hex.data() + 2 * sizeof(ticket), ticket, 16);
  return std::max<std::uint64_t>(ticket, 1);
}

// A restored group cannot tell what a session of its original has run, so the ticket names the group.
std::uint64_t ProxyProofs::ticket_for(const Session& session, const store::SessionTable::Key& key) const {
  if (!session.on_standalone_link()) return 0;
  std::string group(group_in_identity(shard_network_.identity_of(store::kNoShard).text));
  if (planted::is(planted::Bug::kResentAfterRestore)) group.clear();
  return ticket_for(session, fmt::format("session {} {} {}", group, key.term, key.connection));
}

bool ProxyProofs::any_shard_lacks(Feature feature) const {
  return !group_.supports(feature) || std::ranges::any_of(shard_network_.shards(), [this, feature](ShardId shard) {
    const ShardNetwork::Identity identity = shard_network_.identity_of(shard);
    return !identity.text.empty() && !has(feature, identity.level);
  });
}

// The list has an identity and the lowest feature level that its leader may have, first for this node's group and then
// for each other shard. It is empty while this node has no group.
std::string ProxyProofs::list_identities() const {
  const ShardNetwork::Identity own = shard_network_.identity_of(store::kNoShard);
  if (own.text.empty()) return {};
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
  return text;
}

void ProxyProofs::note_mismatch(std::string_view identity, std::string_view address, std::string_view reason) {
  const bool is_own = identity == shard_network_.identity_of(store::kNoShard).text;
  const ShardId shard = is_own ? store::kNoShard : shard_in_identity(identity);
  if (identity != shard_network_.identity_of(shard).text) return;  // the proxy's map was outdated
  const std::uint64_t term = shard_network_.leader_of(shard).value_or(ShardNetwork::Endpoint{}).term;
  peers_.mismatches().note({shard, term, std::string(address), std::string(reason)});
}

}  // namespace redraft::replica
