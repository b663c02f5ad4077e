#include "server/replica/peers/path_monitor.h"

#include <algorithm>
#include <utility>

#include "base/little_endian.h"
#include "base/planted.h"
#include "base/saturating.h"
#include "server/replica/peers/peer_frames.h"

namespace redraft::replica {
namespace {

// A probe is the sender's time (u64) and the number of frames that are to follow (u8), which is odd in a question. Each
// answer causes the next question, so the round trips of a series need no timer.
constexpr std::size_t kProbeSize = 9;
constexpr std::uint8_t kFramesPerSeries = 20;
constexpr std::uint64_t kProbesLast_us = 2'500'000;
// One lost segment of a few is no measurement.
constexpr std::uint64_t kSegmentsMin = 250;

}  // namespace

void PathMonitor::probe(std::uint64_t now_us) {
  if (now_us >= probes_until_us_) return;
  for (const auto& [node, path] : paths_) send_probe(node, now_us, kFramesPerSeries - 1);
}

// The bulk lane has no queue of log entries.
void PathMonitor::send_probe(std::uint64_t node, std::uint64_t sent_us, std::uint8_t replies_left) {
  const PeerLink* const link = table_.sending_link(node, Lane::kBulk);
  if (link == nullptr) return;
  std::string body;
  append_little(body, sent_us);
  body.push_back(static_cast<char>(replies_left));
  table_.send(link->id, kProbe, body);
}

void PathMonitor::receive_probe(const PeerLink& link, std::string_view body) {
  if (body.size() != kProbeSize) return;
  const auto sent_us = load_little<std::uint64_t>(body.data());
  const auto replies_left = static_cast<std::uint8_t>(body.back());
  const bool is_answer = replies_left % 2 == 0;
  if (is_answer && sent_us <= link.heard_us) note_round_trip(link.node, link.heard_us - sent_us, link.heard_us);
  if (replies_left == 0) return;
  send_probe(link.node, is_answer ? link.heard_us : sent_us, static_cast<std::uint8_t>(replies_left - 1));
}

void PathMonitor::note_round_trip(std::uint64_t node, std::uint64_t round_trip_us, std::uint64_t now_us) {
  const Peer* const peer = table_.peer(node);
  if (peer == nullptr || round_trip_us == 0) return;
  Path& path = paths_[node];
  if (path.address != peer->address) path = {.address = peer->address, .shortest_us = {}, .quality = {}};
  path.baseline.add(round_trip_us, now_us);
  path.shortest_us = std::min(path.shortest_us.value_or(round_trip_us), round_trip_us);
}

std::uint64_t PathMonitor::measure(std::uint64_t now_us) {
  std::uint64_t bytes = 0;
  std::map<std::uint64_t, LinkCounters> by_node;
  std::map<std::uint64_t, LinkCounters> earlier = std::exchange(counters_, {});
  for (const auto& [id, link] : table_.links) {
    const LinkCounters& total = counters_[id] = host_.link_counters(link.id);
    bytes += minus_or_zero(total.bytes, earlier[id].bytes);
    if (!link.ready) continue;
    by_node[link.node].sent_segments += minus_or_zero(total.sent_segments, earlier[id].sent_segments);
    by_node[link.node].lost_segments += minus_or_zero(total.lost_segments, earlier[id].lost_segments);
  }
  std::erase_if(paths_, [this](const auto& path) { return table_.peer(path.first) == nullptr; });
  for (auto& [node, path] : paths_) {
    const PeerStatus& other_end = table_.peer(node)->status;
    path.sent_loss_ppm = 1'000'000 * by_node[node].lost_segments / std::max(by_node[node].sent_segments, kSegmentsMin);
    path.quality.loss_ppm = std::max(path.sent_loss_ppm, other_end.path_loss_ppm);
    // A node that was restarted on a bad network learns the true distance from the other end.
    std::uint64_t distance_us = path.baseline.shortest_us();
    if (other_end.path_baseline_us != 0) distance_us = std::min(distance_us, other_end.path_baseline_us);
    if (planted::is(planted::Bug::kDistanceTakenForDelay)) distance_us = 0;
    const std::optional<std::uint64_t> shortest_us = std::exchange(path.shortest_us, std::nullopt);
    if (shortest_us) path.quality.delay_us = minus_or_zero(*shortest_us, distance_us + distance_us / 4);
    const bool looks_bad = path.quality.delay_us >= PathQuality::kDelayMin_us || path.quality.loss_ppm > 0;
    if (looks_bad && table_.has_control_link(node)) probes_until_us_ = now_us + kProbesLast_us;
  }
  return bytes;
}

PathQuality PathMonitor::quality(std::uint64_t node) const {
  const auto found = paths_.find(node);
  return found == paths_.end() ? PathQuality{} : found->second.quality;
}

void PathMonitor::add_to(PeerStatus& status, std::uint64_t node) const {
  const auto found = paths_.find(node);
  if (found == paths_.end()) return;
  status.path_baseline_us = found->second.baseline.shortest_us();
  status.path_loss_ppm = found->second.sent_loss_ppm;
}

}  // namespace redraft::replica
