#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "server/replica/peers/address_book.h"
#include "server/replica/peers/link_table.h"
#include "server/replica/peers/member_address.h"

namespace redraft::replica {

// Nodes are dialled for shard links under numbers that start at this value.
inline constexpr std::uint64_t kShardDialBase = kContactBase + (std::uint64_t{1} << 62U);

// The links that carry messages between shards. Peers authenticates them; this class dials, splits large messages into
// pieces, bounds the queues, and collects what arrives until the owner asks for it. Unlike the links within a group,
// they carry messages in both directions.
class ShardLinks {
 public:
  // A larger message is sent in pieces, and should use the bulk lane.
  static constexpr std::size_t kPieceSize = std::size_t{128} << 10;

  struct Event {
    enum class Kind : std::uint8_t { kUp, kMessage, kDown, kWrongSecret };
    Kind kind = Kind::kMessage;
    LinkId link;                // 0 if an attempt to dial has failed
    std::uint64_t dialled = 0;  // the number from `dial`; 0 on an incoming link
    // The remaining fields are set for messages only.
    bool same_group = false;
    std::string address = {};  // as advertised by the sender
    std::string message = {};
    std::string group = {};  // the id of the sender's group, in hexadecimal, as its handshake has proven
  };

  ShardLinks(Host& host, AddressBook& addresses) : host_(host), addresses_(addresses) {}

  // Keeps both lanes to `address` connected until `drop`, and returns the number that identifies them.
  [[nodiscard]] std::uint64_t dial(const MemberAddress& address);
  void drop(std::uint64_t dialled);
  [[nodiscard]] std::optional<LinkId> link(std::uint64_t dialled, Lane lane) const;

  // Queues a message. Returns false if the link is gone or its queue is full. The bulk lane keeps the order of
  // messages. On the control lane, small messages overtake large ones.
  bool send(LinkId link, std::string message);
  // Passes queued pieces to the host, as far as its buffers have room.
  void flush();
  [[nodiscard]] bool has_queued() const { return queued_bytes_ != 0; }
  [[nodiscard]] bool has_queued(LinkId link) const { return links_.contains(link) && !links_.at(link).queue.empty(); }

  [[nodiscard]] bool has_events() const { return !events_.empty(); }
  [[nodiscard]] std::deque<Event> take_events();

  // ---- Events that Peers passes on
  void link_ready(const PeerLink& link, bool same_group);
  // Returns false if the frame is not valid on a shard link.
  [[nodiscard]] bool receive(const PeerLink& link, char kind, std::string_view body);
  void link_unproven(std::uint64_t dialled);
  void link_closed(LinkId link, std::uint64_t dialled);

 private:
  struct Link {
    Lane lane = Lane::kControl;
    std::uint64_t dialled = 0;
    bool same_group = false;
    std::deque<std::string> queue = {};
    std::size_t sent = 0;          // of the first message in the queue
    std::size_t queued_bytes = 0;  // not passed to the host yet
    std::string incoming = {};     // the pieces of a message that is not complete yet
  };

  void flush(LinkId id, Link& link);

  Host& host_;
  AddressBook& addresses_;
  std::map<LinkId, Link> links_;
  std::map<std::pair<std::uint64_t, Lane>, LinkId> dialled_;
  std::deque<Event> events_;
  std::size_t event_bytes_ = 0;
  std::size_t queued_bytes_ = 0;
  std::uint64_t next_dial_ = kShardDialBase;
};

}  // namespace redraft::replica
