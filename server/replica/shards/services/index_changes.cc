#include "server/replica/shards/services/index_changes.h"

#include <algorithm>
#include <utility>

#include "base/planted.h"
#include "server/commands/search/changes.h"
#include "server/replica/shards/commit/whole_shards.h"
#include "server/replica/state/entry_payload.h"
#include "server/replica/state/shards/map_records.h"
#include "server/search/registry.h"

namespace redraft::replica {

namespace {

constexpr std::uint64_t kIndexLockWaitMax_us = 5'000'000;
constexpr std::uint64_t kIndexCommitWaitMax_us = 10'000'000;  // FT.DROPINDEX DD can keep a shard busy for seconds
constexpr std::uint64_t kIndexCallTimeout_us = kIndexLockWaitMax_us + kIndexCommitWaitMax_us + 1'000'000;

constexpr std::string_view kIndexLocksError =
    "TRYAGAIN The index definitions were not changed, because not every shard has granted its lock";

std::vector<std::string_view> views_of_command(const std::vector<std::string>& words) {
  return {words.begin(), words.end()};
}

}  // namespace

// For the home shard. The result is the encoded reply for the client.
struct IndexChanges::Request {
  static constexpr RequestId kId{ShardChannel::kIndexes};
  std::vector<std::string> words;

  void fields(auto& codec) { codec(store::until_end(words)); }
};

IndexChanges::IndexChanges(ShardCalls& calls, CommitProtocol& protocol) : calls_(calls), protocol_(protocol) {
  calls_.handle(this, &IndexChanges::serve);
}

void IndexChanges::change(std::span<const std::string_view> command,
                          std::function<void(std::string_view reply)> finish) {
  calls_.run_once({ShardCalls::kHome, Request{{command.begin(), command.end()}}, kIndexCallTimeout_us},
                  [then = std::move(finish)](const CallReply& reply) {
                    then(reply.is_done() ? reply.text : home_error_reply(reply, "changes index definitions"));
                  });
}

void IndexChanges::serve(const Request& request, const ShardCalls::Answer& finish) {
  if (!calls_.leads_home()) return finish(CallReply::retry());
  const std::vector<std::string>& words = request.words;
  const commands::Command* const command = commands::find_command(views_of_command(words));
  if (command == nullptr || !commands::changes_indexes(*command) || !commands::arity_fits(*command, words.size())) {
    return finish(CallReply::malformed());
  }
  changes_.push_back({.command = words,
                      .finish = finish,
                      .term = calls_.term(),
                      .round = calls_.group().reads().join(kNoSession),
                      .give_up_us = calls_.now_us() + kIndexLockWaitMax_us});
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
  if (!calls_.leads_in(change.term) || !calls_.leads_home()) return CallReply::retry();
  if (calls_.now_us() >= change.give_up_us) return CallReply::failed(kIndexLocksError);
  if (change.round > calls_.group().reads().passed() || !protocol_.serving()) return std::nullopt;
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
  if (!first_awaited_shard(calls_.shard()).empty()) return CallReply::failed(kAwaitedShardError);
  const std::vector<std::string_view> words = views_of_command(change.command);
  const commands::CommandId id = commands::find_command(words)->id;
  const store::Store& store = *calls_.group().state().store();
  const bool drops = id == commands::CommandId::kFtDropindex || id == commands::CommandId::kFtDrop;
  const Status valid = drops ? search::check_documents_known(store, words) : search::check_change(store, words);
  if (!valid) return CallReply::failed(valid.error().message);
  const bool locks_keys = search::drops_documents(words) || planted::is(planted::Bug::kDefinitionsLockKeys);
  const LockScope scope = locks_keys ? LockScope::kWholeShard : LockScope::kScripts;
  change.attempt = protocol_.attempts().begin(kNoSession, shard_locks(calls_.network().shards(), scope));
  return std::nullopt;
}

bool IndexChanges::may_commit(const Attempts::Attempt& attempt) const {
  return attempt.state == Attempts::State::kAnswered && calls_.group().takes_writes() &&
         covers_all_shards(attempt, calls_.network()) && covers_all_slots(attempt, calls_.shard().slots);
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
  calls_.group().log(commands::CommandId::kShardCommit, {"commit", store::encode(plan)});
  protocol_.attempts().mark_committing(plan.id);
  change.give_up_us = calls_.now_us() + kIndexCommitWaitMax_us;
}

// The client gets the first error of any shard. The replies differ only if the shards' definitions did.
std::optional<CallReply> IndexChanges::follow_commit(const Change& change, const Attempts::Attempt& attempt) const {
  constexpr std::string_view kArrayOfOne = "*1\r\n";
  const auto has_answered = [](const auto& part) { return part.second.replies.has_value(); };
  if (!std::ranges::all_of(attempt.parts, has_answered)) {
    if (calls_.leads_in(change.term) && calls_.now_us() < change.give_up_us) return std::nullopt;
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
