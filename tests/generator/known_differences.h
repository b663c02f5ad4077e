#pragma once

#include "tests/generator/reply_tree.h"
#include "tests/generator/step.h"

namespace redraft::generator {

// The commands that a comparison with a real server leaves out, and why. docs/reference/differences.md lists the
// differences that users can see.

// Whether the command should behave as it does in that server. Valkey gets only its own forms of commands, and a few
// commands that build data for them, because redraft follows Redis where the two disagree.
[[nodiscard]] bool is_comparable(const Words& words, Dialect dialect);
// Whether the command may change data differently in two correct servers, as SPOP does. Such a command runs alone,
// and its keys are deleted afterwards.
[[nodiscard]] bool has_arbitrary_effect(const Words& words);

// The result of a few commands is undefined or known to differ for some data. Returns a read that shows that data, or
// no words for any other command. The command then runs alone, and only if `suits_data` accepts the read's reply.
[[nodiscard]] Words data_probe(const Words& words);
[[nodiscard]] bool suits_data(const Words& probe, const ReplyTree& reply);

}  // namespace redraft::generator
