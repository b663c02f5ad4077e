#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <span>
#include <string>
#include <vector>

#include "tests/sim/shards/cluster_client.h"
#include "tests/sim/shards/requests.h"

namespace redraft::sim::shards {

// The clients of a sharded cluster and their histories. They work on a few groups of keys at a time, and replace a
// group before its history becomes expensive to check.
class Load {
 public:
  explicit Load(Cluster& cluster);

  // The following three functions run the cluster until they are done. They need a cluster without faults.
  void write_cold_keys();
  void finish_requests();
  void read_everything();

  // In a calm cluster the clients do not pause, and no request may get -TRYAGAIN.
  void start(bool calm);
  void stop() { running_ = false; }
  void hang_up_one();
  void check_histories();

  // Returns a slot that has keys, most often one that is in use.
  [[nodiscard]] std::uint32_t busy_slot();
  [[nodiscard]] const std::vector<std::string>& tags() const { return tags_; }
  // Sends the pipeline until all its commands have run. Returns no answers if that takes too long.
  [[nodiscard]] std::vector<Answer> insist(const std::string& key, const std::vector<Command>& pipeline);

 private:
  struct Group {
    GroupType type = GroupType::kStrings;
    GroupHistory history;
    std::size_t unknown_writes = 0;  // writes whose outcome will never be known
    std::size_t risky_writes = 0;    // writes in flight that will not be retried
  };
  // A request with a CLIENT ONCE id.
  struct Once {
    Group* group = nullptr;
    std::size_t position = 0;  // in the group's history
    std::string id;
    bool may_have_run = false;
  };

  [[nodiscard]] Group& new_group();
  [[nodiscard]] Group& pick_group();
  [[nodiscard]] std::size_t begin(ClusterClient& client, Group& group, Request request);
  void conclude(Group& group, Request& request, std::span<const Answer> answers);
  void continue_later(ClusterClient& client, bool failed);
  void step(ClusterClient& client);

  void send_pipeline(ClusterClient& client, Group& group, std::size_t first_key, std::size_t length);
  void send_watch(ClusterClient& client, Group& group);
  void send_watched(ClusterClient& client, Group& group, std::size_t first_key);
  void send_once(ClusterClient& client, const Once& once);
  void once_answered(ClusterClient& client, Once once, const std::vector<Answer>& answers);
  void compare_retry(const Request& first, const Request& retry);

  [[nodiscard]] std::vector<std::pair<std::string, std::string>> cold_keys(const std::string& tag) const;
  void bound_expiry(GroupHistory& history) const;

  Cluster& cluster_;
  Random random_;
  RequestGenerator generator_;
  std::vector<std::string> tags_;  // the hash tags of all keys
  std::vector<std::unique_ptr<ClusterClient>> clients_;
  ClusterClient patient_client_;
  std::deque<Group> groups_;
  std::vector<Group*> active_;
  std::vector<Once> answered_ids_;
  std::uint64_t ids_ = 0;
  std::size_t busy_clients_ = 0;
  bool running_ = false;
  bool calm_ = false;
};

}  // namespace redraft::sim::shards
