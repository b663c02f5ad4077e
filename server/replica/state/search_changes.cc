#include "server/replica/state/search_changes.h"

#include <optional>

#include "resp/number.h"
#include "server/commands/search/changes.h"

namespace redraft::replica {

std::vector<std::string> forwarded_search_change(std::uint64_t node, std::uint32_t user, std::uint32_t db,
                                                 std::span<const std::string_view> command) {
  std::vector<std::string> words{std::to_string(node), std::to_string(user), std::to_string(db)};
  words.insert(words.end(), command.begin(), command.end());
  return words;
}

void apply_search_change(StateMachine& state, Replies& replies, commands::Context& context, Ran& ran) {
  const std::span<const std::string_view> words = context.arguments;
  if (words.size() <= kForwardingWords) return context.reply.error("ERR The forwarded command is malformed");
  const std::optional<std::uint64_t> user = resp::parse_uint64(words[1]);
  const std::optional<std::uint64_t> db = resp::parse_uint64(words[2]);
  context.arguments = words.subspan(kForwardingWords);
  const commands::Command* const command = commands::find_command(context.arguments);
  const store::ShardState& shards = context.store.shards();
  const std::size_t begin = context.reply.out().size();
  if (!user || *user > UINT32_MAX || !db || *db >= context.store.database_count() || command == nullptr ||
      !commands::changes_indexes(*command) || !commands::arity_fits(*command, context.arguments.size())) {
    context.reply.error("ERR The forwarded command is malformed");
  } else if (shards.several || shards.phase == store::ShardState::Phase::kJoining) {
    context.reply.error("TRYAGAIN Search indexes cannot change while this shard joins a cluster");
  } else {
    context.user = static_cast<std::uint32_t>(*user);
    context.db = static_cast<std::uint32_t>(*db);
    state.run_unchecked(context, command->id, ran);
  }
  context.arguments = words;
  replies.change_applied(context, std::string_view(context.reply.out()).substr(begin));
}

}  // namespace redraft::replica
