#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/commands/acl.h"
#include "server/commands/context.h"
#include "server/store/store.h"

namespace redraft::replica {

class Replies;

// Identifies one state of the catalog. Versions with different homes cannot be compared.
struct CatalogVersion {
  std::string home;         // the Raft cluster id of the home shard
  std::uint64_t index = 0;  // in the home shard's log

  // Returns the version that this shard has adopted last. Its `home` is empty if there is none.
  [[nodiscard]] static CatalogVersion adopted(const store::Store& store);
  [[nodiscard]] bool includes(const CatalogVersion& other) const { return home == other.home && index >= other.index; }
  void fields(auto& codec) { codec(home, index); }
};

// Replaces kAdminRequester in the kCatalog entry of a group that takes the place of a lost shard. That group has gone
// back in time, so it adopts all of another shard's catalog, even if it is the home shard.
inline constexpr std::string_view kReattachRequester = "reattach";

// The users and settings that all shards share. The home shard changes them, and every other shard adopts a whole copy
// with a kCatalog entry, whose arguments are kAdminRequester and the encoded catalog.
struct Catalog {
  struct User {
    std::string name;
    std::uint32_t home_id = 0;  // its id in the home shard, which changes when the user is deleted and created again
    std::string rules;

    void fields(auto& codec) { codec(name, home_id, rules); }
    friend bool operator==(const User&, const User&) = default;
  };

  CatalogVersion version = {};
  std::vector<std::pair<std::string, std::string>> settings = {};
  std::vector<User> users = {};
  std::string scripts = {};  // encoded store::Scripts; only a shard that joins or is reattached adopts them
  std::string indexes = {};  // the definitions of search indexes (search/registry.h), which go with `scripts`

  [[nodiscard]] static Catalog of(const store::Store& store, CatalogVersion version, bool with_scripts = false);
  void fields(auto& codec) { codec(version, settings, users, scripts, store::if_set(indexes)); }
  [[nodiscard]] bool well_formed() const { return !version.home.empty(); }
  // Decodes and validates a catalog that `store` is to adopt. Settings that this release does not know are left out.
  [[nodiscard]] static Result<Catalog> receive(std::string_view bytes, const store::Store& store);

  // Gives `store` the catalog's users and version, and returns the names of the users that have changed. Returns
  // nothing, and changes nothing, if the store has this or a later version or if a user's rules are invalid.
  [[nodiscard]] std::optional<std::vector<std::string>> adopt_users(commands::AclUsers& present, store::Store& store,
                                                                    std::uint8_t level) const;
};

// Copies what `adopt_users` needs to know of the catalog that `from` has adopted last.
void copy_catalog_record(const store::Store& from, store::Store& to);

// Returns the id of a user in the home shard. A user that is deleted and created again gets another one.
[[nodiscard]] std::uint32_t home_user_id(const store::Store& store, std::string_view name);

// Returns true if `name` is a directive that belongs to the catalog, and `value` is in its canonical form.
[[nodiscard]] bool is_catalog_setting(std::string_view name, std::string_view value);

// Refuses a logged change of users or settings, and returns true, if the other shards would not get it. That is so if
// the group has begun to join a cluster, or to leave one, since the change was accepted.
[[nodiscard]] bool refuse_outside_home(commands::Context& context, Replies& replies);

// Applies a kCatalog entry, unless the shard has a later version. The settings that differ are passed to
// `change_settings` as the arguments of a kSetSetting entry.
void adopt_catalog(commands::Context& context, commands::AclUsers& users, Replies& replies,
                   const std::function<void(commands::Context&)>& change_settings);

}  // namespace redraft::replica
