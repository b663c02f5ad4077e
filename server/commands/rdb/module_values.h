#pragma once

#include <memory>
#include <string>

#include "server/commands/rdb/module_data.h"
#include "server/commands/rdb/reader.h"
#include "server/store/breather.h"
#include "server/store/object.h"

namespace redraft::store {
class Bloom;
class JsonView;
class Store;
}  // namespace redraft::store

// The RDB forms of JSON documents and Bloom filters, which are module values in Redis (docs/internals/rdb-payloads.md).
namespace redraft::rdb {

// Returns why values with this id cannot be loaded, or an empty string if they can.
[[nodiscard]] std::string module_value_error(const ModuleId& id);

// Reads a module's value, from its id to its end mark. Returns nullptr if the value is malformed or unsupported.
[[nodiscard]] std::unique_ptr<store::Object> load_module_value(store::Store& store, Reader& from,
                                                               store::Breather& breather);

// These functions append the type's byte and the value.
void save_bloom(const store::Bloom& filter, std::string& to, store::Breather& breather);
void save_json(store::JsonView document, std::string& to, store::Breather& breather);

}  // namespace redraft::rdb
