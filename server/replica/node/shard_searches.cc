#include "server/replica/node/shard_searches.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "server/replica/node/node.h"

namespace redraft::replica {

ShardSearches::ShardSearches(Node& node, ShardCalls& calls)
    : node_(node), remote_scans_(calls, node.clients().searches().scans()), changes_(calls, node.commit_protocol()) {
  node.clients().searches().use_gatherer(*this);
}

void ShardSearches::gather(SessionId session, std::span<const std::string_view> command) {
  const store::Store& store = *node_.group().state().store();
  const std::string id = store::encode(store.shards().self, node_.self().node, node_.self().boot, ++last_search_);
  const std::uint64_t definition = definition_digest(store, command[1]);
  searches_[session] = {std::string(command[1]), definition,
                        std::make_unique<ShardScans>(node_.control_plane().calls(), id, command, definition,
                                                     node_.clients().searches().scans().bytes_max())};
}

void ShardSearches::abandon(SessionId session) {
  if (const auto ended = searches_.extract(session)) ended.mapped().scans->end();
}

void ShardSearches::change(Session& session, std::span<const std::string_view> command) {
  session.hold(Hold::kBlocked);
  session.awaits_catalog = true;
  changes_.change(command, [this, client = session.id(), silent = session.silent](std::string_view reply) {
    node_.clients().answer_later(client,
                                 [&](resp::Writer& writer) { writer.raw(silent ? std::string_view() : reply); });
  });
}

void ShardSearches::turn() {
  remote_scans_.turn();
  node_.commit_protocol().pause_moves(remote_scans_.pauses_moves());
  changes_.turn();
  // The clients' side may begin and abandon searches while it is told of one.
  for (auto next = searches_.begin(); next != searches_.end();) {
    const SessionId session = next->first;
    advance(session);
    next = searches_.upper_bound(session);
  }
}

void ShardSearches::advance(SessionId session) {
  Search& running = searches_.at(session);
  const store::Store& store = *node_.group().state().store();
  if (definition_digest(store, running.index) != running.definition) {
    abandon(session);
    return node_.clients().searches().restart(session);
  }
  const Result<search::Progress> progress = running.scans->advance(store.shards().slots);
  if (progress && *progress == search::Progress::kMore) return;
  using Results = Result<std::vector<std::string>>;
  Results results = progress ? Results(running.scans->take_results()) : Results(progress.error());
  abandon(session);
  node_.clients().searches().gathered(session, std::move(results));
}

std::uint64_t ShardSearches::next_step_us() const {
  std::uint64_t at_us = ~std::uint64_t{0};
  for (const auto& [session, running] : searches_) at_us = std::min(at_us, running.scans->next_step_us());
  return std::max(at_us, node_.now().monotonic_us);
}

}  // namespace redraft::replica
