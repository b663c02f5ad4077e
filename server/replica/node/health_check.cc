#include "server/replica/node/health_check.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "base/planted.h"
#include "base/saturating.h"
#include "server/replica/node/node.h"

namespace redraft::replica {
namespace {

using Kind = Symptom::Kind;

constexpr std::uint64_t kReportCounts_us = 2'500'000;
constexpr std::uint64_t kStalledMin_percent = 20;
constexpr std::uint64_t kBusyLoop_percent = 75;
constexpr std::uint64_t kHeavyTraffic_bytes_per_s = 1'000'000;
constexpr std::uint64_t kCpuNeededMax_percent = 90;
constexpr std::uint64_t kStarvedShareMax_percent = 60;  // a neighbour with the same priority leaves about half
// Only a leader makes the others run trials. Any other node assumes this result.
constexpr std::uint64_t kAssumedTrial_percent = 50;
constexpr std::uint64_t kTrialCounts_us = 1'500'000;
constexpr std::uint64_t kTrialPause_us = 500'000;
constexpr std::uint32_t kTrialDoublingsMax = 6;
constexpr std::uint64_t kForgetTrials_us = 60'000'000;
constexpr std::uint64_t kProxiesSilent_us = 2'000'000;
constexpr std::uint64_t kIdleMax_percent = 50;
constexpr std::uint64_t kIdleMin_us = 2'500'000;  // until then, the load could explain a slow client port
constexpr std::uint64_t kTickIsLate_us = 1'500'000;
constexpr std::uint64_t kLateWakeupsMax_us = 1'000'000;  // the longest complaint that they can explain
constexpr PathQuality kNoQuorum{.delay_us = UINT32_MAX, .loss_ppm = 1'000'000};

bool is_clearly_worse(std::uint64_t figure, std::uint64_t peer_figure, std::uint64_t margin) {
  if (planted::is(planted::Bug::kEquallySlowLeaderMoves)) peer_figure = 0;
  return figure >= margin && (figure - margin) / 3 >= peer_figure;
}

Symptom compare_paths(const PathQuality& path, const PathQuality& other) {
  if (is_clearly_worse(path.loss_ppm, other.loss_ppm, PathQuality::kLossMin_ppm)) {
    return {Kind::kLoss, path.loss_ppm, other.loss_ppm};
  }
  if (is_clearly_worse(path.delay_us, other.delay_us, PathQuality::kDelayMin_us)) {
    return {Kind::kDelay, path.delay_us, other.delay_us};
  }
  return {};
}

}  // namespace

void HealthCheck::tick() {
  measure();
  Symptom symptom;
  cpu_needed_percent_ = 0;
  for (const raft::Member& member : node_.group().raft()->configuration().members()) {
    const std::optional<PeerStatus> peer = report_of(member.id.value);
    if (!peer) continue;
    if (!symptom) symptom = compare_with(member.id.value);
    if (!asks_for_trials()) continue;
    cpu_needed_percent_ = std::max(cpu_needed_percent_, find_shortage(member.id.value, *peer).needed_percent);
  }
  if (evidence_.add(symptom)) {
    verdict() ? node_.host().log(LogLevel::kWarning, "This node is degraded: " + verdict().describe())
              : node_.host().log(LogLevel::kNotice, "This node is no longer degraded");
  }
  judge_paths();
}

// Long round trips say nothing about the network while the event loop is busy or paused. Traffic explains them too, if
// it is about the most that this node has ever carried.
void HealthCheck::measure() {
  Host& host = node_.host();
  const std::uint64_t now_us = node_.now().monotonic_us;
  const std::uint64_t elapsed_us = now_us - std::exchange(measured_us_, now_us);
  const CpuCounters earlier = std::exchange(cpu_, host.read_cpu_counters());
  const auto percent_of = [&](std::uint64_t CpuCounters::* counter, std::uint64_t whole) {
    return std::min<std::uint64_t>(100 * minus_or_zero(cpu_.*counter, earlier.*counter) / std::max(whole, 1UL), 100);
  };
  own_.paused_percent = percent_of(&CpuCounters::late_timers, cpu_.timers - earlier.timers);
  own_.waiting_percent = percent_of(&CpuCounters::waiting_us, elapsed_us);
  own_.running_percent = percent_of(&CpuCounters::running_us, elapsed_us);
  own_.process_percent = percent_of(&CpuCounters::process_us, elapsed_us);

  const std::uint64_t client_bytes = node_.statistics().bytes_in.total + node_.statistics().bytes_out.total;
  const std::uint64_t bytes =
      node_.peers().paths().measure(now_us) + minus_or_zero(client_bytes, std::exchange(client_bytes_, client_bytes));
  const std::uint64_t bytes_per_s = bytes * 1000 / (elapsed_us / 1000 + 1);
  peak_bytes_per_s_ = std::max(peak_bytes_per_s_, bytes_per_s);
  const bool has_heavy_traffic = bytes_per_s >= std::max(kHeavyTraffic_bytes_per_s, peak_bytes_per_s_ / 4 * 3);
  own_.overloaded = own_.running_percent + own_.waiting_percent >= kBusyLoop_percent ||
                    own_.paused_percent >= kStalledMin_percent || has_heavy_traffic;
  own_.quorum = measure_quorum();

  const std::uint64_t turns_us = node_.statistics().turns_us.total;
  const std::uint64_t busy_us = minus_or_zero(turns_us, std::exchange(turns_us_, turns_us));
  const bool is_idle = 100 * busy_us < kIdleMax_percent * elapsed_us && own_.process_percent < kIdleMax_percent;
  if (!is_idle || has_heavy_traffic || elapsed_us > kTickIsLate_us) idle_since_us_ = now_us;
  if (own_.overloaded) prompt_since_us_ = now_us;

  // A finding from before a long turn of this node is outdated. A proxy that still fails causes a new one.
  unreachable_leader_ = host.take_unreachable_leader();
  if (elapsed_us > kProxiesSilent_us) unreachable_leader_ = 0;
  if (const std::optional<std::uint64_t> percent = host.take_cpu_trial()) {
    trial_percent_ = *percent;
    trial_ended_us_ = now_us;
  }
}

// One bad path does not slow down a leader, so the figures are those of the best paths that make a quorum.
PathQuality HealthCheck::measure_quorum() const {
  std::vector<std::uint64_t> delays;
  std::vector<std::uint64_t> losses;
  for (const raft::Member& member : node_.group().raft()->configuration().members()) {
    if (!member.voter || !node_.peers().view(member.id.value).up) continue;
    delays.push_back(node_.peers().paths().quality(member.id.value).delay_us);
    losses.push_back(node_.peers().paths().quality(member.id.value).loss_ppm);
  }
  const std::size_t needed = node_.group().voters() / 2;
  if (needed == 0 || delays.size() < needed) return kNoQuorum;
  std::ranges::sort(delays);
  std::ranges::sort(losses);
  return {delays[needed - 1], losses[needed - 1]};
}

std::optional<PeerStatus> HealthCheck::report_of(std::uint64_t node) const {
  const Peers::View peer = node_.peers().view(node);
  const bool is_recent = peer.up && node_.now().monotonic_us < peer.status_us + kReportCounts_us;
  const bool is_voter = node_.group().raft()->configuration().is_voter(raft::NodeId{node});
  if (!is_recent || !is_voter) return std::nullopt;
  return peer.status;
}

bool HealthCheck::shares_machine_with(std::uint64_t node) const {
  const auto announced = node_.peers().announced(node);
  const auto address = announced ? parse_member_address(announced->address) : std::nullopt;
  return address && address->host == node_.peers().own_address().host;
}

// A follower has less to do than its leader, so equal machines would also give it better figures. It must show that it
// could get clearly more CPU time than this node gets. A node on the same machine waits for the same CPUs, so its trial
// could succeed only by chance.
HealthCheck::Shortage HealthCheck::find_shortage(std::uint64_t node, const PeerStatus& peer) const {
  Shortage shortage;
  if (is_clearly_worse(own_.paused_percent, peer.paused_percent, kStalledMin_percent)) {
    shortage = {{Kind::kPaused, own_.paused_percent, peer.paused_percent}, own_.process_percent * 3 / 2 + 5};
  } else if (is_clearly_worse(own_.waiting_percent, peer.waiting_percent, kStalledMin_percent)) {
    const std::uint64_t share_percent =
        std::max(100 * own_.running_percent / (own_.running_percent + own_.waiting_percent), own_.process_percent);
    if (share_percent > kStarvedShareMax_percent || shares_machine_with(node)) return {};
    shortage = {{Kind::kStarved, own_.waiting_percent, peer.waiting_percent},
                std::min(3 * share_percent + 10, kCpuNeededMax_percent)};
  }
  return shortage.needed_percent <= kCpuNeededMax_percent ? shortage : Shortage{};
}

bool HealthCheck::asks_for_trials() const {
  return node_.group().raft_leads() && *node_.settings().find("leader-health-checks") == "yes";
}

Symptom HealthCheck::compare_with(std::uint64_t node) const {
  const std::optional<PeerStatus> peer = report_of(node);
  if (!peer) return {};
  const Shortage shortage = find_shortage(node, *peer);
  const std::uint64_t trial_percent = asks_for_trials() ? peer->cpu_trial_percent : kAssumedTrial_percent;
  if (shortage.symptom && trial_percent >= shortage.needed_percent) return shortage.symptom;
  if (own_.quorum.delay_us == kNoQuorum.delay_us) return {};
  const Symptom of_paths =
      own_.overloaded ? Symptom{} : compare_paths(own_.quorum, {peer->quorum_delay_us, peer->quorum_loss_ppm});
  return of_paths || !node_.group().raft_leads() ? of_paths : judge_client_port(*peer);
}

// An idle node on an overloaded machine wakes up late. That explains a slow client port, but not one that fails.
Symptom HealthCheck::judge_client_port(const PeerStatus& peer) const {
  if (measured_us_ < idle_since_us_ + kIdleMin_us) return {};
  const ProxyReports& proxies = node_.clients().proxied().reports();
  const std::uint64_t since_us = minus_or_zero(measured_us_, kProxiesSilent_us);
  if (!proxies.has_heard_any_since(since_us)) {
    return peer.unreachable_leader == node_.self().node ? Symptom{Kind::kUnreachable} : Symptom{};
  }
  const std::uint64_t delay_us = proxies.worst_complaint_us(since_us);
  const std::uint64_t explained_us = measured_us_ < prompt_since_us_ + kIdleMin_us ? kLateWakeupsMax_us : 0;
  return delay_us > explained_us ? Symptom{Kind::kSlowPort, delay_us} : Symptom{};
}

// A result that would satisfy the leader is renewed at once. Trials back off while all machines are equally slow.
void HealthCheck::receive_status(const PeerStatus& status) {
  if (status.cpu_needed_percent == 0) return;
  const std::uint64_t age_us = node_.now().monotonic_us - trial_ended_us_;
  if (trial_percent_ >= status.cpu_needed_percent || age_us > kForgetTrials_us) failed_trials_ = 0;
  if (failed_trials_ > 0 && age_us < kTrialPause_us << (failed_trials_ - 1)) return;
  failed_trials_ = std::min(failed_trials_ + 1, kTrialDoublingsMax);
  node_.host().start_cpu_trial();
}

void HealthCheck::judge_paths() {
  const raft::Configuration& configuration = node_.group().raft()->configuration();
  std::erase_if(paths_, [&](const auto& path) { return !configuration.contains(raft::NodeId{path.first}); });
  for (const raft::Member& member : configuration.members()) {
    const std::uint64_t node = member.id.value;
    const std::optional<PeerStatus> peer = report_of(node);
    const PathQuality others = peer ? PathQuality{std::max(own_.quorum.delay_us, peer->quorum_delay_us),
                                                  std::max(own_.quorum.loss_ppm, peer->quorum_loss_ppm)}
                                    : kNoQuorum;
    const bool ends_are_well = peer && peer->degraded == 0 && peer->overloaded == 0 && !verdict() && !own_.overloaded;
    Evidence& path = paths_[node];
    if (!path.add(ends_are_well ? compare_paths(node_.peers().paths().quality(node), others) : Symptom{})) continue;
    path.verdict()
        ? node_.host().log(LogLevel::kWarning,
                           fmt::format("The path to node {} is degraded: {}", node, path.verdict().describe()))
        : node_.host().log(LogLevel::kNotice, fmt::format("The path to node {} is no longer degraded", node));
  }
}

Symptom HealthCheck::verdict_on_path(std::uint64_t node) const {
  return paths_.contains(node) ? paths_.at(node).verdict() : Symptom{};
}

void HealthCheck::add_to(PeerStatus& status) const {
  status.paused_percent = own_.paused_percent;
  status.waiting_percent = own_.waiting_percent;
  status.quorum_delay_us = own_.quorum.delay_us;
  status.quorum_loss_ppm = own_.quorum.loss_ppm;
  status.overloaded = own_.overloaded ? 1 : 0;
  status.cpu_needed_percent = cpu_needed_percent_;
  status.cpu_trial_percent = measured_us_ < trial_ended_us_ + kTrialCounts_us ? trial_percent_ : 0;
  status.unreachable_leader = unreachable_leader_;
  status.degraded = static_cast<std::uint64_t>(verdict().kind);
  status.degraded_figure = verdict().figure;
  status.degraded_peer_figure = verdict().peer_figure;
}

}  // namespace redraft::replica
