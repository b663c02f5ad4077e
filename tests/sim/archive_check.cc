#include "tests/sim/archive_check.h"

#include <memory>
#include <string>
#include <utility>

#include "raft/raft.h"
#include "server/replica/disk/archive/archive.h"
#include "server/replica/state/state_machine.h"

namespace redraft::sim {
namespace {

// Applies entries to a state machine and discards all replies.
class SilentApplier final : private replica::Replies {
 public:
  explicit SilentApplier(replica::Recovered& from) {
    const raft::SnapshotMetadata& snapshot = from.restored.snapshot;
    state_.start(std::move(from.store), std::move(from.fragments), snapshot.index, snapshot.term, snapshot.index);
  }

  void apply(const raft::Entry& entry) {
    const Result<replica::Payload> payload = replica::read_payload(entry.payload.view());
    state_.apply(entry, entry.type == raft::EntryType::kConfiguration ? nullptr : &*payload);
  }
  [[nodiscard]] raft::LogIndex applied() const { return state_.applied(); }
  [[nodiscard]] std::string digest() { return state_.store()->digest(breather_); }

 private:
  using Words = std::span<const std::string_view>;
  resp::Writer& open(const replica::Applied&) override { return writer_; }
  void close(const replica::Applied&, const replica::Ran&) override { output_.clear(); }
  void queued_ran(const commands::Context&, const commands::Command&, Words, std::string_view) override {}
  void run_on_node(const commands::Command&, Words, resp::Writer& reply) override { reply.null(); }
  void denied(std::uint32_t, const commands::Command&, Words, std::string_view) override {}
  void user_changed(std::string_view) override {}
  void users_replaced(const std::set<std::string>&) override {}
  void change_applied(const commands::Context&, std::string_view) override {}
  resp::Writer* waiting_client(const commands::Origin&) override { return nullptr; }
  void notify(commands::Event, std::string_view, std::string_view, std::uint32_t) override {}
  commands::ScriptHost* script_host() override { return &state_.scripts(); }

  std::string output_;
  resp::Writer writer_{output_, resp::Writer::Protocol::kResp2};
  store::NoBreather breather_;
  replica::StateMachine state_{*this, breather_};
};

class ArchiveCheck {
 public:
  ArchiveCheck(Node& node, const std::vector<Observer::Committed>& committed)
      : node_(node), files_(node.archive_volume->files()), view_(node.archive()->view()), committed_(committed) {}

  Verdict run(bool replay, Random& random) {
    if (view_.timeline != 1) return "it has begun a new timeline, although the committed log is one history";
    const Result<replica::ArchiveReport> report = replica::report_archive(files_, view_.folder);
    if (!report) return report.error().message;
    if (!node_.archive_volume->has_flipped_bits()) {
      if (!report->damage.empty()) return "--check finds damage: " + report->damage.front();
      if (text_of(report->ranges) != text_of(view_.ranges)) {
        return "INFO has" + text_of(view_.ranges) + ", --check has" + text_of(report->ranges);
      }
    }
    if (Verdict broken = restore({})) return broken;
    if (moment_.index.value != view_.ranges.back().last_index) return "the newest restore ends early";
    if (Verdict broken = replay ? compare_state() : std::nullopt) return broken;
    return restore_within(report->ranges.at(random.below(report->ranges.size())), random);
  }

 private:
  static std::string text_of(const std::vector<replica::RestorableRange>& ranges) {
    std::string text;
    for (const replica::RestorableRange& range : ranges) text += " " + replica::describe(range);
    return text;
  }

  [[nodiscard]] raft::Entry entry_at(raft::LogIndex index) const {
    const Observer::Committed& committed = committed_.at(index.value - 1);
    raft::Entry entry;
    entry.index = index;
    entry.term = committed.term;
    entry.type = committed.type;
    entry.payload = committed.payload;
    return entry;
  }

  Verdict restore_within(const replica::RestorableRange& range, Random& random) {
    if (random.chance(1, 2)) {
      const raft::LogIndex index{random.between(range.first_index, range.last_index)};
      if (Verdict broken = restore({.index = index, .time_ms = {}})) return broken;
      return moment_.index == index ? Verdict() : "--to-index restores another index";
    }
    const std::uint64_t time_ms = random.between(range.first_ms, range.last_ms);
    if (Verdict broken = restore({.index = {}, .time_ms = time_ms})) return broken;
    const bool is_last =
        moment_.index.value >= range.last_index || replica::clock_of(entry_at(moment_.index + 1)) > time_ms;
    return is_last && replica::clock_of(entry_at(moment_.index)) <= time_ms ? Verdict()
                                                                            : "--to-time restores another time";
  }

  // Restores the archive into a new directory, loads the directory as a starting node does, and compares its entries
  // with the committed ones.
  Verdict restore(const replica::RestoreTarget& target) {
    testing::FaultFileSystem disk;
    {
      const auto cluster = replica::NewCluster::begin(disk, "/restored", {1});
      Result<replica::RestoredPoint> moment = replica::restore_archive(files_, view_.folder, target, **cluster);
      if (!moment) return "a restore fails: " + moment.error().message;
      moment_ = std::move(*moment);
      if (const auto finished = (*cluster)->finish(); !finished) return finished.error().message;
    }
    const auto storage = replica::Storage::open(disk, "/restored", {.segment_size = 4096});
    auto recovered = (*storage)->recover([](std::uint64_t, std::uint64_t) {});
    if (!recovered) return "the restored node cannot start: " + recovered.error().message;
    recovered_ = std::move(*recovered);
    const raft::Restored& restored = recovered_->restored;
    if (restored.snapshot.index + restored.entries.size() < moment_.index) return "the restored log is too short";
    for (const raft::Entry& entry : restored.entries) {
      if (entry.index > moment_.index) break;  // later entries only record decisions to skip poison commands
      const raft::Entry expected = entry_at(entry.index);
      const bool replaced = entry.type == raft::EntryType::kConfiguration;
      if (entry.term != expected.term || (!replaced && entry.payload.view() != expected.payload.view())) {
        return "the restored entry " + std::to_string(entry.index.value) + " was never committed";
      }
    }
    return std::nullopt;
  }

  Verdict compare_state() {
    const store::Store& live = *node_.replica().store();
    const raft::LogIndex last = node_.replica().raft()->applied_index();
    SilentApplier applier(*recovered_);
    while (applier.applied() < last) applier.apply(entry_at(applier.applied() + 1));
    store::NoBreather breather;
    return applier.digest() == live.digest(breather) ? Verdict() : "the restored state differs from the node's";
  }

  Node& node_;
  FileSystem& files_;
  const replica::local::ArchiveView view_;
  const std::vector<Observer::Committed>& committed_;
  replica::RestoredPoint moment_;
  std::unique_ptr<replica::Recovered> recovered_;
};

}  // namespace

Verdict check_archive(Node& node, const std::vector<Observer::Committed>& committed, bool replay, Random& random) {
  return ArchiveCheck(node, committed).run(replay, random);
}

}  // namespace redraft::sim
