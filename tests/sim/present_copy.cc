#include <algorithm>

#include "raft/raft.h"
#include "tests/sim/world.h"

namespace redraft::sim {
namespace {

constexpr std::uint64_t kSecond_us = 1'000'000;

}  // namespace

// Restores a follower's data directory from a copy taken a moment ago, at the start of its current boot. The boot
// number therefore does not reveal the rollback, and the log lacks entries that the follower has acknowledged since.
// The leader that received those acknowledgements remains the leader.
void World::put_back_present_copy() {
  Node* leads = leader();
  Node& node = any_node();
  if (leads == nullptr || &node == leads || copied_ || !node.up()) return;
  copied_ = true;
  observer.disks_rot = true;
  ++crashes_;
  node.kill();
  std::map<std::string, std::string> copy;
  for (const std::string& path : node.files().paths()) copy[path] = node.files().content(path);
  node.start();
  schedule_.after(kSecond_us, [this, &node, leads, copy = std::move(copy), term = leads->replica().raft()->term()] {
    copied_ = false;
    if (!node.up() || !leads->leads() || leads->replica().raft()->term() != term) return;
    const std::uint64_t member = node.member();
    node.kill();
    node.wipe();
    for (const auto& [path, content] : copy) node.files().set_content(path, content);
    observer.forgets(member);
    ++copies_;
    trace_.note(schedule_.now_us(), "present copy", node.id(), member);
    node.start();
    copied_ = true;
    // Restart the node later, so that its boot number is one that no other process has used.
    schedule_.after(2 * progress_bound_us(), [this, &node] {
      copied_ = false;
      if (!node.up()) return;
      node.kill();
      node.start();
    });
  });
}

// Replaces any node's directory by a copy that the node recognizes, with any leader and beside any other fault. Only
// one node runs on a copy at a time, so no acknowledged write may be lost.
void World::put_back_recognized_copy() {
  Node& node = any_node();
  const auto counts = [](const auto& one) {
    return one->up() && one->replica().raft() != nullptr && one->replica().raft()->may_vote();
  };
  if (copied_ || !std::ranges::all_of(nodes_, counts)) return;
  copied_ = true;
  observer.disks_rot = true;
  const std::uint64_t member = node.member();
  std::map<std::string, std::string> copy;
  for (const std::string& path : node.files().paths()) copy[path] = node.files().content(path);
  schedule_.after(random_.between(1, 2 * kSecond_us), [this, &node, member, copy = std::move(copy)] {
    copied_ = false;
    if (!node.up()) return;
    ++crashes_;
    node.kill();
    node.wipe();
    for (const auto& [path, content] : copy) node.files().set_content(path, content);
    observer.forgets(member);
    ++copies_;
    trace_.note(schedule_.now_us(), "recognized copy", node.id(), member);
    node.start();
  });
}

}  // namespace redraft::sim
