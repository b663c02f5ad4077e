#include "server/replica/local/modules.h"

#include <string>

#include "server/commands/modules.h"
#include "server/replica/local/info_page.h"

namespace redraft::replica::local {

void answer_modules(resp::Writer& reply) {
  reply.array(commands::kBuiltInModules.size());
  for (const commands::BuiltInModule& module : commands::kBuiltInModules) {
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
  for (const commands::BuiltInModule& module : commands::kBuiltInModules) {
    std::string text = "name=";
    text.append(module.name).append(",ver=").append(std::to_string(module.version));
    field("module", text.append(",api=1,filters=0,usedby=[],using=[],options=[]"));
  }
}

}  // namespace redraft::replica::local
