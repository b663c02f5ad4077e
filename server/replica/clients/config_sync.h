#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "server/replica/clients/own_changes.h"
#include "server/replica/clients/users.h"
#include "server/replica/group/group.h"
#include "server/replica/host.h"
#include "server/replica/settings/settings.h"
#include "server/replica/state/config_plan.h"
#include "server/replica/state/config_record.h"

namespace redraft::replica {

// Applies the cluster-wide settings and users from this node's configuration to the cluster, once per start. After a
// read barrier this class plans the changes, proposes them or forwards them to the leader like a CONFIG SET, and waits
// until they are applied on this node. Only then does it save the configuration lines in the record file, so a node
// that stops earlier tries again at its next start.
class ConfigSync {
 public:
  // All arguments must outlive this object.
  ConfigSync(const Settings& settings, Host& host, Group& group, OwnChanges& own_changes, Users& users, const Time& now)
      : settings_(settings), host_(host), group_(group), own_changes_(own_changes), users_(users), now_(now) {}

  // Starts the synchronization. Also initializes `Users` with the users that will exist once the unapplied changes in
  // `log` and this node's own changes are applied.
  void start(std::span<const UserChange> log, bool has_cluster);
  // Call it before applied users take effect. If the cluster has lost its password while this node was down, the
  // password of the configuration stays in force on this node until the cluster has it too.
  void keep_strangers_out();
  void turn();
  [[nodiscard]] bool work_is_left() const;
  [[nodiscard]] bool awaits_leader() const { return step_ == Step::kSent || step_ == Step::kSentOverBackup; }
  // Reports that any change of settings or users has been applied.
  void cluster_changed() { must_check_files_ = true; }

  // Returns true while a configuration line that may have changed is not in effect yet. A connection's first command
  // should wait during that time.
  [[nodiscard]] bool has_changes() const { return has_changes_; }
  // Returns true while the cluster's ACL users may differ from the users in this node's configuration. No client may
  // access data through this node during that time.
  [[nodiscard]] bool withholds_data() const { return withholds_data_; }

  // These functions update the record of the configuration lines after CONFIG REWRITE, ACL SAVE or ACL LOAD, so that
  // the next start does not mistake their effect for an edit by the operator. `users` holds the lines of the ACL file.
  void line_rewritten(std::string_view name, std::string_view before, std::string_view after);
  void acl_file_saved(ConfigLines users);
  void acl_file_read(ConfigLines users) { loading_users_ = std::move(users); }
  void acl_load_applied();

 private:
  enum class Step : std::uint8_t { kWait, kBarrier, kSentOverBackup, kSent, kApplied, kDone };

  [[nodiscard]] std::set<std::string> outdated_edits(const ConfigRecord& record, const ConfigLines& lines,
                                                     const Values& values) const;
  void retire_edits_in_files();
  void send_changes();
  void applied(std::string_view reply);
  [[nodiscard]] UsersFrom origin_of_users() const;
  void retry_after(std::uint64_t delay_us);
  void finish();
  void read_record();
  void write_record();
  [[nodiscard]] ConfigPlan plan(const commands::AclUsers& users, UsersFrom origin) const;

  const Settings& settings_;
  Host& host_;
  Group& group_;
  OwnChanges& own_changes_;
  Users& users_;
  const Time& now_;

  ConfigLines lines_;
  std::optional<ConfigRecord> recorded_;  // the content of the record file, if it is known
  bool record_is_due_ = false;
  bool record_is_stale_ = false;  // `recorded_` has adopted lines that the file lacks
  bool has_compared_times_ = false;
  bool must_check_files_ = false;
  std::optional<ConfigLines> loading_users_;
  bool has_changes_ = false;
  bool withholds_data_ = false;
  bool guards_password_ = false;  // the configuration requires a password, and the cluster has had one so far

  Step step_ = Step::kDone;
  // In step kWait, and while changes are sent, the time at which the next attempt begins.
  std::uint64_t retry_us_ = 0;
  // The ReadIndex round that step kBarrier waits for. It also names the attempt that follows.
  std::uint64_t round_ = 0;
  std::uint64_t term_ = 0;             // the term in which the changes were sent
  std::vector<std::string> reasons_;   // the reasons for the changes, as last written to the server log
  std::vector<std::string> warnings_;  // the warnings that `finish` writes to the server log
};

}  // namespace redraft::replica
