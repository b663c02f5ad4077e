#include "server/replica/node/shard_services.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>
#include <vector>

#include "server/replica/node/node.h"

namespace redraft::replica {
namespace {

// The first byte of a relay frame with messages between shards. The frames of Relay begin with a lower number.
constexpr char kShardRelayFrame = 3;
constexpr char kShardReportsFrame = 4;     // from the leader, with the reports of all shards
constexpr char kVolunteerFrame = 5;        // to the leader, with the machine of a follower that is willing to lead
constexpr char kShardHttpPortsFrame = 12;  // from the leader, before the reports
// A batch is not sent to a member while this many bytes are waiting to be sent to it. The member detects the gap.
constexpr std::size_t kShardRelayUnsentMax = std::size_t{64} << 20;
constexpr int kBadConfigurationStatus = 1;  // net::ExitStatus::kConfiguration

// In the batches between shards, a channel that begins with this mark is followed by its kind and its real name.
constexpr std::string_view kChannelMark = "\001redraft-channel:";
constexpr char kMarkedShardChannel = 's';
constexpr char kMarkedPlainChannel = 'p';  // only for one whose own name begins with the mark
// The same for a message that also goes through the home shard's log.
constexpr char kForwardedShardChannel = 'S';
constexpr char kForwardedPlainChannel = 'P';

// A transaction that publishes waits this long for the home shard's count, and does not ask again during the pause.
constexpr std::uint64_t kReceiverCountWait_us = 500'000;
constexpr std::uint64_t kReceiverCountPause_us = 2'000'000;

}  // namespace

// For the home shard. The result is a number.
struct ShardServices::CountReceivers {
  static constexpr RequestId kId{ShardChannel::kPublish, 1};
  std::string channel;
  bool sharded = false;

  void fields(auto& codec) { codec(channel, sharded); }
};

// For the home shard. The result is its present CountsVersion, and the changes since `copied`.
struct ShardServices::CopySubscribers {
  static constexpr RequestId kId{ShardChannel::kPublish, 2};
  CountsVersion copied;

  void fields(auto& codec) { codec(copied); }
};

ShardServices::ShardServices(Node& node)
    : node_(node),
      calls_(node.control_plane().calls()),
      job_commands_(calls_, node.clients(), node.control_plane()),
      catalog_(calls_, node.host(), node.cluster()),
      searches_(node.clients().searches()),
      remote_scans_(calls_, searches_.scans(), node.commit_protocol().pauses()),
      index_changes_(calls_, node.commit_protocol()),
      forwarder_(calls_, node.settings()) {
  searches_.reach_other_shards(calls_);
  node.shard_network().listen(ShardChannel::kPublish,
                              [this](ShardId, std::string_view batch) { publisher_.receive_from_shard(batch); });
  calls_.handle(this, &ShardServices::count_receivers);
  calls_.handle(this, &ShardServices::send_subscribers);
  node.clients().reach_other_shards(*this);
}

bool ShardServices::several() const {
  return node_.group().state().store() != nullptr && calls_.shard().several;
}

void ShardServices::turn() {
  if (home_counts_.version != 0 && (!several() || calls_.shard().self == calls_.network().home())) {
    node_.clients().script_inputs().home().clear();
    home_counts_ = {};
  }
  // A copy of the home shard has an old catalog, which must not be on its way when the copy is reattached.
  if (!node_.control_plane().map().copied()) catalog_.turn();
  remote_scans_.turn();
  node_.commit_protocol().pause_moves(remote_scans_.pauses_moves());
  index_changes_.turn();
  searches_.gather();
  forwarder_.turn();
  const raft::Raft* const raft = node_.group().raft();
  if (several() && !std::exchange(settings_checked_, true)) check_settings();
  starting_ = starting_ && node_.group().state().applied() < node_.group().state().log_end();
  if (raft == nullptr || !several()) return publisher_.stop();
  if (node_.group().leading()) led_term_ = raft->term().value;
  // CLUSTER REPLICATE may have moved this node to a group whose terms it has never led.
  if (node_.group().leader_known() && raft->term().value <= led_term_) led_term_ = 0;
  publisher_.turn(
      {calls_.shard().self, node_.self().node, node_.self().boot, raft->leader().value, node_.now().monotonic_us});
}

void ShardServices::tick() {
  // This copy serves the scripts that cannot wait for a new one, such as the parts of a cross-shard transaction.
  if (several() && calls_.leads() && !calls_.leads_home()) copy_home_subscribers([] {});
  ControlPlane& control_plane = node_.control_plane();
  if (!several() || !control_plane.map().attached() || node_.group().removed()) return;
  control_plane.reports().sample();
  spread_.tick();
  const raft::Raft& consensus = *node_.group().raft();
  const auto send = [this](raft::NodeId to, const std::string& frame) {
    if (to.value == 0 || to.value == node_.self().node) return;
    if (node_.peers().unsent_bulk(to.value) > kShardRelayUnsentMax) return;
    static_cast<void>(node_.peers().send_relay(to.value, frame, {}));  // the next tick makes up for a lost frame
  };
  if (control_plane.map().leads()) {
    const std::string frame = kShardReportsFrame + control_plane.reports().encode_all();
    const std::string ports = control_plane.reports().encode_http_ports();
    for (const raft::Member& member : consensus.configuration().members()) {
      if (!ports.empty()) send(member.id, kShardHttpPortsFrame + ports);
      send(member.id, frame);
    }
  } else if (spread_.volunteers()) {
    send(consensus.leader(), kVolunteerFrame + spread_.machine());
  }
}

// Refuses to start with a node setting that hides the other shards from clients. A node that was already running when
// its group met another only warns, because stopping it could cost the group its quorum.
void ShardServices::check_settings() {
  const bool standalone = node_.settings().values().cluster_enabled == "no";
  if (!standalone && *node_.settings().find("cluster-follower-slots") != "yes") return;
  node_.host().log(LogLevel::kWarning,
                   fmt::format("'{}' cannot be used with several shards. Remove it from this node's configuration, {}",
                               standalone ? "cluster-enabled no" : "cluster-follower-slots yes",
                               starting_ ? "and start the node again" : "or the node will not start next time"));
  if (starting_) node_.terminate(kBadConfigurationStatus);
}

local::ShardCommands* ShardServices::job_commands() {
  if (node_.group().state().store() == nullptr) return nullptr;
  const store::ShardState& shard = calls_.shard();
  const bool member =
      shard.active() && shard.self != store::kNoShard && shard.phase != store::ShardState::Phase::kJoining;
  return member ? &job_commands_ : nullptr;
}

// ---- Users and settings

bool ShardServices::change_catalog(std::span<const UserChange> changes,
                                   std::function<void(std::string_view reply)> finish) {
  if (!several()) return false;
  catalog_.change(changes, std::move(finish));
  return true;
}

bool ShardServices::change_catalog_for(Session& session, commands::CommandId id,
                                       std::span<const std::string_view> arguments) {
  if (!several()) return false;
  const UserChange change{id == commands::CommandId::kSetSetting, {arguments.begin() + 1, arguments.end()}};
  const bool loads = !change.settings && change.words.front() == "load";
  const auto finish = [this, client = session.id(), silent = session.silent, loads](std::string_view reply) {
    if (loads && !reply.starts_with('-')) node_.clients().config_sync().acl_load_applied();
    node_.clients().answer_later(client,
                                 [&](resp::Writer& writer) { writer.raw(silent ? std::string_view() : reply); });
  };
  session.hold(Hold::kBlocked);
  session.awaits_catalog = true;
  catalog_.change(std::span(&change, 1), finish);
  return true;
}

void ShardServices::change_indexes(Session& session, std::span<const std::string_view> command) {
  session.hold(Hold::kBlocked);
  session.awaits_catalog = true;
  index_changes_.change(command, [this, client = session.id(), silent = session.silent](std::string_view reply) {
    node_.clients().answer_later(client,
                                 [&](resp::Writer& writer) { writer.raw(silent ? std::string_view() : reply); });
  });
}

// ---- PUBLISH

void ShardServices::publish(const Relay::Message& message, std::optional<MessageRoute> route) {
  // Every node applies the entry, but only the leader that proposed it relays its messages.
  if (!several() || (route && node_.group().state().applied_term().value != led_term_)) return;
  const auto& [sharded, channel, text] = message;
  const bool is_forwarded = route == MessageRoute::kToHomeShard;
  if (!sharded && !is_forwarded && !channel.starts_with(kChannelMark)) return publisher_.publish(channel, text);
  // Proxied clients subscribe to shard channels at the home shard, and publish on them from any shard.
  const char kind = is_forwarded ? (sharded ? kForwardedShardChannel : kForwardedPlainChannel)
                                 : (sharded ? kMarkedShardChannel : kMarkedPlainChannel);
  publisher_.publish(fmt::format("{}{}{}", kChannelMark, kind, channel), text);
}

bool ShardServices::count_home_receivers(std::string_view channel, bool sharded,
                                         std::function<void(std::uint64_t count)> finish) {
  if (calls_.now_us() < ask_home_at_us_) return false;
  const auto answered = [this, then = std::move(finish)](const CallReply& reply) {
    if (!reply.is_done()) ask_home_at_us_ = calls_.now_us() + kReceiverCountPause_us;
    then(reply.result<std::uint64_t>().value_or(0));
  };
  calls_.repeat({ShardCalls::kHome, CountReceivers{std::string(channel), sharded}, kReceiverCountWait_us}, answered);
  return true;
}

void ShardServices::count_receivers(const CountReceivers& request, const ShardCalls::Answer& answer) {
  answer(CallReply::done(store::encode(node_.clients().pubsub().receivers(request.channel, request.sharded))));
}

bool ShardServices::copy_home_subscribers(std::function<void()> finish) {
  if (calls_.now_us() < copy_home_at_us_) return false;
  const auto answered = [this, asked = home_counts_, then = std::move(finish)](const CallReply& reply) {
    const auto result = reply.result<std::pair<CountsVersion, std::string>>();
    copy_home_at_us_ = result ? 0 : calls_.now_us() + kReceiverCountPause_us;
    // Calls overlap, so a response may be older than the copy.
    const bool is_same_leader = result && result->first.leader == home_counts_.leader;
    if (is_same_leader ? result->first.version > home_counts_.version : result && asked.leader == home_counts_.leader) {
      CountHistory& copy = node_.clients().script_inputs().home();
      const bool is_whole = store::read_count_changes(result->second, node_.group().state().breather(),
                                                      std::bind_front(&CountHistory::clear, &copy),
                                                      std::bind_front(&CountHistory::set, &copy));
      home_counts_ = is_whole ? result->first : CountsVersion{};
    }
    then();
  };
  calls_.repeat({ShardCalls::kHome, CopySubscribers{home_counts_}, kReceiverCountWait_us}, answered);
  return true;
}

void ShardServices::send_subscribers(const CopySubscribers& request, const ShardCalls::Answer& answer) {
  if (node_.clients().awaits_subscribers()) return answer(CallReply::retry());
  const CountHistory& history = node_.clients().pubsub().history();
  const CountsVersion present{store::encode(to_hex(node_.cluster()), calls_.term()), history.version()};
  const std::uint64_t copied = request.copied.leader == present.leader ? request.copied.version : 0;
  answer(CallReply::done(store::encode(present, history.changes_since(copied, node_.group().state().breather()))));
}

bool ShardServices::receive_relayed(std::uint64_t from, std::uint64_t boot, std::string_view frame) {
  if (frame.starts_with(kVolunteerFrame)) {
    spread_.receive_volunteer(from, frame.substr(1));
    return true;
  }
  if (frame.starts_with(kShardHttpPortsFrame)) {
    node_.control_plane().reports().receive_http_ports(frame.substr(1));
    return true;
  }
  if (frame.starts_with(kShardReportsFrame)) {
    const raft::Raft* const consensus = node_.group().raft();
    if (consensus != nullptr && consensus->leader().value == from) {
      node_.control_plane().reports().receive_all(frame.substr(1));
    }
    return true;
  }
  if (!frame.starts_with(kShardRelayFrame)) return false;
  // The batches have their own numbers. Those of the relay have gaps, because not every batch is for every member.
  static_cast<void>(relay_.receive(from, boot, frame.substr(1), [this](const Relay::Message& message) {
    if (several()) publisher_.receive_from_member(message.text);
  }));
  return true;
}

void ShardServices::relay(std::string_view batch, std::span<const std::uint64_t> nodes) {
  relay_.send({false, {}, batch}, [&](const std::string& header, const SharedBytes& bytes) {
    for (const std::uint64_t node : nodes) {
      if (node_.peers().unsent_bulk(node) > kShardRelayUnsentMax) continue;
      static_cast<void>(node_.peers().send_relay(node, kShardRelayFrame + header, bytes));
    }
  });
}

void ShardServices::send_to_members(std::string_view batch) {
  std::vector<std::uint64_t> nodes;
  for (const raft::Member& member : node_.group().raft()->configuration().members()) {
    if (member.id.value != node_.self().node) nodes.push_back(member.id.value);
  }
  if (!nodes.empty()) relay(batch, nodes);
}

void ShardServices::send_to_other_shards(std::string_view batch) {
  for (const ShardId shard : node_.shard_network().shards()) {
    if (shard != calls_.shard().self) send_to_shard(shard, batch);
  }
}

void ShardServices::send_to_shard(ShardId shard, std::string_view batch) {
  node_.shard_network().send(shard, ShardChannel::kPublish, std::string(batch));
}

void ShardServices::deliver(std::string_view channel, std::string_view text) {
  char kind = kMarkedPlainChannel;
  if (channel.size() > kChannelMark.size() && channel.starts_with(kChannelMark)) {
    kind = channel[kChannelMark.size()];
    channel.remove_prefix(kChannelMark.size() + 1);
  }
  const bool is_in_own_log = (kind == kForwardedShardChannel || kind == kForwardedPlainChannel) &&
                             calls_.shard().self == calls_.network().home();
  node_.clients().events().keep_relayed({kind == kMarkedShardChannel || kind == kForwardedShardChannel, channel, text},
                                        is_in_own_log ? PubSub::Audience::kWithoutCursor : PubSub::Audience::kAll);
}

void ShardServices::missed(ShardId shard) {
  node_.host().log(LogLevel::kNotice, fmt::format("Missed pub/sub messages that were published on shard {}: "
                                                  "disconnecting the subscribers of this node so that they notice",
                                                  shard));
  node_.clients().events().miss_messages();
}

void ShardServices::publisher_restarted(ShardId shard) {
  node_.host().log(LogLevel::kNotice,
                   fmt::format("A node of shard {} has restarted, and its last pub/sub messages may be lost: "
                               "disconnecting the subscribers of this node's main port so that they notice",
                               shard));
  node_.clients().events().disconnect_direct_subscribers();
}

}  // namespace redraft::replica
