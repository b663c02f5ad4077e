#pragma once

#include <chrono>
#include <string>
#include <string_view>
#include <vector>

#include "server/http/info.h"
#include "server/http/reply.h"
#include "server/http/request.h"

namespace redraft::http {

struct Check {
  std::string name;
  std::string error = {};  // empty if the check has passed
  // If false, `?verbose` lists the check only when it has an error or a warning.
  bool always_listed = true;
  std::string warning = {};  // a configured limit that is in effect; it does not fail the check
};

// Returns the checks of /livez, which say whether the process should be restarted. They fail only if the event loop has
// stalled for a minute. A restart does not restore a lost quorum, and a node that is loading or running a long command
// would have to start over.
[[nodiscard]] std::vector<Check> liveness(std::chrono::milliseconds time_since_reply);

// Returns the checks that say whether clients should be sent to this node. /readyz, the metrics and the status page all
// use this one list. `read_error` is the result of a linearizable read, which a follower can serve too.
[[nodiscard]] std::vector<Check> readiness(const Info& info, std::string read_error);
[[nodiscard]] bool all_passed(const std::vector<Check>& checks);
// Returns the commands for the readiness read. The last one is the read itself.
[[nodiscard]] std::vector<Words> readiness_read();
// Returns an empty string if the read has succeeded. `reply` is null if none came in time.
[[nodiscard]] std::string read_error_of(const redisReply* reply);
[[nodiscard]] bool reached_maxclients(const Info& info);
// Returns "has expired", "is not valid yet" or an empty string. `kind` is "server", "client" or "ca".
[[nodiscard]] std::string_view certificate_error(const Info& info, const std::string& kind);

// Returns whether `path` is `probe` itself, or `probe` followed by the name of one check, as in "/livez/loop".
[[nodiscard]] bool is_check(std::string_view path, std::string_view probe);
// Formats the checks as etcd and Kubernetes do, with support for `?verbose` and `?exclude=CHECK`.
[[nodiscard]] Answer report(const std::string& probe, std::vector<Check> checks, const Request& request);

}  // namespace redraft::http
