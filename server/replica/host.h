#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "base/shared_bytes.h"
#include "server/replica/process_view.h"
#include "server/replica/proxy_mode.h"
#include "server/replica/server_call.h"
#include "server/replica/source_view.h"

namespace redraft::replica {

class ApplyRecord;
class ArchiveFeed;
class Session;
class Settings;
struct DiskRequest;
struct BulkRequest;

enum class LogLevel : std::uint8_t { kDebug, kVerbose, kNotice, kWarning };

// How DEBUG POISON ends the process.
enum class CrashKind : std::uint8_t { kAbort, kSegfault, kKill };

// Both clocks as the host read them just now. A replica reads none itself.
struct Time {
  std::uint64_t monotonic_us = 0;  // counts suspended time too (CLOCK_BOOTTIME), so that a frozen process notices
  std::uint64_t wall_ms = 0;       // Unix time; may jump
};

// One message to a peer: header bytes, then payloads, written back to back by one gather write behind a length prefix
// that the host puts in front.
struct Frame {
  std::string header;
  std::vector<SharedBytes> payloads;
};

// The two connections to a peer: votes, appends and heartbeats must never queue behind snapshot chunks.
enum class Lane : std::uint8_t { kControl, kBulk };

// One accepted or dialled peer connection, for as long as it lives. Chosen by the host, never reused.
struct LinkId {
  std::uint64_t value = 0;
  friend auto operator<=>(LinkId, LinkId) = default;
};

// A frame without payloads that tells the peer at the other end of `link` that this node is alive.
struct Keepalive {
  LinkId link;
  std::string header;
};

struct PeerAddress {
  std::uint64_t node = 0;
  std::string host;
  std::uint16_t peer_port = 0;
  friend bool operator==(const PeerAddress&, const PeerAddress&) = default;
};

// The kernel's counters of one peer connection.
struct LinkCounters {
  std::uint64_t sent_segments = 0;
  std::uint64_t lost_segments = 0;  // those that were retransmitted, and had not just been late
  std::uint64_t bytes = 0;          // sent and received
};

// How this process has been scheduled since it started.
struct CpuCounters {
  std::uint64_t timers = 0;       // the wakeups that a thread with almost no work has asked for
  std::uint64_t late_timers = 0;  // those that came late or not at all
  std::uint64_t running_us = 0;   // the time in which the event loop has run
  std::uint64_t waiting_us = 0;   // the time in which it has waited for a CPU
  std::uint64_t process_us = 0;   // the CPU time of all threads
};

// The state that a read saw: that of entry `index`, or in the middle of its apply that after so many of its commands.
struct ReadPlace {
  static constexpr std::uint64_t kWhole = ~std::uint64_t{0};
  std::uint64_t index = 0;
  std::uint64_t commands = kWhole;
  std::uint64_t clock_ms = 0;
};

// What a replica asks of the world. The libuv server and the simulator are its two implementations. No function here
// calls back into the replica before it returns, but for `pump`.
class Host {
 public:
  virtual ~Host() = default;

  // Clients. The session's `output()` has bytes; the host writes them at the end of the turn (and after `pump`
  // nothing).
  virtual void output_ready(Session& session) = 0;
  // What all clients together have been answered and have not read yet, as it was at the end of the last turn.
  [[nodiscard]] virtual std::size_t unsent_to_clients() const { return 0; }
  // Writes what is in `output()`, then closes; `Replica::client_closed` follows in a later turn.
  virtual void close_client(Session& session) = 0;
  // Stop and resume calling `Replica::client_input`; bytes already handed over stay with the session.
  virtual void pause_reading(Session& session) = 0;
  virtual void resume_reading(Session& session) = 0;
  virtual void set_proxy_mode(ProxyMode /*mode*/) {}
  // Returns true while the proxy has dismissed clients, or the last replies of any dismissed client are in transit.
  [[nodiscard]] virtual bool clients_are_leaving() const { return false; }

  // Peers. The host dials every address given here (both lanes, with backoff) and drops links to others. `node` is only
  // a name for what is dialled: an address whose node is not known has one above every node's id (see kContactBase).
  virtual void set_peers(std::span<const PeerAddress> peers) = 0;
  // The link is up: queue the frame. False when it is gone; Raft sends again by itself.
  virtual bool send(LinkId link, Frame frame) = 0;
  // Bytes handed to `send` and not yet taken by the kernel: the per-peer budget looks at it.
  [[nodiscard]] virtual std::size_t unsent_bytes(LinkId link) const = 0;
  virtual void close_link(LinkId link) = 0;
  [[nodiscard]] virtual LinkCounters link_counters(LinkId) const { return {}; }
  // Replaces the frames that the host may send by itself, at any time, while the replica is busy and does not call
  // `pump` (docs/internals/decisions/0020-keepalives.md). Some of the links may be closed by then.
  virtual void set_keepalives(std::vector<Keepalive> /*keepalives*/) {}
  // This machine's own address on the link, without a port; empty if it has none to tell. How a node that is bound to
  // every address learns where others find it.
  [[nodiscard]] virtual std::string local_host(LinkId) const { return {}; }
  // The other end's.
  [[nodiscard]] virtual std::string remote_host(LinkId) const { return {}; }
  // Whether this machine has that address; a host that cannot tell says yes.
  [[nodiscard]] virtual bool has_address(const std::string& /*host*/) const { return true; }
  // Why the last attempt to reach that peer failed, as words for the operator; empty if this host does not say.
  [[nodiscard]] virtual std::string dial_trouble(std::uint64_t /*node*/) const { return {}; }

  // The health of the machine (docs/internals/decisions/0041-degraded-nodes.md).
  [[nodiscard]] virtual CpuCounters read_cpu_counters() { return {}; }
  // Starts to measure how much of a CPU this process could get, with a thread that spins for a moment.
  virtual void start_cpu_trial() {}
  // Returns that share in percent, once, when the trial has ended.
  [[nodiscard]] virtual std::optional<std::uint64_t> take_cpu_trial() { return std::nullopt; }
  // Returns the id of this node's leader if a relay has failed to reach it since the last call, or else 0.
  [[nodiscard]] virtual std::uint64_t take_unreachable_leader() { return 0; }

  // Calls another server of Redis's protocol; `Replica::call_done` follows. False when this host reaches none.
  [[nodiscard]] virtual bool call(ServerCall) { return false; }

  // This node leads, and the cluster's data are that server's ("host port"): what it writes is to come into the log by
  // a connection of this host's own (CLUSTER REPLICATED). Empty: no more.
  virtual void follow_source(const std::string& /*source*/, std::uint32_t /*databases*/) {}
  [[nodiscard]] virtual local::SourceView source() const { return {}; }
  // Null without `archive-dir`.
  [[nodiscard]] virtual ArchiveFeed* archive() const { return nullptr; }

  // Disk. Executed in order by one `Storage` off the loop; `Replica::disk_done` follows for each.
  virtual void submit(DiskRequest request) = 0;
  // Snapshot files: long work that must not delay the log. In order; `Replica::bulk_done` follows for each.
  virtual void submit(BulkRequest request) = 0;

  // The record of this process, in memory that outlives it; null if this host has none. Asked once, at the start.
  [[nodiscard]] virtual ApplyRecord* apply_record() { return nullptr; }
  // DEBUG POISON is being applied, or a read has met its word. Returns only if this host lets the process survive.
  virtual void crash(CrashKind /*kind*/) {}

  // Serves peers, disk completions and timers without applying anything: called about every millisecond by long work.
  virtual void pump() = 0;
  // Called by a script that has run for long already, after `pump`: reads what clients have sent and accepts new ones,
  // now and not in their turn, for a replica that answers BUSY to nearly everything. Calls back into the replica, as
  // `pump` does. A host without real clients need not.
  virtual void serve_busy_clients() {}
  // The next `Replica::advance` must come no later than this (CLOCK_BOOTTIME, microseconds).
  virtual void wake_at(std::uint64_t monotonic_us) = 0;
  // CLOCK_BOOTTIME as it is now, where `Replica::advance` has that of the turn's begin: what a lease is judged by, and
  // how much one turn does (slice.h). 0: this host tells no other, no lease is believed, and a turn does everything.
  [[nodiscard]] virtual std::uint64_t monotonic_us() const { return 0; }
  // For measuring how long something took, never for deciding anything. Nanoseconds since whenever.
  [[nodiscard]] virtual std::uint64_t measure_ns() const { return 0; }
  // A client's request of that number (its place on the connection, from 1) was a read and ran there. For those who
  // check from outside that all replies fit one order; where writes took effect, the log tells.
  virtual void read_ran(const Session&, std::uint64_t /*number*/, const ReadPlace&) {}
  // For nonces and seeds; from the operating system, or from the simulator's seed.
  virtual void random_bytes(std::span<char> into) = 0;
  // One line for the operator.
  virtual void log(LogLevel level, const std::string& line) = 0;
  // Returns the operating system's statistics for this process. Measuring its memory takes many system calls.
  [[nodiscard]] virtual local::ProcessView process() const = 0;
  // Renews the other figures of an earlier result of `process`, which is cheap.
  virtual void update_process(local::ProcessView& /*view*/) const {}
  // The text of MEMORY MALLOC-STATS; empty if the allocator has none.
  [[nodiscard]] virtual std::string allocator_report() const { return {}; }
  // CONFIG REWRITE's file: written to a temporary name, synced, renamed. Errors are whole error lines for the client.
  [[nodiscard]] virtual Status write_config_file(const std::string& path, const std::string& text) = 0;
  [[nodiscard]] virtual std::optional<std::string> read_config_file(const std::string& path) = 0;
  // Returns the configuration that a restart would read now. Returns null if its files are unchanged or have a mistake.
  [[nodiscard]] virtual const Settings* edited_configuration() { return nullptr; }
  // CONFIG SET wants these directives to be as they are now. An error is what its client is told, and they change back.
  [[nodiscard]] virtual Status try_settings(std::span<const std::string_view> /*changed*/) { return Done{}; }
  // CONFIG SET changed a directive that the host acts upon (maxclients, timeout, loglevel...).
  virtual void setting_changed(std::string_view name) = 0;
  // The replica is done (SHUTDOWN, removal); pending output is written first.
  virtual void stop(int exit_status) = 0;
};

}  // namespace redraft::replica
