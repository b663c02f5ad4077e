#include "server/replica/clients/proxy/proxy_proofs.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <memory>
#include <utility>

#include "base/hex.h"
#include "base/planted.h"
#include "server/replica/clients/proxy/cluster_view.h"

namespace redraft::replica {
namespace {

constexpr std::string_view kOldProxyError = "CLUSTERDOWN This proxy is too old for the node. Upgrade the proxy";
// A proxy tries again after -CLUSTERDOWN, and reports a mismatch after -WRONGNODE.
constexpr std::string_view kNotAProxyError =
    "CLUSTERDOWN Only the proxy port of a node of this cluster may open a proxied connection";

std::string_view identities_in(const protocol::Proof& proof) {
  return proof.claim.substr(proof.claim.find(' ') + 1);
}

std::string relayed_text(std::string_view proxy) {
  return fmt::format("relayed {}", proxy);
}

std::uint64_t sign_ticket(std::string_view key, std::string_view subject) {
  const std::string hex = proxy_signature(key, fmt::format("ticket {}", subject));
  std::uint64_t ticket = 0;
  std::from_chars(hex.data(), hex.data() + 2 * sizeof(ticket), ticket, 16);
  return std::max<std::uint64_t>(ticket, 1);
}

std::optional<std::string_view> signature_for(const Session& session) {
  return session.proxy.proof == nullptr ? std::nullopt : std::optional<std::string_view>(*session.proxy.proof);
}

}  // namespace

ProxyProofs::ProxyProofs(const ClientServices& services, const ShardNetwork& shard_network, ProxyReports& reports,
                         ClusterView& view)
    : ClientComponent(services), shard_network_(shard_network), reports_(reports), view_(view) {}

bool ProxyProofs::screen(Session& session, Arguments arguments) {
  const std::optional<protocol::Handshake> handshake = protocol::Handshake::parse(arguments);
  if (!handshake) return false;
  session.may_move_to_proxy = false;
  const bool has_proof = handshake->proof.has_value();
  const std::string_view identities = has_proof ? identities_in(*handshake->proof) : "";
  if (session.proxy.active) return false;  // the handshake has waited, and is dispatched again
  if (handshake->as<protocol::AskChallenge>() != nullptr && !has_proof) {
    std::array<char, 16> nonce{};
    host_.random_bytes(nonce);
    session.proxy.proof = std::make_unique<std::string>(to_hex(nonce));
    const std::string line = protocol::to_line(protocol::Challenge{*session.proxy.proof});
    output_.answer(session, [&](resp::Writer& reply) { reply.simple(line); });
    return true;
  }
  if (const auto* const relayed = handshake->as<protocol::Relayed>()) {
    accept_relayed(session, *relayed, handshake->local);
    return true;
  }
  const auto* const relay = handshake->as<protocol::OpenRelay>();
  const bool asks_for_link = handshake->as<protocol::OpenLink>() != nullptr || relay != nullptr;
  const bool asks_to_watch = handshake->as<protocol::WatchCluster>() != nullptr;
  std::string_view error = check_purpose(session, *handshake);
  if (error.empty() && has_proof) error = check_proof(session, *handshake->proof);
  if (error.empty() && relay != nullptr && !view_.relays_to(session, relay->leader)) {
    error = "CLUSTERDOWN This node does not relay to that address";
  }
  if (!has_proof || !error.empty()) session.proxy.proof.reset();
  if (asks_to_watch && error == text_of(protocol::Refusal::kWrongSecret)) reports_.refused(session, "secret");
  if (!error.empty()) {
    output_.answer(session, [error](resp::Writer& reply) { reply.error(error); });
    return true;
  }
  if (relay != nullptr) {
    accept_link(session, protocol::OpenRelay::kName, {{}, {}, plan_relay(session, relay->leader)});
    return true;
  }
  if (asks_for_link) {
    accept_link(session, protocol::OpenLink::kName,
                {std::string(handshake->as<protocol::OpenLink>()->link_name), std::string(identities)});
    return true;
  }
  if (asks_to_watch) {
    session.proxy.watches = true;
    session.name = "redraft-proxy";
    const std::string_view nonce = handshake->proof.value_or(protocol::Proof{}).claim;
    reports_.connected(session, nonce.substr(0, nonce.find_first_of("- ")),
                       secret_id(session.proxy.proven->values.front()));
    confirm_opened(session, protocol::WatchCluster::kName);
    return true;
  }
  session.proxy.active = true;
  session.proxy.handshake_request = session.command_number;
  return false;
}

// Returns the error if the handshake may not be sent on this connection, whatever its proof is.
std::string_view ProxyProofs::check_purpose(const Session& session, const protocol::Handshake& handshake) const {
  const bool is_attach = handshake.as<protocol::AttachClient>() != nullptr;
  if (session.address().on_link) {
    // Either shard may have left the cluster since the link was proven.
    const std::string& identities = session.address().link_identities;
    const bool is_member = identities.empty() || check_identities(identities).empty();
    return is_attach && !handshake.proof && is_member ? "" : kNotAProxyError;
  }
  // A proxy's clients must be on its link, because that limits what a standalone proxy may do.
  if (is_attach && handshake.proof) return kOldProxyError;
  const bool is_link = handshake.as<protocol::OpenLink>() != nullptr;
  const bool is_relay = handshake.as<protocol::OpenRelay>() != nullptr;
  const bool is_watch = handshake.as<protocol::WatchCluster>() != nullptr;
  const bool is_proven = handshake.proof || session.address().peer == kProxySocketAddress;
  const bool is_standalone = handshake.proof && is_from_standalone_proxy(identities_in(*handshake.proof));
  const bool is_allowed =
      is_standalone ? is_link || is_relay || is_watch : is_link && is_proven && !session.proxy.is_relayed;
  return is_allowed && (is_watch || session.pending.empty()) ? "" : kNotAProxyError;
}

void ProxyProofs::confirm_opened(Session& session, std::string_view purpose) {
  const std::string line = protocol::to_line(protocol::Opened{purpose, signature_for(session)});
  session.proxy.proof.reset();
  output_.answer(session, [&](resp::Writer& reply) { reply.simple(line); });
}

// Any node accepts a link. Only the handshakes of its streams need the leader.
void ProxyProofs::accept_link(Session& session, std::string_view purpose, LinkRequest request) {
  confirm_opened(session, purpose);
  if (session.proxy.proven != nullptr) {
    request.is_proven = [&settings = settings_, proven = *session.proxy.proven] {
      return proven.are_accepted(settings);
    };
  }
  session.proxy.link_request = std::make_unique<LinkRequest>(std::move(request));
  session.hold(Hold::kBecomingLink);
  session.notify_host_after_input = true;
}

RelayRequest ProxyProofs::plan_relay(const Session& session, std::string_view address) const {
  const ClientAddress& proxy = session.address();
  const std::string signature = cluster_secrets().sign(relayed_text(proxy.peer));
  return {.address = std::string(address),
          .preface = protocol::encode(protocol::Handshake{proxy.loopback, protocol::Relayed{proxy.peer, signature}}),
          .own_leader = address == view_.leader_address(session) ? group_.raft()->leader().value : 0};
}

// The proxy must gain nothing from the relaying node's address or certificate.
void ProxyProofs::accept_relayed(Session& session, const protocol::Relayed& relayed, bool is_local) {
  session.authenticated = false;
  session.proxy.is_relayed = true;
  if (!is_local) session.mark_remote();
  if (cluster_secrets().signers_of(relayed_text(relayed.proxy), relayed.signature).empty()) {
    return output_.answer(session, [](resp::Writer& reply) { reply.error(kNotAProxyError); });
  }
  // A loopback address of the relaying node's machine would mislead on another machine.
  if (!is_local || session.address().loopback) {
    session.set_client_address(relayed.proxy, std::string(session.address().local));
  }
}

// Returns the error, or replaces the session's challenge by this node's own signature. The proxy signs first, so that a
// client without the secret gets nothing from which to guess it.
std::string_view ProxyProofs::check_proof(Session& session, const protocol::Proof& proof) {
  if (session.proxy.proof == nullptr) return kNotAProxyError;
  const bool is_standalone = is_from_standalone_proxy(identities_in(proof));
  const std::string_view directive = is_standalone ? "proxy-secret" : "cluster-secret";
  const Secrets secrets = Secrets::of(settings_, directive);
  // Anyone can sign with an empty secret. Without a cluster-secret, all other nodes are on this machine.
  if (secrets.main.empty() && (!settings_.values().cluster_secret.empty() || !session.address().loopback))
    return text_of(protocol::Refusal::kWrongSecret);
  const auto text_of_signer = [&](std::string_view signer) {
    return protocol::text_to_sign(signer, *session.proxy.proof, proof.claim);
  };
  ProvenSecrets proven{directive, secrets.signers_of(text_of_signer("proxy"), proof.signature)};
  if (proven.values.empty()) return text_of(protocol::Refusal::kWrongSecret);
  if (const std::string_view error = check_identities(identities_in(proof)); !error.empty()) return error;
  *session.proxy.proof = proxy_signature(proven.values.front(), text_of_signer("node"));
  session.proxy.proven = std::make_unique<ProvenSecrets>(std::move(proven));
  return {};
}

std::string_view ProxyProofs::check_identities(std::string_view identities) const {
  const std::string_view from = identities.substr(0, identities.find(' '));
  const std::string_view to = identities.substr(identities.find(' ') + 1);
  const std::string own = shard_network_.identity_of(store::kNoShard).text;
  if (own.empty()) return kNotAProxyError;
  if (is_from_standalone_proxy(identities)) {  // it expects no identity while it only asks for the leader
    if (to != from && protocol::Identity::group_in(to) != protocol::Identity::group_in(own))
      return text_of(protocol::Refusal::kWrongGroup);
    return {};
  }
  if (!planted::is(planted::Bug::kLinkWithoutIdentity)) {
    if (protocol::Identity::group_in(to) != protocol::Identity::group_in(own))
      return text_of(protocol::Refusal::kWrongGroup);
    const bool is_member = protocol::Identity::group_in(from) == protocol::Identity::group_in(own);
    if (!is_member && (to != own || from != shard_network_.identity_of(protocol::Identity::shard_in(from)).text)) {
      return kNotAProxyError;
    }
  }
  return {};
}

// The cluster-secret takes the place of the ticket key until a leader has logged one.
std::uint64_t ProxyProofs::ticket_for(const Session& session, std::string_view subject) const {
  if (!session.on_standalone_link()) return 0;
  const std::string& key = group_.ticket_key().get();
  return sign_ticket(key.empty() ? settings_.values().cluster_secret : key, subject);
}

bool ProxyProofs::is_valid_ticket(const Session& session, std::string_view subject, std::uint64_t ticket) const {
  if (!session.on_standalone_link()) return ticket == 0;
  const auto has_signed = [&](std::string_view key) { return sign_ticket(key, subject) == ticket; };
  if (const std::string& key = group_.ticket_key().get(); !key.empty() && has_signed(key)) return true;
  const Secrets secrets = cluster_secrets();
  return std::ranges::any_of(secrets.all(), has_signed);
}

// A restored group cannot tell what a session of its original has run, so the ticket names the group.
std::string ProxyProofs::subject_of(const store::SessionTable::Key& key) const {
  std::string group(protocol::Identity::group_in(shard_network_.identity_of(store::kNoShard).text));
  if (planted::is(planted::Bug::kResentAfterRestore)) group.clear();
  return fmt::format("session {} {} {}", group, key.term, key.connection);
}

bool ProxyProofs::any_shard_lacks(NewFeature feature) const {
  return !group_.supports(feature) || std::ranges::any_of(shard_network_.shards(), [this, feature](ShardId shard) {
    const ShardNetwork::Identity identity = shard_network_.identity_of(shard);
    return !identity.text.empty() && !feature.is_in(identity.level);
  });
}

// The list is empty while this node has no group.
std::vector<protocol::Identity> ProxyProofs::list_identities() const {
  const ShardNetwork::Identity own = shard_network_.identity_of(store::kNoShard);
  if (own.text.empty()) return {};
  std::vector<protocol::Identity> identities{{own.text, group_.level().reached()}};
  for (const ShardId shard : shard_network_.shards()) {
    const ShardNetwork::Identity other = shard_network_.identity_of(shard);
    const std::optional<ShardNetwork::Endpoint> leader = shard_network_.leader_of(shard);
    // A detached or fenced group has no identities for the other shards.
    if (other.text.empty() || other.text == own.text || !leader) continue;
    identities.push_back({other.text, other.level});
  }
  return identities;
}

void ProxyProofs::note_mismatch(std::string_view identity, std::string_view address, std::string_view reason) {
  const bool is_own = identity == shard_network_.identity_of(store::kNoShard).text;
  const ShardId shard = is_own ? store::kNoShard : protocol::Identity::shard_in(identity);
  if (identity != shard_network_.identity_of(shard).text) return;  // the proxy's map was outdated
  const std::uint64_t term = shard_network_.leader_of(shard).value_or(ShardNetwork::Endpoint{}).term;
  peers_.mismatches().note({shard, term, std::string(address), std::string(reason)});
}

}  // namespace redraft::replica
