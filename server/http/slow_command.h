#pragma once

#include <string>

#include "server/http/info.h"
#include "server/http/reply.h"

// Formats the command of a slow log entry for the status page. `words` is the entry's array of name and arguments.

namespace redraft::http {

// The command as one would type it, with quotes where an argument could be misread.
[[nodiscard]] std::string command_text(const redisReply* words);
// The command's name and the size of each argument, as in "SET <3 bytes> <1 byte>". A second word is shown only if the
// command statistics in `info` list it as a subcommand.
[[nodiscard]] std::string redacted_command_text(const redisReply* words, const Info& info);

}  // namespace redraft::http
