#include "server/http/diagnosis.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <set>
#include <utility>

#include "base/check.h"
#include "server/http/health.h"
#include "server/http/members.h"
#include "server/http/proxies.h"
#include "server/http/shards.h"
#include "server/http/units.h"

namespace redraft::http {
namespace {

using Severity = Problem::Severity;

constexpr std::chrono::seconds kNoReplyLimit{6};
constexpr double kFullMemory = 0.9;
constexpr double kFullIndexMemory = 0.8;
constexpr double kLowDiskSpace_bytes = 256.0 * 1024 * 1024;
constexpr double kSlowSync_s = 0.1;
constexpr double kArchiveLate_s = 300;

constexpr auto kWeakSettings = std::to_array<WeakSetting>({
    {"appendfsync", "a power failure of a majority can lose acknowledged writes"},
    {"min-replicas-to-write", "writes are accepted with fewer replicas than the configuration asks for"},
    {"min-replicas-max-lag", "writes are accepted with fewer replicas than the configuration asks for"},
    {"read-mode", "a read can return old data, with a lease only if the clocks drift too far"},
    {"maxmemory-policy", "acknowledged keys are evicted when memory is full", true},
    {"import-mode", "writes see expired keys, and can bring them back", true},
    {"proxy-pipeline-order", "a pipeline keeps its order only within each shard"},
    {"proxy-retry-writes", "writes in flight get -INDOUBT when a leader crashes"},
    {"proxy-publish", "a failover can lose published messages, and closes subscribers"},
    {"audit-interval", "a node with diverged data is not detected"},
});

std::string name_of(const Member& member) {
  return "Node " + member.id + " (" + member.address + ")";
}

std::string advice_for_halt(std::string_view waits_for) {
  if (waits_for == "snapshot")
    return "No action is needed: the node fetches the snapshot of a member that has applied the command.";
  if (waits_for == "members") return "Start the nodes that are down. The command is skipped once all have reported.";
  if (waits_for == "operator") {
    return "The command may have been acknowledged. Remove the cause and restart the nodes, or run CLUSTER POISON "
           "SHOW.";
  }
  return "No action is needed while a quorum is up: the next leader decides whether the command is skipped.";
}

class Diagnosis {
 public:
  explicit Diagnosis(const Observation& seen) : seen_(seen), info_(seen.info), members_(members_of(info_)) {
    voters_ = std::ranges::count_if(members_, &Member::votes);
    up_ = std::ranges::count_if(members_, [](const Member& m) { return m.votes && m.up; });
    has_quorum_ = members_.empty() || up_ > voters_ / 2;
  }

  std::vector<Problem> run() {
    if (seen_.time_since_reply >= kNoReplyLimit || info_.empty() || !seen_.last_error.empty()) {
      check_responsiveness();
    } else {
      of_cluster_ = true;
      check_leadership();
      check_skipped_commands();
      check_members();
      check_versions();
      check_audit();
      check_maxmemory();
      check_search_memory_max();
      check_disk_space();
      check_settings();
      of_cluster_ = false;
      check_settings();
      check_lifecycle();
      check_paths();
      check_levels();
      check_identity();
      check_halt();
      check_resources();
      check_room_for_indexes();
      check_archive();
      check_write_availability();
      check_migration();
      check_ports();
      check_certificates();
      check_readiness();
      if (seen_.includes_others) check_shards();
      if (seen_.includes_others) std::ranges::move(diagnose_proxies(proxies_of(info_)), std::back_inserter(found_));
    }
    std::ranges::stable_sort(found_, std::ranges::greater(), &Problem::severity);
    return std::move(found_);
  }

 private:
  void add(Severity severity, std::string what, std::string advice) {
    ensure(!what.empty() && !advice.empty(), "every problem has a description and advice");
    found_.push_back({severity, std::move(what), std::move(advice), of_cluster_});
  }

  void check_responsiveness() {
    if (seen_.time_since_reply < kNoReplyLimit && seen_.last_error.empty()) return;
    if (seen_.time_since_reply < kNoReplyLimit) {
      return add(Severity::kSevere, "This node is busy: " + seen_.last_error,
                 "If a script runs for too long, SCRIPT KILL ends it.");
    }
    add(Severity::kSevere,
        fmt::format("This node has not answered for {} seconds.", seen_.time_since_reply.count() / 1000),
        "A long command may be running, or the disk may be stalled. Check the server log. The figures below are "
        "stale.");
  }

  void check_lifecycle() {
    if (info_.text("loading") == "1") {
      add(Severity::kNote, fmt::format("This node is loading its data: {} %.", info_.text("loading_loaded_perc")),
          "No action is needed. The node serves clients when it has finished loading.");
    }
    if (info_.number("search_rebuilding") != 0) {
      add(Severity::kNote, "This node is rebuilding its search indexes.",
          "No action is needed. Its searches wait until their index is complete.");
    }
    const std::string_view role = info_.text("raft_role");
    if (role == "removed") {
      add(Severity::kSevere, "This node was removed from its cluster and serves no clients.",
          "Stop the node. To add it again, empty its data directory and start it with --join.");
    }
    if (role == "joining") {
      add(Severity::kNote, "This node is joining a cluster.",
          "If this takes long, check the address given with --join.");
    }
    if (info_.text("raft_shard_state") == "joining" && role != "waiting") {
      add(Severity::kWarning, "This node is in a group that has not joined the other shards yet.",
          "If this takes long, check the address given with --meet. The server log says why the group cannot join.");
    }
    if (info_.text("raft_shard_state") == "left") {
      add(Severity::kSevere, "This node is in a shard that has left its cluster.",
          "Send its clients to another shard, and stop the node.");
    }
    if (info_.text("raft_shard_state") == "detached") {
      add(Severity::kSevere, "This node is in a copy of a shard that is not connected to the other shards.",
          "If the original is lost, send this node CLUSTER MEET with the address of a node of another shard.");
    }
    if (info_.number("raft_stopping") != 0) {
      add(Severity::kSevere, "This node is shutting down.", "Send its clients to another node.");
    }
    if (info_.number("raft_repairing") != 0) {
      add(Severity::kWarning, "This node has lost data, and does not vote until its peers have repaired it.",
          "Keep the other nodes running until then. The server log says what was lost.");
    }
  }

  void check_leadership() {
    if (!has_quorum_) {
      add(Severity::kSevere,
          fmt::format("There is no leader: quorum is lost. {} of {} voters are reachable, and {} are needed.", up_,
                      voters_, voters_ / 2 + 1),
          "No data is lost, but reads and writes fail. Start the nodes that are down. If their disks are permanently "
          "lost, see redraft-admin recover.");
    } else if (info_.number("raft_leader_id") == 0 && !members_.empty()) {
      add(Severity::kSevere, "There is no leader: an election is in progress.",
          "An election takes a second or two. If it takes longer, check the server logs.");
    }
  }

  void check_identity() {
    for (const std::string_view reason : {info_.text("raft_fenced_reason"), info_.text("raft_waiting_reason")}) {
      const std::size_t end = reason.find(". ");
      if (end == std::string_view::npos) continue;
      add(Severity::kSevere, std::string(reason.substr(0, end + 1)), std::string(reason.substr(end + 2)) + ".");
    }
    if (const std::string_view mismatch = info_.text("raft_identity_mismatch"); !mismatch.empty()) {
      add(Severity::kWarning, fmt::format("Identity mismatch: {}.", mismatch),
          "No requests are sent there. Upgrade a shard that is too old. If a shard has lost its data directories, "
          "restore it from a backup. Otherwise correct the addresses, or stop the node that does not belong there.");
    }
  }

  void check_halt() {
    if (info_.text("raft_halted_command") == "(diverged)") {
      add(Severity::kSevere, "This node is halted and serves no data: its data had diverged from the majority's.",
          "No action is needed while another member is up: the node fetches that member's snapshot.");
    } else if (info_.text("raft_halted_waits_for") == "memory") {
      add(Severity::kSevere, "This node is halted and serves no data: it keeps running out of memory.",
          fmt::format("Give it at least {}, restart it, and set maxmemory.",
                      size_text(info_.number("raft_needed_memory_bytes"))));
    } else if (info_.number("raft_halted") != 0) {
      add(Severity::kSevere,
          fmt::format("This node is halted and serves no data: the command '{}' at log index {} crashes it.",
                      info_.text("raft_halted_command"), info_.text("raft_halted_index")),
          advice_for_halt(info_.text("raft_halted_waits_for")));
    }
  }

  void check_skipped_commands() {
    if (info_.number("raft_refused_reads") > 0) {
      add(Severity::kWarning, "A read has crashed a node, and the cluster refuses the same read for an hour.",
          "Please report the bug, with the server log of that node.");
    }
    if (info_.number("raft_refused_commands") > 0) {
      add(Severity::kWarning,
          fmt::format("The cluster has skipped a command that crashes nodes, at log index {}, and refuses the same "
                      "command for an hour.",
                      info_.text("raft_last_skipped_index")),
          "Please report the bug, with the server log and the skipped-*.resp file in the data directory.");
    }
  }

  void check_members() {
    if (!has_quorum_) return;  // the lost quorum is already reported
    const std::ptrdiff_t spare = spare_voters(members_);
    const std::string until_then =
        spare <= 0 ? "Until then, quorum is lost if another node fails."
                   : fmt::format("Until then, the cluster tolerates {}.",
                                 count_text(static_cast<double>(spare), "more failure", "more failures"));
    for (const Member& member : members_) {
      if (!member.up) {
        add(member.votes ? Severity::kWarning : Severity::kNote, name_of(member) + " is down or unreachable.",
            "Start the node; it catches up automatically. " + until_then);
      } else if (member.drained) {
        add(member.votes ? Severity::kWarning : Severity::kNote, name_of(member) + " is drained.",
            fmt::format("Restart the node when its maintenance is done, before you stop another one. {}",
                        spare < 0 ? "Without it there is no quorum, so do not stop it now."
                                  : "It is not ready, and does not count as spare."));
      } else if (!member.degraded_reason.empty()) {
        add(Severity::kWarning, fmt::format("{} is degraded: {}.", name_of(member), member.degraded_reason),
            fmt::format("Check that machine and its network. {}",
                        member.leads ? "Clients are slow while it leads: try redraft-admin leader transfer."
                                     : "The cluster works without waiting for it."));
      } else if (member.receives_snapshot) {
        add(Severity::kNote, name_of(member) + " is receiving a snapshot.",
            "No action is needed. The Raft log no longer has the entries that the node lacks.");
      } else if (!member.self && member.applied_index < seen_.settled_index) {
        add(Severity::kNote,
            fmt::format(
                "{} is catching up: {} to go.", name_of(member),
                count_text(info_.number("raft_commit_index") - member.applied_index, "log entry", "log entries")),
            "If the lag persists, check whether that node's disk or network is slower than those of the others.");
      } else if (!member.votes) {
        add(Severity::kNote, name_of(member) + " is a learner and does not vote.",
            "A new node becomes a voter when it has caught up. A demoted one needs redraft-admin member promote.");
      }
    }
  }

  void check_paths() {
    for (const Member& member : members_) {
      if (member.degraded_path.empty()) continue;
      add(Severity::kWarning,
          fmt::format("This node has a degraded path to node {} ({}): {}.", member.id, member.address,
                      member.degraded_path),
          "Check the network between the two machines.");
    }
  }

  void check_levels() {
    const double required = info_.number("raft_required_level");
    for (const Member& member : members_) {
      if (member.level == 0 || member.level >= required) continue;
      add(Severity::kWarning,
          fmt::format("This node refuses node {} ({}), whose release has feature level {} instead of {}.", member.id,
                      member.address, member.level, required),
          "Upgrade that node.");
    }
  }

  void check_versions() {
    std::set<std::string> versions;
    for (const Member& member : members_) {
      if (!member.version.empty()) versions.insert(member.version);
    }
    if (versions.size() < 2) return;
    add(Severity::kNote, "The nodes run different releases.",
        "Finish the upgrade. redraft-admin upgrade status shows which nodes are old.");
  }

  void check_audit() {
    if (info_.text("raft_audit_state") == "disputed") {
      add(Severity::kSevere, "The nodes' data have diverged, and no quorum agrees on one copy: writes are refused.",
          "Start the nodes that are down, so that a quorum can decide which copy is correct.");
    }
    if (info_.number("raft_audit_differences") > 0) {
      add(Severity::kWarning,
          fmt::format(
              "The consistency check found that node {} had diverged. The node has replaced its data with a peer's.",
              info_.text("raft_audit_last_differed_node")),
          "Look for memory errors in that machine's kernel log.");
    }
  }

  // A value that the operator has configured is a choice, and does not make the cluster unhealthy.
  void check_settings() {
    const auto value_in = [this](std::string_view field, std::string_view name) {
      return info_.find(field) == nullptr ? std::string_view() : info_.find(field)->part(name);
    };
    for (const auto& [name, effect, of_cluster] : kWeakSettings) {
      const std::string_view value = value_in("raft_weak_settings", name);
      if (value.empty() || of_cluster != of_cluster_) continue;
      const bool is_configured = value_in("raft_weak_settings_unconfigured", name).empty();
      add(is_configured ? Severity::kNote : Severity::kWarning,
          fmt::format("{} runs with '{} {}'{}: {}.", of_cluster ? "The cluster" : "This node", name, value,
                      is_configured ? "" : ", against its configuration", effect),
          fmt::format("If that is not intended, {}run CONFIG SET from-config {}.",
                      is_configured ? "change any such line in the configuration and restart the node, or else " : "",
                      name));
    }
  }

  void check_maxmemory() {
    const double limit = info_.number("maxmemory");
    if (limit > 0 && info_.number("used_memory_dataset") > kFullMemory * limit) {
      const bool evicts = info_.text("maxmemory_policy") != "noeviction";
      add(evicts ? Severity::kNote : Severity::kWarning, "The data use more than 90 % of maxmemory.",
          evicts ? fmt::format("No action is needed: keys are evicted by {}.", info_.text("maxmemory_policy"))
                 : "Writes are refused at the limit. Raise maxmemory, delete keys, or choose a maxmemory-policy.");
    }
  }

  void check_search_memory_max() {
    const double used = info_.number("search_used_memory_indexes");
    const double limit = info_.number("search_memory_max");
    const double maxmemory = info_.number("maxmemory");
    if (limit > 0 && used > kFullMemory * limit) {
      add(Severity::kWarning,
          used >= limit ? "search-memory-max is reached: writes that add to a search index are refused."
                        : "The search indexes use more than 90 % of search-memory-max.",
          "Raise search-memory-max, delete documents, or drop an index.");
    } else if (limit == 0 && maxmemory > 0 && used > maxmemory / 4 &&
               used + info_.number("used_memory_dataset") > maxmemory) {
      add(Severity::kWarning, "The data and the search indexes together use more than maxmemory.",
          fmt::format("maxmemory does not count the indexes, which use {}. Set search-memory-max to limit them.",
                      size_text(used)));
    }
  }

  [[nodiscard]] double machine_memory() const { return info_.number("raft_usable_memory_bytes"); }

  void check_room_for_indexes() {
    const double available = info_.number("search_memory_available");
    const double limit = info_.number("search_memory_max");
    if (info_.number("search_abandoned_indexes") != 0) {
      add(Severity::kSevere, "A search index did not fit into this node's memory: its searches fail here.",
          "Drop the index, or add memory and restart the node.");
    } else if (available > 0 && info_.number("search_used_memory_indexes") > kFullIndexMemory * available) {
      add(Severity::kWarning, "The search indexes use more than 80 % of the memory that this node has for them.",
          fmt::format("At {}, the node frees the largest index. Set a lower search-memory-max, or add memory.",
                      size_text(available)));
    }
    if (limit > 0 && machine_memory() > 0 && info_.number("maxmemory") + limit > machine_memory()) {
      add(Severity::kWarning, "maxmemory and search-memory-max together exceed this node's memory.",
          "Lower them, or move to a larger machine.");
    }
  }

  void check_resources() {
    const double data_max = info_.number("raft_data_memory_max");
    const bool maxmemory_is_lower = info_.number("maxmemory") > 0 && info_.number("maxmemory") <= data_max;
    if (data_max > 0 && !maxmemory_is_lower && info_.number("used_memory_dataset") > kFullMemory * data_max) {
      add(Severity::kWarning, "The data use more than 90 % of the memory that this node has for them.",
          fmt::format("Writes are refused at data-memory-max, which is {}. Delete keys, or add memory or a shard.",
                      size_text(data_max)));
    }
    const double machine = machine_memory();
    if (machine > 0 && info_.number("used_memory_rss") > kFullMemory * machine) {
      add(Severity::kWarning, "This node uses more than 90 % of its machine's memory.",
          "The kernel kills the process when memory runs out. Set maxmemory, or move to a larger machine.");
    }
    if (seen_.sync_s > kSlowSync_s) {
      add(Severity::kWarning,
          fmt::format("This node's disk takes {} ms per fsync.", static_cast<int>(seen_.sync_s * 1000)),
          "Every write waits for an fsync on a quorum of nodes. Check what else uses this disk.");
    }
  }

  void check_disk_space() {
    for (const Member& member : members_) {
      if (!member.up || member.disk_bytes == 0) continue;
      if (member.disk_free_bytes > std::max(kLowDiskSpace_bytes, member.disk_bytes / 2)) continue;
      add(Severity::kWarning,
          fmt::format("{} has only {} of free disk space.", name_of(member), size_text(member.disk_free_bytes)),
          fmt::format("Free some space on that volume. The data directory uses {}, and needs more while a snapshot is "
                      "written. A node with a full disk refuses writes.",
                      size_text(member.disk_bytes)));
    }
  }

  void check_write_availability() {
    const std::string_view refused = info_.text("raft_writes_refused");
    if (refused == "disk-full") {
      add(Severity::kSevere, "This node's disk is full: it refuses writes.",
          "Free some space. The node then accepts writes again automatically.");
    } else if (refused == "no-commits") {
      add(Severity::kSevere, "Writes are refused: no quorum of nodes writes the Raft log to disk.",
          "Look for full or stalled disks on the other nodes.");
    } else if (refused == "min-replicas") {
      add(Severity::kSevere, "Writes are refused: fewer replicas are reachable than min-replicas-to-write.",
          "Start the nodes that are down, or lower min-replicas-to-write.");
    } else if (refused == "data-memory-max") {
      add(Severity::kWarning, "data-memory-max is reached: writes that need memory are refused.",
          "Delete keys, add memory or a shard, or set maxmemory with a maxmemory-policy that evicts.");
    } else if (refused == "maxmemory") {
      add(Severity::kWarning, "maxmemory is reached: writes that need memory are refused.",
          "Raise maxmemory, delete keys, or choose a maxmemory-policy.");
    }
    if (info_.number("raft_disk_stalled") != 0) {
      add(Severity::kSevere, "This node's disk is stalled: a sync of the Raft log is overdue.",
          "Look at the kernel log, and at what else uses the disk.");
    }
    if (info_.text("aof_last_bgrewrite_status") == "err") {
      add(Severity::kWarning, "The last snapshot failed.",
          "The server log says why. The Raft log grows until a snapshot succeeds.");
    } else if (info_.text("rdb_last_bgsave_status") == "err") {
      add(Severity::kWarning, "The last save failed, so the RDB file is missing or out of date.",
          "The server log says why. Send BGSAVE again when the cause is removed.");
    }
    if (const std::string_view paused = info_.text("paused_actions"); paused == "all" || paused == "write") {
      add(paused == "all" ? Severity::kSevere : Severity::kWarning,
          paused == "all" ? "All clients are paused by CLIENT PAUSE." : "Writes are paused by CLIENT PAUSE.",
          "Wait for the timeout, or run CLIENT UNPAUSE.");
    }
  }

  void check_migration() {
    if (info_.text("role") != "master") return;
    if (const double left_out = info_.number("master_left_out"); left_out > 0) {
      add(Severity::kWarning,
          fmt::format("The migration has left out {} of the source Redis.",
                      count_text(left_out, "key or command", "keys or commands")),
          "Do not cut over. The server log names them. Remove the cause, empty the cluster and start again.");
    }
    if (info_.text("master_link_status") == "down") {
      add(Severity::kWarning, "The replication link to the source Redis is not up, and clients cannot write.",
          "INFO replication shows the progress or the error. REPLICAOF NO ONE ends the replication.");
    } else if (info_.text("master_link_status") == "up") {
      add(Severity::kNote, "The cluster replicates a Redis, and clients cannot write.",
          "redraft-admin migrate cuts over.");
    }
  }

  void check_ports() {
    if (reached_maxclients(info_)) {
      add(Severity::kSevere, "maxclients is reached: new connections are refused.",
          "Raise maxclients, or look in CLIENT LIST for idle connections.");
    }
    if (const std::string_view error = info_.text("proxy_error"); !error.empty()) {
      add(Severity::kSevere, fmt::format("The proxy port {}.", error),
          "It cannot serve new clients. Check maxclients, the network path to the leader's client port, and that the "
          "nodes accept each other's certificates.");
    }
  }

  void check_certificates() {
    for (const auto& [kind, directive] :
         {std::pair("server", "tls-cert-file"), std::pair("client", "tls-client-cert-file"),
          std::pair("ca", "tls-ca-cert-file")}) {
      const std::string_view error = certificate_error(info_, kind);
      const double left_s = info_.number(fmt::format("tls_{}_cert_expires_in_seconds", kind));
      if (error.empty() && left_s > 0 && left_s < kCertificateExpiresSoon_s) {
        add(Severity::kWarning, fmt::format("A certificate in {} expires in {}.", directive, duration_text(left_s)),
            "Install a new one. The node needs no restart for that.");
      }
      if (error.empty()) continue;
      const bool clients_see_it = std::string_view(kind) == "server" && info_.number("tls_accepts_clients") != 0;
      add(clients_see_it ? Severity::kSevere : Severity::kWarning,
          fmt::format("A certificate in {} {}.", directive, error),
          "New TLS connections that rely on the certificate fail. Install a valid one, or correct the clock.");
    }
    if (const std::string_view error = info_.text("tls_role_error"); !error.empty()) {
      add(Severity::kWarning, fmt::format("TLS connections with other nodes fail: {}.", error),
          "Replace the certificate before you restart another node.");
    }
    if (const std::string_view error = info_.text("tls_reload_error"); !error.empty()) {
      add(Severity::kWarning, fmt::format("The changed certificate files could not be loaded: {}.", error),
          "The node keeps the old certificates, and tries again every tls-auto-reload-interval.");
    }
  }

  // Reports a failing readiness read that no other finding explains.
  void check_readiness() {
    const std::string& error = seen_.read_error;
    const bool starts = info_.text("loading") == "1" || info_.text("raft_role") == "joining";
    if (error.empty() || starts || std::ranges::count(found_, Severity::kSevere, &Problem::severity) > 0) return;
    add(Severity::kSevere, fmt::format("This node cannot serve reads: {}.", error),
        "It may be catching up, or its link to the leader may be slow. If this lasts, look at the server log.");
  }

  void check_shards() {
    if (info_.number("raft_leader_id") == 0) return;  // the reports of other shards come through the leader
    const std::vector<Shard> shards = shards_of(info_);
    for (const std::vector<Problem>& problems : {diagnose_other_shards(shards), diagnose_slots(shards)}) {
      found_.insert(found_.end(), problems.begin(), problems.end());
    }
  }

  void check_archive() {
    const double lag_s = info_.number("archive_lag_seconds");
    if (info_.text("archive_status") == "err") {
      add(Severity::kWarning, "The archive is failing: " + std::string(info_.text("archive_trouble")),
          "Check that archive-dir is mounted, writable and has free space. The node then repairs the archive itself.");
    } else if (lag_s > kArchiveLate_s + 2 * info_.number("archive_interval_seconds")) {
      add(Severity::kWarning, fmt::format("The archive is {} behind.", count_text(lag_s / 60, "minute", "minutes")),
          "The archive's volume is too slow for the write rate, or this node cannot reach the leader.");
    }
    if (const std::string_view units = info_.text("archive_required_by"); !units.empty()) {
      found_.push_back(archive_unit_problem("This node", units));
    }
    if (const double lost = info_.number("archive_lost_files"); lost > 0) {
      add(Severity::kWarning, count_text(lost, "file", "files") + " of the archive became missing or corrupt.",
          "Check the archive's volume. redraft-admin verify lists the ranges that can still be restored.");
    }
    if (const double gaps = info_.number("archive_gaps"); gaps > 0) {
      add(Severity::kNote, fmt::format("The archive has {} in its history.", count_text(gaps, "gap", "gaps")),
          "Another node's archive may cover those times.");
    }
  }

  const Observation& seen_;
  const Info& info_;
  const std::vector<Member> members_;
  bool of_cluster_ = false;  // for the problems that are added next
  std::ptrdiff_t voters_ = 0;
  std::ptrdiff_t up_ = 0;  // voters that are up
  bool has_quorum_ = false;
  std::vector<Problem> found_;
};

}  // namespace

std::span<const WeakSetting> weak_settings() {
  return kWeakSettings;
}

std::vector<Problem> diagnose(const Observation& observation) {
  return Diagnosis(observation).run();
}

std::vector<Problem> diagnose(const History& history, History::Clock::time_point now) {
  return diagnose({.info = history.info(),
                   .read_error = history.read_error().value_or(""),
                   .last_error = history.last_error(),
                   .time_since_reply = history.time_since_reply(now),
                   .settled_index = history.settled_index(),
                   .sync_s = history.sync_s(),
                   .includes_others = true});
}

// A warning would change the exit status of `status`, for which the scripts of a rolling upgrade wait.
Problem archive_unit_problem(std::string_view subject, std::string_view units) {
  return {Problem::Severity::kNote,
          fmt::format("{} cannot start while the archive's volume is missing, because {}.", subject, units),
          "Repeat redraft-admin install on that machine. In a unit of your own, remove the archive from "
          "RequiresMountsFor= and ReadWritePaths=, and add ProtectSystem=full under [Service]."};
}

}  // namespace redraft::http
