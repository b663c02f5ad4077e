#include "server/replica/clients/cross_shard/blocking_request.h"

#include <algorithm>
#include <set>

#include "resp/number.h"
#include "server/commands/blocking.h"
#include "server/commands/letter_case.h"
#include "server/commands/shards/key_uses.h"
#include "server/commands/streams.h"
#include "server/replica/clients/cross_shard/cross_shard_plan.h"
#include "server/replica/state/entry_payload.h"

namespace redraft::replica {

using commands::CommandId;

namespace {

// Returns the value of the last BLOCK option of a valid XREAD or XREADGROUP.
std::uint64_t block_option_of(std::span<const std::string> options) {
  std::uint64_t timeout_ms = 0;
  for (std::size_t i = 1; i + 1 < options.size();) {
    const auto is = [&](std::string_view name) { return commands::equals_ignoring_case(options[i], name); };
    if (is("block")) timeout_ms = resp::parse_uint64(options[i + 1]).value_or(0);
    i += is("noack") ? 1U : is("group") ? 3U : 2U;
  }
  return timeout_ms;
}

// Returns true for BLMPOP and BZMPOP, whose timeout and number of keys precede the keys.
bool has_key_count(const commands::Command& command) {
  return command.effect == commands::Effect::kPoppedMany;
}

}  // namespace

bool BlockingRequest::may_block(const commands::Command& command, Arguments arguments) {
  if (command.id == CommandId::kXread || command.id == CommandId::kXreadgroup) return commands::xread_blocks(arguments);
  return command.is(commands::kBlocking);
}

BlockingRequest::BlockingRequest(const commands::Command& command, Arguments arguments, std::uint32_t db)
    : command_(&command), words_(arguments.begin(), arguments.end()), db_(db) {
  commands::find_key_positions(command, arguments, positions_);
}

bool BlockingRequest::moves() const {
  return command_->split == commands::Split::kMove;
}

// Runs the handler with a key of another shard in the place of every key. It finds nothing there and changes nothing.
std::optional<std::uint64_t> BlockingRequest::validate(commands::Context& context) const {
  std::vector<std::string_view> words = arguments();
  const auto foreign = std::ranges::find_if(positions_, [&](std::uint32_t position) {
    return !context.store.shards().slots.serves(store::slot_of(words[position]));
  });
  ensure(foreign != positions_.end(), "a cross-shard request has a key on another shard");
  for (const std::uint32_t position : positions_) words[position] = words_[*foreign];
  context.command = command_;
  context.arguments = words;
  context.db = db_;
  context.may_block = false;
  commands::run_alone(context);
  if (context.reply.out().starts_with("-ERR")) return std::nullopt;
  if (reads_streams()) return block_option_of(std::span(words_).first(positions_.front()));
  return commands::timeout_argument(context, has_key_count(*command_) ? 1 : words.size() - 1);
}

std::vector<std::string_view> BlockingRequest::command_for(Arguments words, std::size_t key) const {
  if (moves()) return {words.begin(), words.end()};
  return commands::with_keys(*command_, words, positions_, std::span(&positions_[key], 1));
}

std::string BlockingRequest::line() const {
  store::Encoder name;
  name.number(db_).number(command_->categories & (commands::kList | commands::kSortedSet | commands::kStream));
  std::set<std::string_view> keys;
  for (std::size_t key = 0; key < key_count(); ++key) {
    if (reads_streams() && words_[id_position(key)] != ">") return {};
    keys.insert(words_[positions_[key]]);
  }
  if (reads_streams()) {
    if (commands::xreadgroup_claims(arguments())) return {};
    name.bytes(commands::xreadgroup_reader(arguments()).group);
  }
  for (const std::string_view key : keys) name.bytes(key);
  return name.take();
}

std::map<ShardId, std::string> BlockingRequest::probes(const store::ShardState& shards) {
  std::map<ShardId, std::string> by_shard;
  const std::vector<std::string_view> words = arguments();
  owners_.clear();
  for (std::size_t key = 0; key < key_count(); ++key) {
    owners_.push_back(owner_of_slot(shards, store::slot_of(words_[positions_[key]])));
    append_command(by_shard[owners_.back()], {.id = command_->id, .db = db_}, command_for(words, key));
  }
  return by_shard;
}

void BlockingRequest::take_answers(const Attempts::Attempt& attempt) {
  std::map<ShardId, std::vector<KeyReadiness>> answers;
  for (const auto& [shard, part] : attempt.parts) answers[shard] = decode_readiness(part.answer->readiness);
  std::map<ShardId, std::size_t> taken;
  readiness_.assign(owners_.size(), {});
  for (std::size_t key = 0; key < owners_.size(); ++key) {
    const std::size_t at = taken[owners_[key]]++;
    if (at < answers[owners_[key]].size()) readiness_[key] = answers[owners_[key]][at];
    if (reads_streams() && !readiness_[key].text.empty()) words_[id_position(key)] = readiness_[key].text;
  }
}

// A pop looks at its keys in order. The stream commands check all keys first, and then read all that have entries.
std::optional<SplitPlan> BlockingRequest::plan(bool has_blocked) const {
  const std::vector<std::string_view> words = arguments();
  std::vector<SplitPlan::Piece> pieces;
  for (std::size_t key = 0; key < readiness_.size(); ++key) {
    const KeyReadiness& found = readiness_[key];
    if (!found.unblocks() && (has_blocked || found.state == KeyReadiness::State::kBlocks)) continue;
    const bool fails = found.state != KeyReadiness::State::kReady;
    if (fails) pieces.clear();
    pieces.push_back({owners_[key], command_for(words, key)});
    if (fails || !reads_streams()) break;
  }
  if (pieces.empty()) return std::nullopt;
  return SplitPlan::of_pieces(*command_, pieces, db_);
}

}  // namespace redraft::replica
