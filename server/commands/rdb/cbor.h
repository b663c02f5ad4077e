#pragma once

#include <string_view>

#include "server/json/builder.h"
#include "server/store/breather.h"

namespace redraft::rdb {

// Passes one CBOR item (RFC 8949) to `to`. Typed arrays (RFC 8746) become arrays of numbers. Returns false if the item
// is malformed, is followed by more bytes, or has no JSON equivalent.
[[nodiscard]] bool read_cbor(std::string_view bytes, json::Builder& to, store::Steps& steps);

}  // namespace redraft::rdb
