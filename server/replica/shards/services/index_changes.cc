#include "server/replica/shards/services/index_changes.h"

#include <algorithm>
#include <utility>

#include "server/commands/search/changes.h"
#include "server/replica/shards/commit/whole_shards.h"
#include "server/replica/state/entry_payload.h"
#include "server/replica/state/map_records.h"
#include "server/search/catalog.h"

namespace redraft::replica {

namespace {

constexpr std::uint64_t kIndexLockWaitMax_us = 5'000'000;
constexpr std::uint64_t kIndexCommitWaitMax_us = 10'000'000;  // FT.DROPINDEX DD can keep a shard busy for seconds
constexpr std::uint64_t kIndexCallTimeout_us = kIndexLockWaitMax_us + kIndexCommitWaitMax_us + 1'000'000;

constexpr std::string_view kIndexLocksError =
    "TRYAGAIN The index definitions were not changed, because not every shard has granted its lock";

std::string index_change_reply(const CallReply& outcome) {
  if (outcome.is_done()) return outcome.text;
  std::string encoded;
  resp::Writer writer(encoded, resp::Writer::Protocol::kResp2);
  if (outcome.is_failed()) {
    writer.error(outcome.text);
  } else if (outcome.kind == CallReply::Kind::kRetry) {
    writer.error("CLUSTERDOWN The home shard, which changes index definitions, has no leader");
  } else {
    writer.error("INDOUBT outcome unknown: the leader of the home shard has not answered");
  }
  return encoded;
}

std::vector<std::string_view> views_of_command(const std::vector<std::string>& words) {
  return {words.begin(), words.end()};
}

}  // namespace

IndexChanges::IndexChanges(AdminRequests& requests, CommitProtocol& protocol)
    : requests_(requests), protocol_(protocol) {
  requests_.serve(ShardChannel::kIndexes,
                  [this](std::string_view request, const AdminRequests::Finish& finish) { serve(request, finish); });
}

void IndexChanges::change(std::span<const std::string_view> command,
                          std::function<void(std::string_view reply)> finish) {
  store::Encoder request;
  for (const std::string_view word : command) request.bytes(word);
  requests_.call({.channel = ShardChannel::kIndexes, .request = request.take(), .timeout_us = kIndexCallTimeout_us},
                 [finish = std::move(finish)](const CallReply& outcome) { finish(index_change_reply(outcome)); });
}

void IndexChanges::serve(std::string_view request, const AdminRequests::Finish& finish) {
  if (!requests_.leads_home()) return finish(CallReply::retry());
  std::vector<std::string> words;
  store::Decoder from(request);
  while (from.more()) words.emplace_back(from.bytes());
  const commands::Command* const command = from.done() ? commands::find_command(views_of_command(words)) : nullptr;
  if (command == nullptr || !commands::changes_indexes(*command) || !commands::arity_fits(*command, words.size())) {
    return finish(CallReply::malformed());
  }
  changes_.push_back({.command = std::move(words),
                      .finish = finish,
                      .term = requests_.term(),
                      .round = requests_.group().reads().join(kNoSession),
                      .give_up_us = requests_.now_us() + kIndexLockWaitMax_us});
}

void IndexChanges::turn() {
  while (!changes_.empty()) {
    Change& change = changes_.front();
    const std::optional<CallReply> outcome = advance(change);
    if (!outcome) return;
    end_attempt(change);
    change.finish(*outcome);
    changes_.pop_front();
  }
}

std::optional<CallReply> IndexChanges::advance(Change& change) {
  const Attempts::Attempt* const attempt = change.attempt ? &protocol_.attempts().at(*change.attempt) : nullptr;
  if (attempt != nullptr && attempt->state >= Attempts::State::kCommitting) return follow_commit(change, *attempt);
  if (!leads_in(change.term) || !requests_.leads_home()) return CallReply::retry();
  if (requests_.now_us() >= change.give_up_us) return CallReply::failed(kIndexLocksError);
  if (change.round > requests_.group().reads().passed() || !protocol_.serving()) return std::nullopt;
  if (attempt != nullptr && attempt->state == Attempts::State::kAsking) return std::nullopt;
  if (attempt != nullptr && may_commit(*attempt)) {
    commit(change);
    return std::nullopt;
  }
  end_attempt(change);
  return begin_attempt(change);
}

// A drop needs no index here, so that it also removes an index that only other shards have.
std::optional<CallReply> IndexChanges::begin_attempt(Change& change) {
  if (!first_awaited_shard(requests_.shard()).empty()) return CallReply::failed(kAwaitedShardError);
  const std::vector<std::string_view> words = views_of_command(change.command);
  const commands::CommandId id = commands::find_command(words)->id;
  const store::Store& store = *requests_.group().state().store();
  const bool drops = id == commands::CommandId::kFtDropindex || id == commands::CommandId::kFtDrop;
  const Status valid = drops ? search::check_documents_known(store, words) : search::check_change(store, words);
  if (!valid) return CallReply::failed(valid.error().message);
  change.attempt = protocol_.attempts().begin(kNoSession, whole_shard_locks(requests_.network().shards(), true));
  return std::nullopt;
}

bool IndexChanges::may_commit(const Attempts::Attempt& attempt) const {
  return attempt.state == Attempts::State::kAnswered && requests_.group().takes_writes() &&
         covers_all_shards(attempt, requests_.network()) && covers_all_slots(attempt, requests_.shard().slots);
}

void IndexChanges::commit(Change& change) {
  const std::vector<std::string_view> words = views_of_command(change.command);
  CommitPlan plan{
      .id = *change.attempt, .form = CommitPlan::Form::kSplit, .command = commands::find_command(words)->id};
  std::string encoded;
  append_command(encoded, {.id = plan.command}, words);
  for (const auto& [shard, part] : protocol_.attempts().at(plan.id).parts) {
    plan.parts[shard] = {.lock_index = part.answer->index, .token = part.answer->token, .data = encoded};
  }
  requests_.group().log(commands::CommandId::kShardCommit, {"commit", store::encode(plan)});
  protocol_.attempts().mark_committing(plan.id);
  change.give_up_us = requests_.now_us() + kIndexCommitWaitMax_us;
}

// The client gets the first error of any shard. The replies differ only if the shards' definitions did.
std::optional<CallReply> IndexChanges::follow_commit(const Change& change, const Attempts::Attempt& attempt) const {
  constexpr std::string_view kArrayOfOne = "*1\r\n";
  const auto has_answered = [](const auto& part) { return part.second.replies.has_value(); };
  if (!std::ranges::all_of(attempt.parts, has_answered)) {
    if (leads_in(change.term) && requests_.now_us() < change.give_up_us) return std::nullopt;
    if (attempt.state == Attempts::State::kCommitting) return CallReply::unknown();
    return CallReply::failed(kUndeliveredError);
  }
  std::string reply;
  for (const auto& [shard, part] : attempt.parts) {
    if (!part.replies->starts_with(kArrayOfOne)) return CallReply::failed(kUndeliveredError);
    if (!reply.starts_with('-')) reply = part.replies->substr(kArrayOfOne.size());
  }
  return CallReply::done(std::move(reply));
}

void IndexChanges::end_attempt(Change& change) {
  if (change.attempt) protocol_.attempts().end(*std::exchange(change.attempt, std::nullopt));
}

}  // namespace redraft::replica
