#pragma once

#include <span>

#include "resp/writer.h"
#include "server/commands/modules.h"
#include "server/replica/local/node_view.h"

namespace redraft::replica::local {

// Returns the built-in modules, or none while the cluster's feature level lacks their commands.
[[nodiscard]] std::span<const commands::BuiltInModule> available_modules(const NodeView& view);
// Writes the list of modules as MODULE LIST and HELLO show it.
void answer_modules(const NodeView& view, resp::Writer& reply);

}  // namespace redraft::replica::local
