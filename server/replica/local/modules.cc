#include "server/replica/local/modules.h"

#include <algorithm>
#include <string>

#include "server/commands/feature_level.h"
#include "server/replica/local/info_page.h"

namespace redraft::replica::local {

std::span<const commands::BuiltInModule> available_modules(const NodeView& view) {
  if (!has(Feature::kModules, std::max(view.applied_level, view.proposed_level))) return {};
  return commands::kBuiltInModules;
}

void answer_modules(const NodeView& view, resp::Writer& reply) {
  const std::span<const commands::BuiltInModule> modules = available_modules(view);
  reply.array(modules.size());
  for (const commands::BuiltInModule& module : modules) {
    reply.map(4);
    reply.bulk("name");
    reply.bulk(module.name);
    reply.bulk("ver");
    reply.integer(module.version);
    reply.bulk("path");
    reply.bulk("");
    reply.bulk("args");
    reply.array(0);
  }
}

void Info::modules() {
  section("Modules");
  for (const commands::BuiltInModule& module : available_modules(view_)) {
    std::string text = "name=";
    text.append(module.name).append(",ver=").append(std::to_string(module.version));
    field("module", text.append(",api=1,filters=0,usedby=[],using=[],options=[]"));
  }
}

}  // namespace redraft::replica::local
