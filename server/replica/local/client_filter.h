#pragma once

#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "server/replica/local/local.h"
#include "server/replica/session.h"
#include "server/replica/state/revocations.h"

namespace redraft::replica::local {

// These return the fields `flags` and `capa` of CLIENT LIST.
[[nodiscard]] std::string client_flags(const Session& session);
[[nodiscard]] std::string_view client_capabilities(const Session& session);

// Selects connections by the options of CLIENT LIST and CLIENT KILL. A connection must match all of them. The filter
// refers to the command's arguments, so it must not outlive the handler.
class ClientFilter {
 public:
  using Condition = std::function<bool(const Session&)>;

  // Parses the arguments after the subcommand. On an error, replies and returns nullopt. `skip_caller` is the default
  // of SKIPME.
  [[nodiscard]] static std::optional<ClientFilter> parse(LocalContext& context, bool skip_caller);
  [[nodiscard]] static bool is_option(std::string_view word);

  [[nodiscard]] bool matches(const Session& session) const;
  // Returns the part of the filter that holds for clients elsewhere, or nothing if it names only clients of this node.
  [[nodiscard]] const std::optional<KillScope>& scope() const { return scope_; }

 private:
  std::map<std::string, Condition> conditions_;  // by option; a repeated option replaces the earlier one
  std::optional<KillScope> scope_;
};

}  // namespace redraft::replica::local
