#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "server/replica/host.h"
#include "server/replica/settings/secrets.h"
#include "server/replica/settings/settings.h"
#include "server/store/store.h"

namespace redraft::replica {

// The key under which nodes sign the tickets of proxied clients (docs/internals/proxy-protocol.md#trust). A client may
// stay connected while the cluster-secret is replaced, so the key is random and replicated. It is stored encrypted
// under each accepted secret, so that a backup does not reveal it.
class TicketKey {
 public:
  TicketKey(Host& host, const Settings& settings) : host_(host), settings_(settings) {}

  // Call it when the stored settings or this node's secrets have changed.
  void adopt(const store::Store& store);
  // Returns an empty string if there is no key yet, or if no secret of this node decrypts it.
  [[nodiscard]] const std::string& get() const { return key_; }
  // Returns a new value for the record kTicketKey if the stored one does not suit this node's secrets. It is returned
  // once in each term. A key is created if this node has none.
  [[nodiscard]] std::optional<std::string> take_update(std::uint64_t term);

 private:
  [[nodiscard]] std::string encrypt(const std::string& key) const;

  Host& host_;
  const Settings& settings_;
  Secrets secrets_;
  std::string record_;
  std::string key_;
  bool is_stored_ = false;  // the record has the key under exactly this node's secrets
  std::uint64_t updated_term_ = 0;
};

}  // namespace redraft::replica
