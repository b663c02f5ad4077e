#pragma once

#include <string>
#include <vector>

#include "base/result.h"
#include "server/json/edits.h"
#include "server/json/value.h"

namespace redraft::json {

// JSON Merge Patch (RFC 7396). The patch must be in one piece and outlive the edits.

// Adds the edits that merge the patch into each target. A target inside another is patched first. A patch that is null
// removes a target that is an object's member.
[[nodiscard]] Status merge(std::vector<Value> targets, const Value& patch, Edits& edits);

// Appends the result of merging the patch into nothing, which is the patch without its null members.
void append_merged(const Value& patch, std::string& to, Budget& budget);

}  // namespace redraft::json
