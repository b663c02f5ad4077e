#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "resp/reply_reader.h"
#include "resp/writer.h"
#include "server/proxy_protocol/fields.h"

// A node's replies to the requests of a proxy (docs/internals/proxy-protocol.md).

namespace redraft::protocol {

// ---- Simple strings. A node writes them with `to_line`.

template <class Reply>
[[nodiscard]] std::optional<Reply> parse_simple(std::string_view reply) {
  return reply.starts_with('+') ? from_line<Reply>(reply.substr(1)) : std::nullopt;
}

struct Challenge {
  static constexpr std::string_view kName = "CHALLENGE";
  static constexpr std::string_view kLinks = "LINK";
  std::string_view challenge;
  std::string_view offer = kLinks;
  bool has_extended_frames = true;  // a proxy refuses a node that lacks this field or the offer
  static auto fields(auto& self) { return std::tie(self.challenge, self.offer, self.has_extended_frames); }
};

// Returns the text that "proxy" or "node" signs.
[[nodiscard]] std::string text_to_sign(std::string_view signer, std::string_view challenge, std::string_view claim);

// The reply to OpenLink, WatchCluster and OpenRelay.
struct Opened {
  std::string_view purpose;                        // the name of the request
  std::optional<std::string_view> signature = {};  // if the request had a proof
  static auto fields(auto& self) { return std::tie(self.purpose, self.signature); }
};

// The reply to AttachClient.
struct Attached {
  static constexpr std::uint64_t kVersion = 5;

  std::uint64_t term = 0;
  std::uint64_t client_id = 0;
  bool authenticated = false;
  std::uint64_t wall_ms = 0;
  std::uint64_t version = 0;
  // For a standalone proxy, the ticket for the client's id.
  std::optional<std::string> credential = {};
  static auto fields(auto& self) {
    return std::tie(self.term, self.client_id, self.authenticated, self.wall_ms, self.version, self.credential);
  }
};

struct SessionBegun {
  static constexpr std::string_view kName = "SESSION";
  std::uint64_t term = 0;  // 0 if the leader offers no session
  std::uint64_t connection = 0;
  std::uint64_t last_request = 0;  // the number of the last request before the session
  bool renames_commands = false;
  bool may_defer = false;
  std::optional<std::uint64_t> ticket = {};
  // Whether PUBLISH is a write of the session. It requires `ticket` to be set, if only to 0.
  std::optional<bool> logs_publish = {};
  static auto fields(auto& self) {
    return std::tie(self.term, self.connection, self.last_request, self.renames_commands, self.may_defer, self.ticket,
                    self.logs_publish);
  }
};

// The integer reply to RestoreWatches and CheckWatched.
enum class WatchCheck : std::uint8_t { kUnchanged, kChanged, kLeaderAborts };
// An error counts as kChanged.
[[nodiscard]] WatchCheck parse_watch_check(std::string_view reply);

// ---- The reply to AskView

// A group, written "shard:cluster:group", and the lowest feature level that its leader may have.
struct Identity {
  std::string text;
  std::uint64_t level = 0;
  static auto fields(auto& self) { return std::tie(self.text, self.level); }

  [[nodiscard]] static std::uint32_t shard_in(std::string_view text);
  [[nodiscard]] static std::string_view group_in(std::string_view text) { return text.substr(text.rfind(':') + 1); }
  [[nodiscard]] std::string_view group() const { return group_in(text); }
};

struct Routes {
  struct Shard {
    std::uint32_t id = 0;
    std::uint64_t term = 0;
    std::string leader;  // host:port
    static auto fields(auto& self) { return std::tie(self.id, self.term, self.leader); }
  };
  // Consecutive slots with one owner. They begin after the previous run.
  struct SlotRun {
    std::uint32_t last_slot = 0;
    std::uint32_t owner = 0;
    static auto fields(auto& self) { return std::tie(self.last_slot, self.owner); }
  };

  std::uint32_t self = 0;  // the shard of the node that answers
  std::uint32_t home = 0;
  bool orders_across_shards = true;
  std::uint64_t idle_timeout_s = 0;
  std::vector<Shard> shards = {};
  std::vector<SlotRun> slots = {};
};

// One node's view of the cluster. All addresses are host:port.
struct View {
  struct Leader {
    std::uint64_t term = 0;
    bool is_this_node = false;
    std::string address;
    static auto fields(auto& self) { return std::tie(self.term, self.is_this_node, self.address); }
  };

  std::optional<Leader> leader;      // of the node's group
  std::optional<Routes> routes;      // unset without shards
  std::vector<Identity> identities;  // first that of the node's group, and then those of the other shards
  std::uint64_t election_timeout_ms = 0;
  bool is_home = false;    // the node is a member of the home shard, or of a cluster without shards
  std::string home_nodes;  // separated by spaces; a node of another shard names only the leader
  // The members of the node's group that it reaches, and the node itself, separated by spaces.
  std::string live_members;
  // The node accepts ConfirmMark, and as a follower it would be a quorum with its leader.
  bool confirms_marks = false;
  std::uint64_t leader_round_trip_us = 0;  // from the node; 0 if it leads, or does not know
  bool relays = false;                     // the node accepts OpenRelay
  // The groups that the node's group has replaced while it had no other shards, separated by spaces. Release 0.6.0
  // names none.
  std::string replaced_groups;

  void write(resp::Writer& reply) const;
  [[nodiscard]] static std::optional<View> parse(const resp::Reply& reply);
  // Returns the node's group, or an empty string if it has none.
  [[nodiscard]] std::string_view group() const { return identities.empty() ? "" : identities.front().group(); }
  // Returns the node's group if that is the home shard, and otherwise an empty string.
  [[nodiscard]] std::string_view home_group() const;
};

}  // namespace redraft::protocol
