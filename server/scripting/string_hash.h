#pragma once

namespace redraft::scripting {

// Lua 5.1 hashes at most 32 bytes of a string, so creating many strings that differ elsewhere, such as jobs with an id,
// takes quadratic time. While this is enabled on a thread, new strings are hashed whole. That changes the order of
// `pairs`, and a Lua heap with such strings must not be used once it is disabled.
void hash_whole_strings(bool enabled);

}  // namespace redraft::scripting
