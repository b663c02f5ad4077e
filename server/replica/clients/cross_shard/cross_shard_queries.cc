// The part of CrossShardCommands that asks all shards a command without keys, and takes no locks
// (docs/internals/shards.md, "Reads of all shards").

#include <algorithm>
#include <cstring>
#include <set>
#include <utility>

#include "resp/reply_reader.h"
#include "server/replica/clients/cross_shard/cross_shard_commands.h"
#include "server/replica/clients/cross_shard/info_totals.h"
#include "server/replica/clients/cross_shard/shard_gate.h"

namespace redraft::replica {

namespace {

constexpr std::uint64_t kUndeliveredPartPause_us = 100'000;

// Returns true for DBSIZE and KEYS.
bool counts_keys(const commands::Command& command) {
  return command.reach == commands::Reach::kKeyspace &&
         (command.merge == commands::Merge::kSum || command.merge == commands::Merge::kConcatenate);
}

// Returns true if a request has committed, and a shard has answered before it ran its part.
bool misses_committed_part(std::span<const ShardStep> answers) {
  std::set<AttemptId> locked;
  std::vector<AttemptId> committed;
  for (const ShardStep& answer : answers) {
    const LockActivity activity = store::decode<LockActivity>(answer.readiness).value_or(LockActivity());
    locked.insert(activity.locked.begin(), activity.locked.end());
    committed.insert(committed.end(), activity.committed.begin(), activity.committed.end());
  }
  return std::ranges::any_of(committed, [&locked](const AttemptId& id) { return locked.contains(id); });
}

// Returns the scripts that the answers to SCRIPT EXISTS have, unless every shard has them all.
std::vector<std::string> scripts_to_share(std::span<const ShardStep> answers) {
  std::set<std::string> bodies;
  for (const ShardStep& answer : answers) bodies.insert(answer.keys.begin(), answer.keys.end());
  const auto has_all = [&bodies](const ShardStep& answer) { return answer.keys.size() == bodies.size(); };
  if (std::ranges::all_of(answers, has_all)) return {};
  return {bodies.begin(), bodies.end()};
}

}  // namespace

// Completes the requests of a query, or replaces them with those for a pause. Shards pause in ascending order, as they
// are locked, so a pause and a request that waits for its locks cannot deadlock.
void CrossShardCommands::begin_query(Request& request, Attempts::Requests& requests) {
  Query& query = request.query;
  const auto can_pause = [&](const auto& one) {
    return NewFeature(Feature::kPausesForReads).is_in(protocol_.network().level_of(one.first));
  };
  query.is_confirmed = counts_keys(*request.command);
  query.covers_all_writes = query.is_confirmed && std::ranges::all_of(requests, can_pause);
  for (auto& [shard, step] : requests) {
    step.last = query.is_confirmed || request.command->id == commands::CommandId::kScan;  // passes over stuck locks
    step.fetch = query.covers_all_writes;
    step.keys = query.scripts;
  }
  if (!query.is_confirmed || !query.pauses) return;
  query.round = Query::Round::kPausing;
  query.requests = requests;
  for (auto& [shard, step] : requests) {
    step = {.type = ShardStep::Type::kConfirm, .scope = LockScope::kWholeShard, .wait = true, .fetch = step.fetch};
  }
}

bool CrossShardCommands::take_query_answers(Session& session, Request& request, Arguments arguments) {
  Query& query = request.query;
  Attempts::Requests confirmations;
  query.answers.clear();
  for (const auto& [shard, part] : attempts_.at(*request.attempt).parts) {
    query.answers.push_back(*part.answer);
    confirmations[shard] = {.type = ShardStep::Type::kConfirm,
                            .scope = LockScope::kWholeShard,
                            .fetch = query.covers_all_writes,
                            .last = true,
                            .readiness = part.answer->readiness};
  }
  if (query.scripts.empty()) {
    query.scripts = scripts_to_share(query.answers);
    if (!query.scripts.empty()) return retry(session, request, 0, kShardDownError);
  }
  if (!query.is_confirmed) return answer_query(session, request, arguments);
  // KEYS may have used up the time that the request has for a second attempt.
  if (!std::exchange(query.has_answers, true)) request.give_up_us = now_.monotonic_us + ShardGate::kWaitMax_us;
  query.round = Query::Round::kConfirming;
  // Each shard was paused from before the first answer until its own, so the answers need no confirmation.
  if (std::ranges::all_of(query.answers, &ShardStep::last)) return continue_count(session, request, arguments);
  attempts_.ask_again(*request.attempt, std::move(confirmations));
  session.hold(Hold::kShards);
  return false;
}

// If no lock has changed on any shard between its answer and its confirmation, all answers show the same cross-shard
// requests, except for a committed part whose lock has stayed.
bool CrossShardCommands::continue_count(Session& session, Request& request, Arguments arguments) {
  Query& query = request.query;
  if (query.round == Query::Round::kPausing) {
    query.round = Query::Round::kAsking;
    attempts_.ask_again(*request.attempt, std::exchange(query.requests, {}));
    session.hold(Hold::kShards);
    return false;
  }
  if (!misses_committed_part(query.answers)) return answer_query(session, request, arguments);
  query.pauses = false;
  return retry(session, request, kUndeliveredPartPause_us, kLockedError);
}

bool CrossShardCommands::answer_query(Session& session, Request& request, Arguments arguments) {
  const commands::Command& command = *request.command;
  std::vector<ShardReply> replies;
  replies.reserve(request.query.answers.size());
  for (const ShardStep& answer : request.query.answers) replies.push_back({answer.data, answer.index});
  if (command.id == commands::CommandId::kInfo) return answer_info(session, request, replies);
  output_.count(session, command);
  output_.answer(session, [&](resp::Writer& reply) {
    const std::size_t begin = reply.out().size();
    merge_replies(command, replies, group_.next_seed(), reply);
    output_.executed(session, command, arguments, host_.measure_ns(), std::string_view(reply.out()).substr(begin));
  });
  end(session);
  return true;
}

bool CrossShardCommands::answer_info(Session& session, Request& request, std::span<const ShardReply> counts) {
  const Arguments arguments = session.parser.arguments();
  const std::uint64_t begin_ns = host_.measure_ns();
  std::string own;
  resp::Writer writer(own, resp::Writer::Protocol::kResp2);
  local_commands_.run_queued(&session, *request.command, arguments, writer);
  const bool with_field_ttls = strverscmp(settings_.find("redis-version")->c_str(), "7.4") >= 0;
  const std::string text =
      with_keyspace_of(counts, with_totals_of(counts, resp::read_reply(own).reply.text), with_field_ttls);
  output_.count(session, *request.command);
  output_.executed(session, *request.command, arguments, begin_ns, own);
  output_.answer(session, [&](resp::Writer& reply) { reply.verbatim("txt", text); });
  end(session);
  return true;
}

}  // namespace redraft::replica
