#include <array>
#include <string>
#include <utility>

#include "resp/number.h"
#include "server/commands/table/cluster.h"
#include "server/replica/local/handlers.h"
#include "server/replica/state/debug_poison.h"
#include "server/replica/state/skipped_commands.h"

// Implements CLUSTER POISON and DEBUG POISON, which deal with poison commands: commands that crash the nodes that apply
// them (docs/operate/poison-commands.md).

namespace redraft::replica::local {
namespace {

void show_poison(LocalContext& context) {
  const Result<std::string> loss = context.actions.describe_halt();
  if (!loss) return context.reply.error(loss.error().message);
  const std::uint64_t index = context.actions.view().poison.halted_at.index;
  context.reply.verbatim("txt", "This node is halted before the command at " + *loss +
                                    "\nTo skip it: CLUSTER POISON SKIP " + std::to_string(index));
}

void allow_poison(LocalContext& context) {
  const std::uint64_t index = context.actions.view().poison.last_skipped_index;
  context.actions.allow_poison_reads();
  if (index == 0) return context.reply.ok();
  const std::array settings{std::pair(std::string(SkippedCommands::kAllowedThrough), std::to_string(index))};
  context.actions.set_cluster_settings(context.session, settings);
}

}  // namespace

// CLUSTER POISON SHOW | SKIP index | ALLOW
void cluster_poison(LocalContext& context) {
  const std::size_t count = context.arguments.size();
  if (count == 3 && argument_is(context, 2, "show")) return show_poison(context);
  if (context.in_transaction) return context.reply.error(kNotInTransaction);
  if (count == 3 && argument_is(context, 2, "allow")) return allow_poison(context);
  if (count != 4 || !argument_is(context, 2, "skip")) return context.reply.error(kSyntaxError);
  const std::optional<std::uint64_t> index = resp::parse_uint64(context.arguments[3]);
  if (!index) return context.reply.error(kNotAnInteger);
  context.actions.skip_halting_command(context.session, *index);
}

void debug_poison(LocalContext& context) {
  if (!DebugPoison::parse(context.arguments)) return context.reply.error(kSyntaxError);
  if (context.change != nullptr) return context.change->assign(context.arguments.begin(), context.arguments.end());
  if (context.in_transaction) return context.reply.error(kNotInTransaction);
  context.actions.log_poison(context.session, context.arguments);
}

}  // namespace redraft::replica::local
