// Writes and reads a sample of the frames that nodes exchange: handshakes, every Raft message, status, requests,
// snapshots, and the frames of a joining node. The sample stores the frames in the order in which they were sent. To
// read it, the test delivers them to nodes that have sent the same frames themselves.
#include <algorithm>
#include <array>
#include <deque>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/crc32c.h"
#include "base/little_endian.h"
#include "server/replica/disk/snapshot_files.h"
#include "server/replica/disk/storage.h"
#include "server/replica/host.h"
#include "server/replica/peers/peers.h"
#include "tests/raft/describe.h"
#include "tests/released/formats.h"

namespace redraft::replica {
namespace {

constexpr Time kNow{.monotonic_us = 1'000'000, .wall_ms = 1'700'000'000'000};
constexpr ClusterId kCluster{1, 2, 3};

struct Letter {
  std::uint8_t from = 0;
  std::uint8_t link = 0;
  std::string bytes;
};

// One node's end of its links. It stores the frames that it sends and records those that it receives.
class End final : public Host, public Peers::Listener, public MembershipChannel::Listener {
 public:
  End(std::uint8_t place, std::uint64_t node, std::deque<Letter>& sent, std::string& heard)
      : place_(place), sent_(sent), heard_(heard) {
    wal::Identity identity;
    if (node != 0) identity.cluster_id = kCluster;
    identity.node_id = node;
    identity.incarnation = std::uint64_t{100} + place;
    identity.boot = 5;
    peers_.membership_channel().set_listener(*this);
    peers_.set_identity(identity);
    peers_.set_own_address({"10.0.0." + std::to_string(place), 7000, 17000}, false);
  }

  [[nodiscard]] Peers& peers() { return peers_; }
  [[nodiscard]] std::uint8_t place() const { return place_; }

  bool send(LinkId link, Frame frame) override {
    std::string bytes = std::move(frame.header);
    for (const SharedBytes& payload : frame.payloads) bytes += payload.view();
    sent_.push_back({place_, static_cast<std::uint8_t>(link.value), std::move(bytes)});
    return true;
  }
  void random_bytes(std::span<char> into) override { std::ranges::fill(into, static_cast<char>('0' + place_)); }

  // Records the message as text, and also as this version encodes it.
  void peer_message(raft::Envelope envelope) override {
    raft::WireFrame again;
    raft::encode(envelope, again);
    note(raft::testing::describe(envelope) + " = " + shown(again.header));
  }
  void peer_ready(std::uint64_t node) override { note("ready", node); }
  void peer_lost(std::uint64_t node) override { note("lost", node); }
  void peer_refused(std::uint64_t node) override { note("refused", node); }
  void peer_status(std::uint64_t node, const PeerStatus& status) override {
    note("status", node, status.wall_ms, status.applied_index, status.clock_ms, status.unapplied_bytes);
  }
  void cluster_agreed(const ClusterId&, const raft::Configuration&) override { note("cluster"); }
  void bulk_frame(std::uint64_t from, SharedBytes frame) override { note("bulk " + shown(frame.view()), from); }
  void transfer_asked(std::uint64_t to) override { note("transfer", to); }
  void settings_forwarded(SharedBytes command) override { note("forwarded " + shown(command.view())); }
  void audit_reported(std::uint64_t node, std::uint64_t index, std::string digest) override {
    note("audit " + digest, node, index);
  }
  void relay_ready(std::uint64_t node) override { note("relay", node); }
  void relay_frame(std::uint64_t from, std::uint64_t boot, SharedBytes frame) override {
    note("relayed " + shown(frame.view()), from, boot);
  }
  void contact_ready(std::uint64_t, const raft::Handshake& peer) override { note("contact", peer.node.value); }
  void contact_lost(std::uint64_t, const std::string& reason, bool) override { note("no contact: " + reason); }
  void join_asked(LinkId link, const raft::Handshake& joiner) override {
    note("join of " + joiner.address, link.value);
  }
  void join_answered(std::uint64_t, const JoinAnswer& answer) override {
    note("joined " + to_hex(answer.cluster) + answer.text, static_cast<int>(answer.kind), answer.node);
  }
  void invited(const std::string& address) override { note("invited by " + address); }
  void refused(Refusal why, const std::string& sentence) override { note(sentence, static_cast<int>(why)); }
  void change_asked(std::uint64_t from, std::uint64_t request, ChangeRequest change) override {
    note("change", from, request, static_cast<int>(change.kind), change.force, change.nodes.size(), change.nodes[0]);
  }
  void change_refused(std::uint64_t request, const std::string& error) override {
    note("no change: " + error, request);
  }

  void output_ready(Session&) override {}
  void close_client(Session&) override {}
  void pause_reading(Session&) override {}
  void resume_reading(Session&) override {}
  void set_peers(std::span<const PeerAddress>) override {}
  std::size_t unsent_bytes(LinkId) const override { return 0; }
  void close_link(LinkId link) override { note("closed", link.value); }
  void submit(DiskRequest) override {}
  void submit(BulkRequest) override {}
  void pump() override {}
  void wake_at(std::uint64_t) override {}
  void log(LogLevel, const std::string&) override {}
  local::ProcessView process() const override { return {}; }
  Status write_config_file(const std::string&, const std::string&) override { return Done{}; }
  std::optional<std::string> read_config_file(const std::string&) override { return std::nullopt; }
  void setting_changed(std::string_view) override {}
  void stop(int) override {}

 private:
  template <class... Numbers>
  void note(const std::string& what, Numbers... numbers) {
    heard_ += std::to_string(place_) + " hears: " + what;
    ((heard_ += " " + std::to_string(numbers)), ...);
    heard_ += "\n";
  }

  std::uint8_t place_;
  std::deque<Letter>& sent_;
  std::string& heard_;
  Settings settings_;
  Peers peers_{*this, settings_, *this};
};

raft::Configuration members() {
  std::vector<raft::Member> members(2);
  for (std::uint64_t id = 1; id <= 2; ++id) {
    members[id - 1].id = {id};
    members[id - 1].incarnation = {100 + id};
    members[id - 1].address = "10.0.0." + std::to_string(id) + ":7000@17000";
    members[id - 1].voter = true;
  }
  return raft::Configuration(to_hex(kCluster), members);
}

std::vector<raft::Message> messages() {
  const std::string_view payload = "a payload";
  raft::AppendEntries append;
  append.term = {3};
  append.prev_log_index = {7};
  append.prev_log_term = {2};
  append.commit_index = {6};
  append.round = 11;
  append.sent_at_us = 12;
  append.lease_us = 13;
  append.repair_index = {5};
  append.acknowledged_index = {4};
  append.entries = {{{8}, {3}, raft::EntryType::kCommand, crc32c(payload), SharedBytes::copy_of(payload)}};
  raft::AppendEntriesReply taken;
  taken.term = {3};
  taken.round = 11;
  taken.lease_sent_at_us = 12;
  taken.match_index = {8};
  taken.has_room = true;
  raft::AppendEntriesReply refused;
  refused.term = {3};
  refused.rejected = true;
  refused.vouches = false;
  refused.rejected_index = {7};
  refused.hint_index = {4};
  refused.hint_term = {1};
  return {append,
          taken,
          refused,
          raft::RoundReply{{3}, 11, 12},
          raft::RequestVote{{4}, {8}, {3}, true, false, true},
          raft::RequestVote{{4}, {8}, {3}, false, true, false},
          raft::RequestVoteReply{{4}, true, true},
          raft::InstallSnapshot{{3}, {{6}, {2}, members()}},
          raft::InstallSnapshotReply{{3}, true, false, {6}, {5}},
          raft::TimeoutNow{{3}},
          raft::ReadIndexRequest{{3}, {21}},
          raft::ReadIndexReply{{3}, {21}, true, {8}}};
}

// The members 1 and 2, and a third node that wants to join.
class Nodes {
 public:
  Nodes() {
    for (End* end : {&one_, &two_}) end->peers().set_configuration(members(), members());
    link(1, one_, 2, two_, Lane::kControl);
    link(2, one_, 2, two_, Lane::kBulk);
    link(3, two_, 1, one_, Lane::kControl);
    invited_ = two_.peers().membership_channel().dial_contact({"10.0.0.3", 7000, 17000});
    link(4, two_, invited_, three_, Lane::kControl);
    asked_ = three_.peers().membership_channel().dial_contact({"10.0.0.2", 7000, 17000});
    link(5, three_, asked_, two_, Lane::kControl);
  }

  [[nodiscard]] const std::string& heard() const { return heard_; }

  void deliver(const Letter& letter) {
    const auto& [dialler, dialled] = ends_[letter.link];
    End& to = dialler->place() == letter.from ? *dialled : *dialler;
    to.peers().link_input({letter.link}, SharedBytes::copy_of(letter.bytes), kNow);
  }

  // Sends and delivers every kind of frame, and returns the bytes that went over the links.
  std::string talk() {
    std::string all;
    deliver_all(all);
    for (const raft::Message& message : messages()) {
      sends(one_.peers().send({.from = {1}, .to = {2}, .group = {0}, .incarnation = {101}, .message = message}));
    }
    sends(one_.peers().send_status_to(2, {kNow.wall_ms, 8, kNow.wall_ms + 1, 9}));
    sends(one_.peers().ask_transfer(2, 1));
    sends(one_.peers().forward(2, "a command"));
    sends(one_.peers().report_audit(2, 8, "digest"));
    sends(one_.peers().membership_channel().ask_change(2, 31, {raft::MemberChangeKind::kRemove, true, {1}}));
    sends(two_.peers().membership_channel().refuse_change(1, 31, "not now"));
    sends(one_.peers().send_bulk(2, "header", SharedBytes::copy_of("bytes")));
    sends(one_.peers().send_relay(2, "header", SharedBytes::copy_of("bytes")));
    sends(two_.peers().membership_channel().invite(invited_));
    sends(three_.peers().membership_channel().ask_to_join(asked_));
    sends(two_.peers().membership_channel().answer_join({5}, {JoinAnswer::Kind::kWelcome, 3, kCluster, ""}));
    deliver_all(all);
    return all;
  }

 private:
  static void sends(bool sent) { ensure(sent, "the links are up"); }

  void link(std::uint8_t number, End& from, std::uint64_t node, End& to, Lane lane) {
    ends_[number] = {&from, &to};
    from.peers().link_up({number}, node, lane, kNow);
    to.peers().link_up({number}, 0, lane, kNow);
  }

  void deliver_all(std::string& all) {
    for (; !sent_.empty(); sent_.pop_front()) {
      const Letter letter = sent_.front();
      all.push_back(static_cast<char>(letter.from));
      all.push_back(static_cast<char>(letter.link));
      append_little(all, static_cast<std::uint32_t>(letter.bytes.size()));
      all += letter.bytes;
      deliver(letter);
    }
  }

  std::deque<Letter> sent_;
  std::string heard_;
  End one_{1, 1, sent_, heard_};
  End two_{2, 2, sent_, heard_};
  End three_{3, 0, sent_, heard_};
  std::array<std::pair<End*, End*>, 6> ends_{};
  std::uint64_t invited_ = 0;
  std::uint64_t asked_ = 0;
};

}  // namespace

std::string write_frames() {
  return Nodes().talk();
}

std::string read_frames(const std::string& bytes) {
  constexpr std::size_t kHead = 6;
  Nodes nodes;
  for (std::size_t at = 0; at + kHead <= bytes.size();) {
    const auto size = load_little<std::uint32_t>(bytes.data() + at + 2);
    nodes.deliver({static_cast<std::uint8_t>(bytes[at]), static_cast<std::uint8_t>(bytes[at + 1]),
                   bytes.substr(at + kHead, size)});
    at += kHead + size;
  }
  return nodes.heard();
}

}  // namespace redraft::replica
