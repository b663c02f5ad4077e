#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "resp/writer.h"
#include "server/commands/effects.h"
#include "server/replica/clients/replication_backlog.h"
#include "server/replica/host.h"
#include "server/replica/local/actions.h"
#include "server/replica/session.h"
#include "server/replica/settings.h"

namespace redraft::replica {

class Clients;
class Group;
struct BulkDone;

// Redis servers that copy this node by Redis's own protocol (redis.io/docs/management/replication), and whoever wants a
// dump alone, as `redis-cli --rdb`. Each gets the state at one index as an RDB file, made of a snapshot while it is
// read, then what every later entry does. One that is too slow is cut off: nobody waits for it, and nothing but the
// stream's newest bytes is kept for it.
class RedisReplicas {
 public:
  // All outlive this.
  RedisReplicas(Clients& clients, Group& group, Host& host, const Settings& settings, const Time& now)
      : clients_(clients), group_(group), host_(host), settings_(settings), now_(now) {}

  // REPLCONF's names and values. No answer to an ACK.
  void configure(Session& session, std::span<const std::string_view> options, resp::Writer& reply);
  // SYNC; PSYNC with the stream and the offset that the other has.
  void sync(Session& session, std::optional<local::StreamPosition> has, resp::Writer& reply);
  void closed(const Session& session);

  void turn();
  [[nodiscard]] bool awaits_snapshot() const;
  [[nodiscard]] bool busy() const;
  void snapshot_over(bool failed);
  void dumped(const BulkDone& done);
  // By a snapshot from a leader: the stream has a gap.
  void state_replaced();

  [[nodiscard]] commands::Effects* effects() { return effects_.watching() ? &effects_ : nullptr; }
  [[nodiscard]] std::vector<local::RedisReplicaView> view() const;

 private:
  enum class Stage : std::uint8_t {
    kGreeting,    // has sent REPLCONF
    kConfirming,  // waits until this node has applied everything that was acknowledged before the request
    kWaiting,     // for a snapshot to begin
    kSnapshot,    // which is being taken
    kMeasured,    // the dump's size has to be known first
    kDump,
    kLoading,  // has all of it, and has not said so
    kOnline,
  };
  struct Replica {
    Session* session = nullptr;
    Stage stage = Stage::kGreeting;
    bool takes_mark = false;    // capa eof: the dump may end with a mark instead of having a size
    bool takes_pieces = false;  // capa pieces, which is ours: bulk strings, an empty one at the end, errors at any time
    bool takes_stale = false;   // capa stale, which is ours: whatever this node has will do
    bool resumes = false;       // PSYNC, not SYNC
    bool dump_only = false;
    bool functions_only = false;  // rdb-filter-only functions
    SnapshotDump::Form form = SnapshotDump::Form::kRdb;
    std::string port;
    std::string address;
    std::uint64_t offset = 0;  // of the stream, from where on it has nothing
    std::uint64_t acknowledged = 0;
    std::uint64_t heard_us = 0;
    std::uint64_t behind_since_us = 0;  // past the soft limit
    std::uint64_t snapshot = 0;
    std::uint64_t size = 0;
    std::string mark;
    bool asked = false;  // for the dump's next piece
    // With Stage::kConfirming: the first ReadIndex round after the request, when a round was last joined, and this
    // node's progress.
    std::uint64_t round = 0;
    std::uint64_t joined_us = 0;
    std::uint64_t applied_index = 0;
    std::uint64_t progress_us = 0;
  };

  [[nodiscard]] std::uint64_t number(std::string_view setting) const;
  void confirm(Replica& replica);
  void begin_snapshot();
  void begin_dump(Replica& replica);
  void end_dump(Replica& replica);
  void go_on(Replica& replica);
  void write(Replica& replica, std::string_view bytes);
  void each_second();
  [[nodiscard]] bool too_slow(Replica& replica);
  void cut_off(const Replica& replica, std::string_view why);
  void shorten_backlog();
  void end_stream();
  [[nodiscard]] std::string random_name();

  Clients& clients_;
  Group& group_;
  Host& host_;
  const Settings& settings_;
  const Time& now_;
  std::map<std::uint64_t, Replica> replicas_;  // by session
  std::string stream_;                         // its name; another one after each gap
  ReplicationBacklog backlog_;
  commands::Effects effects_{[this](std::string_view bytes) { backlog_.append(bytes); }};
  std::uint64_t last_second_us_ = 0;
  std::uint64_t last_ping_us_ = 0;
  std::uint64_t left_us_ = 0;  // when the last replica that had been online went; 0: there is one, or never was
};

}  // namespace redraft::replica
