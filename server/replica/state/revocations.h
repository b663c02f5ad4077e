#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "server/store/store.h"

namespace redraft::replica {

// The facts about a client that a node can check while the client is connected to another node, or to none.
struct ClientLogin {
  std::string_view user;
  std::uint64_t client_id = 0;
  std::string_view address;

  // Returns a text that no other client of the cluster has.
  [[nodiscard]] std::string name() const;
};

// How a CLIENT KILL relates to a client. Of several results, the greatest counts.
enum class KillVerdict : std::uint8_t {
  kSpared,
  kPossible,   // it depends on filters that only the client's own node could check
  kForgotten,  // the record no longer has all kills since the login
  kCertain,
};

// The part of a CLIENT KILL that every node can check. An empty or zero field matches all clients.
struct KillScope {
  static constexpr std::size_t kTextMax = 256;

  std::string user = {};
  std::uint64_t client_id = 0;
  std::string address = {};
  std::string caller = {};  // the ClientLogin::name of the client that has sent the command, which is spared
  bool is_exact = true;     // the command had no further filter

  [[nodiscard]] KillVerdict judge(const ClientLogin& login) const;
  void fields(auto& codec) { codec(user, client_id, address, caller, is_exact); }
  friend bool operator==(const KillScope&, const KillScope&) = default;
};

// The recent CLIENT KILLs of the whole cluster, in the record kRevocations
// (docs/internals/decisions/0042-revocations.md). Their numbers grow.
class Revocations {
 public:
  Revocations() = default;
  [[nodiscard]] static Revocations of(const store::Store& store);
  // Applies the setting kRevoke, whose value is an encoded KillScope.
  static void add(store::Store& store, std::string_view scope, std::uint64_t clock_ms);

  [[nodiscard]] std::uint64_t newest() const { return kills_.empty() ? 0 : kills_.back().number; }
  // Judges a client by the kills whose numbers are above `number`.
  [[nodiscard]] KillVerdict judge(const ClientLogin& login, std::uint64_t number) const;
  // Returns true if the record will soon forget a kill whose number is above `number`.
  [[nodiscard]] bool is_long_past(std::uint64_t number) const;

  void fields(auto& codec) { codec(forgotten_, kills_); }

 private:
  struct Kill {
    std::uint64_t number = 0;
    KillScope scope = {};

    void fields(auto& codec) { codec(number, scope); }
  };

  std::uint64_t forgotten_ = 0;  // the number of the newest kill that was dropped
  std::vector<Kill> kills_;      // oldest first
};

}  // namespace redraft::replica
