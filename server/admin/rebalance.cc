#include "server/admin/rebalance.h"

#include <fmt/core.h>

#include <algorithm>
#include <chrono>
#include <set>

#include "server/admin/interruption.h"

namespace redraft::admin {
namespace {

// One rebalance starts only some of its moves if the home shard's leader fails at that moment.
constexpr int kRebalanceRoundsMax = 5;
constexpr std::chrono::seconds kProgressNoteInterval{10};

// Returns a description of each job that has failed or was cancelled.
Result<std::set<std::string>> aborted_jobs(std::vector<Shard>& shards) {
  std::set<std::string> aborted;
  for (Shard& shard : shards) {
    const Result<resp::Reply> jobs =
        shard.cluster ? shard.cluster->call({"CLUSTER", "GETSLOTMIGRATIONS"}) : shard.cluster.error();
    if (!jobs) {
      return refusal(fmt::format("Cannot list the moves of shard {}: {}", shard.summary.id, jobs.error().message));
    }
    for (const resp::Reply& job : jobs->elements) {
      std::map<std::string, std::string> fields;
      for (std::size_t i = 0; i + 1 < job.elements.size(); i += 2)
        fields[job.elements[i].text] = job.elements[i + 1].text;
      if (fields["state"] != "failed" && fields["state"] != "cancelled") continue;
      aborted.insert(fmt::format("The job {} of shard {} {}", fields["name"], shard.summary.id,
                                 fields["state"] == "failed" ? "failed: " + fields["message"] : "was cancelled"));
    }
  }
  return aborted;
}

// The timeout limits the time without progress, because the moves of a large cluster take hours.
Status wait_for_moves(Cluster& contact, double total, Console& console) {
  using std::chrono::steady_clock;
  const tools::Progress progress = console.progress_bar("Moving slots");
  const std::chrono::seconds timeout = contact.endpoint().change_timeout;
  auto progressed_at = steady_clock::now();
  auto noted_at = progressed_at;
  for (double before = total;;) {
    const Result<resp::Reply> reply = contact.call({"INFO", "shards"});
    if (!reply) return reply.error();
    const double left = http::Info(reply->text).number("shard_slots_moving");
    if (left == 0) return Done{};
    total = std::max(total, left);
    progress(static_cast<std::uint64_t>(total - left), static_cast<std::uint64_t>(total));
    const auto now = steady_clock::now();
    if (std::exchange(before, left) != left) progressed_at = now;
    if (now >= noted_at + kProgressNoteInterval) {
      noted_at = now;
      console.note(fmt::format("{:.0f} of {:.0f} slots have moved", total - left, total));
    }
    if (now >= progressed_at + timeout) {
      return refusal(
          fmt::format("No slot has moved for {} s, and {:.0f} are left. The moves continue. See "
                      "redraft-admin status, and run this command again to keep waiting",
                      timeout.count(), left));
    }
    if (Status paused = pause_briefly(); !paused) return paused;
  }
}

}  // namespace

Result<std::uint64_t> rebalance_slots(std::vector<Shard>& shards, Cluster& contact, const Weights& weights,
                                      Console& console) {
  Request request{"CLUSTER", "REBALANCE"};
  for (const Shard& shard : shards) {
    if (!shard.has_leader()) {
      return refusal(fmt::format("No slots were moved, because shard {} has no leader. See redraft-admin status",
                                 shard.summary.id));
    }
    if (const auto weight = weights.find(shard.summary.id); weight != weights.end()) {
      request.insert(request.end(), {"WEIGHT", shard.summary.names.front(), std::to_string(weight->second)});
    }
  }
  const Result<std::set<std::string>> aborted_before = aborted_jobs(shards);
  if (!aborted_before) return aborted_before.error();
  std::uint64_t started = 0;
  for (int round = 0; round < kRebalanceRoundsMax; ++round) {
    const Result<resp::Reply> reply = contact.call(request);
    if (!reply && !reply.error().message.starts_with("ERR Slots are being moved already")) return reply.error();
    const std::uint64_t count = reply ? static_cast<std::uint64_t>(reply->integer) : 0;
    if (reply && count == 0) return started;
    started += count;
    console.note(reply ? fmt::format("Moving {} slots. The moves continue if this command is interrupted", count)
                       : "Waiting for the moves that are already running");
    if (Status moved = wait_for_moves(contact, static_cast<double>(count), console); !moved) return moved.error();
    const Result<std::set<std::string>> aborted = aborted_jobs(shards);
    if (!aborted) return aborted.error();
    for (const std::string& job : *aborted) {
      if (!aborted_before->contains(job)) return refusal(job + ". The slots that have moved stay moved");
    }
  }
  return refusal("The slots are still not balanced. Is someone else moving slots?");
}

}  // namespace redraft::admin
