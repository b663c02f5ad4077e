#include "server/replica/state/skipped_commands.h"

#include <xxhash.h>

#include <algorithm>
#include <array>
#include <utility>

#include "base/check.h"
#include "base/little_endian.h"
#include "base/planted.h"
#include "resp/number.h"
#include "server/commands/feature_level.h"
#include "server/replica/state/shards/shard_steps.h"

namespace redraft::replica {
namespace {

using commands::CommandId;

constexpr std::string_view kSkippedSetting = "skipped-commands";
constexpr std::size_t kSkippedKept = 64;

// Two commands with the same id and fingerprint count as the same command. The fingerprint leaves out what changes when
// a client retries: the connection, the spelling of the name, and what WATCH saw.
std::uint64_t fingerprint_of(const CommandHeader& header, SkippedCommands::Arguments arguments) {
  // A node can run out of memory before a large command has arrived in full. Only its size is known then.
  if (header.id == CommandId::kFragment) return header.details[0];
  std::vector<std::string_view> first_queued;
  if (header.id == CommandId::kTransaction && arguments.size() >= 3) {
    CommandHeader first;
    const bool from_source = CommandReader(arguments[2]).next(first, first_queued) &&
                             first.id == CommandId::kClusterReplicated && first_queued.size() > 2;
    // Identify a REPLICAOF batch by its starting offset alone: a retry starts at the same offset but may end elsewhere.
    arguments = from_source ? std::span(first_queued).subspan(2, 1) : arguments.subspan(2, 1);
  } else if (!arguments.empty()) {
    arguments = arguments.subspan(1);
  }
  std::uint64_t hash = 0;
  for (const std::string_view argument : arguments) hash = XXH3_64bits_withSeed(argument.data(), argument.size(), hash);
  return hash;
}

// The entries of the commit protocol name their attempt, so they differ at each retry. Returns the fingerprint of the
// request or import behind such an entry, if it has one. An Unlock counts only `with_parts`.
std::optional<std::uint64_t> cause_of_entry(CommandId id, SkippedCommands::Arguments arguments, bool with_parts) {
  if (arguments.size() < 2 || planted::is(planted::Bug::kCrossShardPoisonIgnored)) return std::nullopt;
  if (id == CommandId::kShardCommit) {
    const std::optional<CommitPlan> plan = store::decode<CommitPlan>(arguments[1]);
    if (plan && plan->extension.given) return plan->extension.fingerprint;
  } else if (id == CommandId::kShardStep) {
    const std::optional<ShardStep> step = store::decode<ShardStep>(arguments.back());
    if (step && step->type == ShardStep::Type::kImport) return import_fingerprint(step->id.shard);
    const std::optional<LockConditions> conditions =
        step && step->type == ShardStep::Type::kLock ? step->conditions() : std::nullopt;
    if (conditions && !conditions->rehearsal.empty() && with_parts) return conditions->fingerprint;
    if (!step || step->type != ShardStep::Type::kUnlock || !with_parts) return std::nullopt;
    const std::optional<PartWork> work = store::decode<PartWork>(step->data);
    if (work && work->kind == PartWork::Kind::kSlots) return import_fingerprint(step->id.shard);
    if (work && work->extension.given) return work->extension.fingerprint;
  }
  return std::nullopt;
}

}  // namespace

std::uint64_t request_fingerprint(CommandId id, std::span<const std::string_view> arguments) {
  return fingerprint_of({.id = id}, arguments) + static_cast<std::uint64_t>(id);
}

std::uint64_t import_fingerprint(store::ShardId source) {
  constexpr std::string_view kImport = "import";
  return XXH3_64bits_withSeed(kImport.data(), kImport.size(), source);
}

std::string SkippedCommands::Skipped::error() const {
  return "POISON The same command crashed the nodes at log index " + std::to_string(decision.place.index) +
         ", so it is refused for an hour";
}

SharedBytes SkipDecision::to_payload(const PayloadHeader& header) const {
  const std::string index = std::to_string(place.index);
  const std::string position = std::to_string(place.position);
  PayloadWriter writer;
  writer.add({.id = CommandId::kSkip},
             std::array<std::string_view, 4>{"skip", index, position, by_operator ? "operator" : "automatic"});
  return writer.finish(header);
}

std::optional<SkipDecision> SkipDecision::in_entry(const raft::Entry& entry) {
  if (entry.type != raft::EntryType::kCommand || !begins_with_command(entry.payload.view(), CommandId::kSkip)) {
    return std::nullopt;
  }
  const Result<Payload> payload = read_payload(entry.payload.view());
  CommandHeader header;
  std::vector<std::string_view> arguments;
  if (!payload || !CommandReader(payload->commands).next(header, arguments)) return std::nullopt;
  return from_arguments(arguments);
}

std::optional<SkipDecision> SkipDecision::from_arguments(std::span<const std::string_view> arguments) {
  if (arguments.size() < 4) return std::nullopt;
  const std::optional<std::uint64_t> index = resp::parse_uint64(arguments[1]);
  const std::optional<std::uint64_t> position = resp::parse_uint64(arguments[2]);
  if (!index || !position) return std::nullopt;
  return SkipDecision{{*index, *position}, arguments[3] == "operator"};
}

void SkippedCommands::load(const store::Store& store) {
  *this = {};
  const std::string stored = store.setting(kSkippedSetting).value_or("");
  std::size_t offset = 0;
  const auto next = [&] {
    ensure(offset + sizeof(std::uint64_t) <= stored.size(), "the list of skipped commands is complete");
    return load_little<std::uint64_t>(stored.data() + std::exchange(offset, offset + sizeof(std::uint64_t)));
  };
  if (!stored.empty()) total_ = next();
  allowed_through_ = store.setting_number(kAllowedThrough, 0);
  while (offset < stored.size()) {
    // The members of a braced list are evaluated in order.
    recent_.push_back({{{next(), next()}, next() != 0}, static_cast<CommandId>(next()), next(), next()});
    refuses_until_ms_ = std::max(refuses_until_ms_, refused_until_ms(recent_.back()));
  }
}

void SkippedCommands::save(store::Store& store) {
  std::string stored;
  append_little(stored, total_);
  for (const auto& [decision, id, fingerprint, decided_ms] : recent_) {
    for (const std::uint64_t number :
         {decision.place.index, decision.place.position, std::uint64_t{decision.by_operator},
          static_cast<std::uint64_t>(id), fingerprint, decided_ms}) {
      append_little(stored, number);
    }
  }
  store.set_setting(kSkippedSetting, stored);
  load(store);
}

void SkippedCommands::add(store::Store& store, const SkipDecision& decision, const CommandHeader& header,
                          Arguments arguments) {
  ++total_;
  const std::optional<std::uint64_t> cause =
      has(Feature::kCrossShardSkips, store.feature_level()) ? cause_of_entry(header.id, arguments, true) : std::nullopt;
  recent_.push_back({decision, header.id, cause ? *cause : fingerprint_of(header, arguments)});
  // A skipped command stays in the list until its decision's entry is applied, because `contains` must find it then.
  // From level 4 it also stays while it is refused, or a client that retries many commands in turn would crash the
  // nodes forever. The list remains short, because each of its commands has caused an outage within the last hour.
  const auto may_forget = [&](const Skipped& oldest) {
    const bool is_refused = store.clock_ms() < refused_until_ms(oldest);
    return oldest.decided_ms != 0 && !(is_refused && has(Feature::kLastingSkips, store.feature_level()));
  };
  while (recent_.size() > kSkippedKept && may_forget(recent_.front())) recent_.erase(recent_.begin());
  save(store);
}

void SkippedCommands::confirm(store::Store& store, CommandPlace place, std::uint64_t clock_ms) {
  for (Skipped& skipped : recent_) {
    if (skipped.decision.place == place) skipped.decided_ms = std::max<std::uint64_t>(clock_ms, 1);
  }
  save(store);
}

// Returns the time until which retries of a skipped command are refused. The log often holds retries between the
// command and the decision to skip it. If the decision was automatic, no node has applied those retries, so they are
// refused. If an operator decided, clients may have received replies to those retries, so they run.
std::uint64_t SkippedCommands::refused_until_ms(const Skipped& skipped) const {
  if (skipped.decision.place.index <= allowed_through_) return 0;
  if (skipped.decided_ms != 0) return skipped.decided_ms + kRefusedFor_ms;
  return skipped.decision.by_operator ? 0 : ~std::uint64_t{0};
}

const SkippedCommands::Skipped* SkippedCommands::refusal(const CommandHeader& header, Arguments arguments,
                                                         std::uint64_t clock_ms) const {
  std::optional<std::uint64_t> fingerprint;
  for (const Skipped& skipped : recent_) {
    if (skipped.id != header.id || clock_ms >= refused_until_ms(skipped)) continue;
    if (!fingerprint) fingerprint = fingerprint_of(header, arguments);
    if (skipped.fingerprint == *fingerprint) return &skipped;
  }
  // The part of a committed request is never refused.
  const std::optional<std::uint64_t> cause = fingerprint ? cause_of_entry(header.id, arguments, false) : std::nullopt;
  return cause ? refusal(*cause, clock_ms) : nullptr;
}

const SkippedCommands::Skipped* SkippedCommands::refusal(std::uint64_t fingerprint, std::uint64_t clock_ms) const {
  const auto found = std::ranges::find_if(recent_, [&](const Skipped& skipped) {
    const bool spans_shards = skipped.id == CommandId::kShardCommit || skipped.id == CommandId::kShardStep;
    return spans_shards && skipped.fingerprint == fingerprint && clock_ms < refused_until_ms(skipped);
  });
  return found == recent_.end() ? nullptr : &*found;
}

std::uint64_t SkippedCommands::count_refused(std::uint64_t clock_ms) const {
  const auto refused = [&](const Skipped& skipped) { return clock_ms < refused_until_ms(skipped); };
  return static_cast<std::uint64_t>(std::ranges::count_if(recent_, refused));
}

bool SkippedCommands::contains(CommandPlace place) const {
  return std::ranges::any_of(recent_, [&](const Skipped& skipped) { return skipped.decision.place == place; });
}

}  // namespace redraft::replica
