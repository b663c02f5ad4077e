#include "server/admin/rebalance.h"

#include <fmt/core.h>

#include <algorithm>
#include <chrono>
#include <cmath>
#include <set>

#include "server/client/wait.h"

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
  auto noted_at = steady_clock::now();
  double before = total;
  client::Wait wait(timeout);
  return wait.until([&]() -> Status {
    const Result<http::Info> map = contact.info("shards");
    if (!map) return map.error();
    const double left = map->number("shard_slots_moving");
    if (left == 0) return Done{};
    total = std::max(total, left);
    progress(static_cast<std::uint64_t>(total - left), static_cast<std::uint64_t>(total));
    const auto now = steady_clock::now();
    if (std::exchange(before, left) != left) wait.progressed();
    if (now >= noted_at + kProgressNoteInterval) {
      noted_at = now;
      console.note(fmt::format("{:.0f} of {:.0f} slots have moved", total - left, total));
    }
    return client::not_yet(
        fmt::format("No slot has moved for {} s, and {:.0f} are left. The moves continue. See "
                    "redraft-admin status, and run this command again to keep waiting",
                    timeout.count(), left));
  });
}

Result<store::SlotSet> free_slots(Cluster& contact, const std::vector<Shard>& shards) {
  const auto owned = slots_by_shard(contact, shards);
  if (!owned) return owned.error();
  return owned->at(0);
}

}  // namespace

Result<std::uint64_t> assign_free_slots(std::vector<Shard>& shards, Cluster& contact, const Weights& weights,
                                        Console& console) {
  const Result<store::SlotSet> unassigned = free_slots(contact, shards);
  if (!unassigned) return unassigned.error();
  if (unassigned->empty()) return std::uint64_t{0};
  const auto weight_of = [&](const Shard& shard) {
    return static_cast<double>(weights.contains(shard.summary.id) ? weights.at(shard.summary.id) : 1);
  };
  double total_weight = 0;
  for (const Shard& shard : shards) {
    if (!shard.has_leader()) {
      return refusal(fmt::format("No slots were assigned, because shard {} has no leader. See redraft-admin status",
                                 shard.summary.id));
    }
    total_weight += weight_of(shard);
  }
  if (total_weight == 0) return refusal("No slots were assigned, because all weights are 0");
  const Status confirmed = console.confirm(fmt::format(
      "This assigns {} slots that no shard owns, without keys. If they are those of a lost shard, redraft-admin shard "
      "restore cannot bring its keys back afterwards.",
      unassigned->count()));
  if (!confirmed) return confirmed.error();
  const std::vector<std::uint32_t> slots = unassigned->slots();
  std::size_t next = 0;
  // The shares are rounded up, so together they have room for all slots.
  for (Shard& shard : shards) {
    const double lack = std::ceil(store::kSlotCount * weight_of(shard) / total_weight) - shard.summary.slots;
    store::SlotSet given;
    for (std::size_t count = 0; static_cast<double>(count) < lack && next < slots.size(); ++count) {
      given.add(slots[next++]);
    }
    if (given.empty()) continue;
    Request request{"CLUSTER", "ADDSLOTSRANGE"};
    for (const store::SlotSet::Range& range : given.ranges()) {
      request.insert(request.end(), {std::to_string(range.first), std::to_string(range.last)});
    }
    if (const Result<resp::Reply> reply = shard.cluster->call(request); !reply) {
      return refusal(fmt::format("Cannot assign slots to shard {}: {}", shard.summary.id, reply.error().message));
    }
    console.note(fmt::format("Assigned {} slots to shard {}", given.count(), shard.summary.id));
  }
  const Status known = contact.wait_until("all slots are assigned", [&](const http::Info&) {
    const Result<store::SlotSet> left = free_slots(contact, shards);
    return left && left->empty();
  });
  if (!known) return known.error();
  return std::uint64_t{slots.size()};
}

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
    if (!reply && reply.error().code != ErrorCode::kInUse) return reply.error();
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
