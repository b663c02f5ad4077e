#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace redraft::store {
class Store;
}

// The registry is the replicated part of search: index definitions, aliases and the values of FT.CONFIG. It is in the
// store's search records, so snapshots and digests include it. Error messages are complete error lines for the client.
namespace redraft::search {

struct Definition;

inline constexpr std::size_t kIndexesMax = 10'000;
inline constexpr std::size_t kRegistryBytesMax = std::size_t{4} << 20;
// Client libraries recognize a missing index by the exact text, which differs between commands.
inline constexpr std::string_view kUnknownIndexError = "Unknown index name";

// Returns the name of the index that `name_or_alias` stands for, or nothing if there is none.
[[nodiscard]] std::optional<std::string> resolve_index(const store::Store& store, std::string_view name_or_alias);
// Returns the names of all indexes, sorted.
[[nodiscard]] std::vector<std::string> index_names(const store::Store& store);
// Visits each index with its stored definition, which is equal on all nodes, sorted by name.
void for_each_index(const store::Store& store,
                    const std::function<void(std::string_view name, std::string_view stored)>& visit);
[[nodiscard]] std::optional<std::string_view> stored_definition(const store::Store& store, std::string_view name);
[[nodiscard]] Result<Definition> decode_definition(std::string_view stored);
// Shards that were at different feature levels when an index was created agree on this form of its definition.
[[nodiscard]] std::string without_graph_mark(std::string_view stored);
// Parses the stored definition of an index. Fails if there is none.
[[nodiscard]] Result<Definition> load_definition(const store::Store& store, std::string_view name);

// Returns true for FT.DROPINDEX with DD, and for FT.DROP without KEEPDOCS.
[[nodiscard]] bool drops_documents(std::span<const std::string_view> command);

// Fails for a command that would delete the documents of an index with SKIPINITIALSCAN. Redis keeps the keys that have
// not changed since such an index was created, and the store does not know which those are.
[[nodiscard]] Status check_documents_known(const store::Store& store, std::span<const std::string_view> command);
// Refuses an FT.CREATE or FT.ALTER with LANGUAGE_FIELD or PHONETIC, unless those are `allowed`. The error is the
// first that a parser without these options meets.
[[nodiscard]] Status check_language_options(const store::Store& store, std::span<const std::string_view> command,
                                            bool allowed);

// How an index that gets its first HNSW field answers KNN queries. Without kHnswGraphs, every index is exact.
enum class Hnsw : bool { kExact, kGraph };

// `command` is a whole FT.CREATE, FT.ALTER, FT.DROP, FT.DROPINDEX, FT.CONFIG SET or a command for aliases.
// `check_change` returns what `change_registry` would. A failed change changes nothing. Neither deletes any key.
[[nodiscard]] Status check_change(const store::Store& store, std::span<const std::string_view> command);
[[nodiscard]] Status change_registry(store::Store& store, std::span<const std::string_view> command,
                                     Hnsw hnsw = Hnsw::kGraph);
// Drops all indexes and aliases, as FLUSHALL does.
void drop_indexes(store::Store& store);

// Returns the FT.CREATE and FT.ALIASADD commands that create the registry's indexes and aliases again.
[[nodiscard]] std::vector<std::vector<std::string>> registry_commands(const store::Store& store);

// The whole registry as bytes, which are empty for an empty registry. Equal registries have equal bytes.
[[nodiscard]] std::string encode_registry(const store::Store& store);
// Replaces the registry. An index whose definition stays the same is not rebuilt. Malformed bytes change nothing.
// Without `language_options`, a definition with LANGUAGE_FIELD or PHONETIC is malformed.
[[nodiscard]] Status replace_registry(store::Store& store, std::string_view bytes, bool language_options = true);

}  // namespace redraft::search
