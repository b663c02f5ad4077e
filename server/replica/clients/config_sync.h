#pragma once

#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "server/replica/clients/users.h"
#include "server/replica/group/group.h"
#include "server/replica/host.h"
#include "server/replica/settings.h"
#include "server/replica/state/config_plan.h"
#include "server/replica/state/config_record.h"

namespace redraft::replica {

// Brings the replicated lines of this node's configuration into force, once per start. After a read barrier it plans
// the changes, logs them or forwards them to the leader like a CONFIG SET, and waits until they are applied here. Only
// then does it record the lines, so a node that stops earlier tries again at its next start.
class ConfigSync {
 public:
  // All outlive this.
  ConfigSync(const Settings& settings, Host& host, Group& group, Peers& peers, Users& users, const Self& self,
             const Time& now)
      : settings_(settings), host_(host), group_(group), peers_(peers), users_(users), self_(self), now_(now) {}

  // Starts `users` too, as they will be after the unapplied entries in `log` and after this node's own changes.
  void start(std::span<const UserChange> log, bool has_cluster);
  void turn();
  [[nodiscard]] bool work_is_left() const;
  // Reports that a change of settings or users from this node has been applied.
  void applied(const Caller& origin, std::string_view reply);

  // A line that may have changed is not in force yet, so a connection's first command should wait.
  [[nodiscard]] bool has_changes() const { return has_changes_; }
  // The cluster's users may not be those that this node's configuration demands, so no client may reach the data
  // through this node.
  [[nodiscard]] bool withholds_data() const { return withholds_data_; }

  // The next start must not mistake a file that CONFIG REWRITE or ACL SAVE has written, or that ACL LOAD has applied,
  // for a change. `users` are the lines of the ACL file.
  void line_rewritten(std::string_view name, std::string_view before, std::string_view after);
  void acl_file_saved(ConfigLines users);
  void acl_file_read(ConfigLines users) { loading_users_ = std::move(users); }
  void acl_load_applied();

 private:
  enum class Step : std::uint8_t { kWait, kBarrier, kSent, kDone };

  void send_changes();
  [[nodiscard]] bool send(const UserChange& change);
  void retry_after(std::uint64_t delay_us);
  void finish();
  void read_record();
  void write_record();
  [[nodiscard]] ConfigPlan plan(const commands::AclUsers& users) const;

  const Settings& settings_;
  Host& host_;
  Group& group_;
  Peers& peers_;
  Users& users_;
  const Self& self_;
  const Time& now_;

  ConfigLines lines_;
  std::optional<ConfigRecord> recorded_;  // the content of the record file, if it is known
  bool record_is_due_ = false;
  std::optional<ConfigLines> loading_users_;
  bool has_changes_ = false;
  bool withholds_data_ = false;

  Step step_ = Step::kDone;
  std::uint64_t retry_us_ = 0;         // kWait, kSent: when to begin another attempt
  std::uint64_t round_ = 0;            // kBarrier: the read round. Also the command number of the attempt's changes
  std::uint64_t term_ = 0;             // kSent: the term in which they were sent
  std::size_t unconfirmed_ = 0;        // kSent: how many are not applied yet
  std::vector<std::string> reasons_;   // as logged last
  std::vector<std::string> warnings_;  // to be logged at the end
};

}  // namespace redraft::replica
