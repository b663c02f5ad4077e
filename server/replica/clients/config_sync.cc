#include "server/replica/clients/config_sync.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "server/replica/settings/shared_setting.h"
#include "server/replica/state/change_times.h"

namespace redraft::replica {
namespace {

constexpr std::uint64_t kBarrierRetry_us = 50'000;
constexpr std::uint64_t kOversizeRetry_us = 10'000'000;
constexpr const char* kNodeRecordSuffix = "-node";

// Returns the origin of the users that `store` has after the changes in `log`.
UsersFrom origin_after(const store::Store& store, std::span<const UserChange> log) {
  std::string record = store.setting(kRestoredUsers).value_or("");
  for (const UserChange& change : log) {
    for (std::size_t i = 0; change.settings && i + 1 < change.words.size(); i += 2) {
      if (change.words[i] == kRestoredUsers) record = change.words[i + 1];
    }
  }
  return record.empty() ? UsersFrom::kCluster : UsersFrom::kBackup;
}

}  // namespace

ConfigPlan ConfigSync::plan(const commands::AclUsers& users, UsersFrom origin) const {
  return plan_config(lines_, recorded_ ? &*recorded_ : nullptr, *group_.state().store(), users, origin);
}

UsersFrom ConfigSync::origin_of_users() const {
  return origin_after(*group_.state().store(), {});
}

void ConfigSync::start(std::span<const UserChange> log, bool has_cluster) {
  const store::Store& store = *group_.state().store();
  lines_ = replicated_lines(settings_);
  read_record();
  const bool had_record = recorded_.has_value();
  if (!had_record) write_record();
  const bool changed = recorded_ && recorded_->differs_for_cluster(lines_);
  std::vector<UserChange> expected(log.begin(), log.end());
  const UsersFrom origin = origin_after(store, log);
  if (lines_.size() > 1 || recorded_ != ConfigRecord(lines_) || origin == UsersFrom::kBackup) {
    step_ = Step::kWait;
    // This first plan is provisional, because this node's log may be out of date. `send_changes` plans again after the
    // read barrier.
    const ConfigPlan first = plan(users_after(store, log), origin);
    const bool knows_users = has_cluster && (!log.empty() || !store.users().empty());
    if (knows_users) expected.insert(expected.end(), first.changes.begin(), first.changes.end());
    const bool has_cluster_lines = ConfigRecord(ConfigLines()).differs_for_cluster(lines_);
    has_changes_ = knows_users && (changed || (!had_record && has_cluster_lines) || !first.changes.empty());
    withholds_data_ = first.changes_users;
    if (first.changes_users) users_.keep_provisional();
    guards_password_ = first.wants_password && !first.changes_users;
  }
  users_.start(store, expected, has_cluster);
}

void ConfigSync::keep_strangers_out() {
  const commands::AclUsers& applied = group_.state().users();
  if (!guards_password_ || !applied.open_to_strangers()) return;
  guards_password_ = false;
  withholds_data_ = true;
  users_.keep(users_after(*group_.state().store(), plan(applied, origin_of_users()).changes));
}

bool ConfigSync::work_is_left() const {
  return (step_ == Step::kBarrier && group_.reads().passed() >= round_) || step_ == Step::kApplied ||
         (step_ == Step::kSentOverBackup && origin_of_users() == UsersFrom::kCluster) ||
         (step_ == Step::kDone && (record_is_due_ || must_check_files_));
}

void ConfigSync::turn() {
  switch (step_) {
    case Step::kWait:
      // Wait until a leader is known and the cluster's first entry, which creates the default user, is applied.
      if (group_.state().store()->users().empty() || (!group_.leading() && !group_.leader_known())) return;
      if (group_.leading() && group_.seeded()) return finish();
      if (now_.monotonic_us < retry_us_) return;
      round_ = group_.reads().join(kNoSession);
      step_ = Step::kBarrier;
      return;
    case Step::kBarrier:
      if (group_.reads().passed() >= round_) return send_changes();
      if (!group_.reads().waiting()) retry_after(kBarrierRetry_us);  // the ReadIndex round was cancelled
      return;
    case Step::kSentOverBackup:
      if (origin_of_users() == UsersFrom::kCluster) return finish();
      [[fallthrough]];
    case Step::kSent:
      if (now_.monotonic_us >= retry_us_ || group_.raft()->term().value != term_) retry_after(0);
      return;
    case Step::kApplied:
      return finish();
    case Step::kDone:
      if (std::exchange(must_check_files_, false)) retire_edits_in_files();
      if (std::exchange(record_is_due_, false)) write_record();
      return;
  }
}

void ConfigSync::retry_after(std::uint64_t delay_us) {
  step_ = Step::kWait;
  retry_us_ = now_.monotonic_us + delay_us;
}

// Returns the lines that differ from `record`, but were edited before the cluster's value was last changed. Ages are
// compared, because this machine's clock may be wrong.
std::set<std::string> ConfigSync::outdated_edits(const ConfigRecord& record, const ConfigLines& lines,
                                                 const Values& values) const {
  const ChangeTimes changes(*group_.state().store());
  const ConfigSource& source = values.source;
  std::set<std::string> names = record.differences(lines);
  std::erase_if(names, [&](std::string_view name) {
    const bool is_user = name.starts_with(kUserLinePrefix);
    const bool is_in_acl_file = is_user && !values.acl_file.empty();
    const std::optional<std::int64_t> edited_ms = is_in_acl_file ? source.acl_file_edited_ms : source.edited_ms;
    const std::string_view title = is_shared_setting_name(name) ? name.substr(kNodeSettingsLine.size()) : name;
    const bool is_option = source.options.contains(is_user ? "user" : title);
    if (!edited_ms || is_option || (source.has_pipe && !is_in_acl_file)) return true;
    const Directive* const directive = find_directive(name);
    const std::int64_t changed_ms = changes.of(directive == nullptr ? name : directive->stored_name());
    return changed_ms == 0 || static_cast<std::int64_t>(now_.wall_ms) - *edited_ms < group_.wall_ms() - changed_ms;
  });
  return names;
}

// A file has one time for all its lines, so a later edit of another line would make an outdated edit look new. The node
// therefore records such an edit as seen while it still can tell.
void ConfigSync::retire_edits_in_files() {
  const Settings* const edited = host_.edited_configuration();
  if (edited == nullptr) return;
  const ConfigLines present = replicated_lines(*edited);
  for (const std::string& name : outdated_edits(ConfigRecord(lines_), present, edited->values())) {
    lines_.erase(name);
    if (present.contains(name)) lines_.emplace(name, present.at(name));
    record_is_due_ = true;
  }
}

void ConfigSync::send_changes() {
  // A later attempt would find the times of this node's own changes.
  if (recorded_ && !std::exchange(has_compared_times_, true)) {
    for (const std::string& name : outdated_edits(*recorded_, lines_, settings_.values())) {
      host_.log(LogLevel::kWarning,
                fmt::format("Ignoring the edit of '{}' in this node's configuration, because the cluster's value was "
                            "changed after it",
                            name.substr(is_shared_setting_name(name) ? kNodeSettingsLine.size() : 0)));
      recorded_->adopt(name, lines_);
      record_is_stale_ = true;
    }
  }
  const UsersFrom origin = origin_of_users();
  ConfigPlan planned = plan(group_.state().users(), origin);
  warnings_ = std::move(planned.warnings);
  if (origin == UsersFrom::kBackup) planned.changes.push_back({true, {std::string(kRestoredUsers), ""}});
  if (planned.changes.empty()) return finish();
  if (planned.reasons != reasons_) {
    reasons_ = std::move(planned.reasons);
    for (const std::string& reason : reasons_) host_.log(LogLevel::kWarning, reason);
  }
  withholds_data_ = withholds_data_ || planned.changes_users;
  step_ = origin == UsersFrom::kBackup ? Step::kSentOverBackup : Step::kSent;
  term_ = group_.raft()->term().value;
  retry_us_ = now_.monotonic_us + Group::kDoubtAfter_us;
  const auto finish = [this, attempt = round_](std::string_view reply) {
    if (step_ == Step::kSent && attempt == round_) applied(reply);
  };
  // A restored shard has yet to meet its home shard, and must not admit the backup's passwords until then.
  const OwnChanges::Sent sent = origin == UsersFrom::kBackup ? own_changes_.send_to_own_group(planned.changes)
                                                             : own_changes_.send(planned.changes, finish);
  if (sent != OwnChanges::Sent::kTooLarge) return;
  host_.log(LogLevel::kWarning,
            "A changed line of this node's configuration exceeds the 1 MB that a follower can send to the leader. "
            "Run CLUSTER FAILOVER on this node to apply it");
  retry_us_ = now_.monotonic_us + kOversizeRetry_us;
}

void ConfigSync::applied(std::string_view reply) {
  // In a sharded cluster a change may fail for a while. The next attempt finds out what is still missing.
  if (OwnChanges::is_temporary(reply)) return;
  step_ = Step::kApplied;
  if (!reply.starts_with('-')) return;
  warnings_.push_back("The cluster refused a changed line of this node's configuration: " +
                      std::string(reply.substr(1, reply.find('\r') - 1)));
}

void ConfigSync::finish() {
  step_ = Step::kDone;
  has_changes_ = withholds_data_ = guards_password_ = false;
  reasons_ = {};
  for (const std::string& warning : std::exchange(warnings_, {})) host_.log(LogLevel::kWarning, warning);
  write_record();
  users_.end_provisional(*group_.state().store());
}

// ---- The record file, which stores the configuration lines of the last start

void ConfigSync::read_record() {
  const std::string& path = settings_.values().config_record;
  const std::optional<std::string> text = path.empty() ? std::nullopt : host_.read_config_file(path);
  if (!text) return;
  recorded_ = ConfigRecord::decode(*text);
  if (recorded_) {
    const std::string node_settings = host_.read_config_file(path + kNodeRecordSuffix).value_or("");
    if (std::optional<ConfigRecord> more = ConfigRecord::decode(node_settings)) recorded_->merge(*std::move(more));
    return;
  }
  host_.log(LogLevel::kWarning,
            fmt::format("{0} is corrupt, so this node cannot tell which configuration lines have changed since its "
                        "last start. The node recreates {0} from its current configuration, and will write a warning "
                        "to the server log for each configuration line that is not in force",
                        path));
}

void ConfigSync::write_record() {
  const std::string& path = settings_.values().config_record;
  ConfigRecord record(lines_);
  if (path.empty() || (record == recorded_ && !record_is_stale_)) return;
  ConfigRecord of_cluster = record;
  Status written = host_.write_config_file(path + kNodeRecordSuffix, of_cluster.extract_node_settings().encode());
  if (written) written = host_.write_config_file(path, of_cluster.encode());
  if (!written) {
    return host_.log(
        LogLevel::kWarning,
        fmt::format("Cannot write {}: {}. The next start may not detect which configuration lines have changed", path,
                    written.error().message));
  }
  recorded_ = std::move(record);
  record_is_stale_ = false;
}

void ConfigSync::line_rewritten(std::string_view name, std::string_view before, std::string_view after) {
  const std::string& line = lines_.try_emplace(std::string(name), before).first->second;
  // Ignore a line that the command line or an included file overrides.
  if (line != before) return;
  lines_[std::string(name)] = after;
  record_is_due_ = true;
}

void ConfigSync::acl_file_saved(ConfigLines users) {
  std::erase_if(lines_, [](const auto& line) { return line.first.starts_with(kUserLinePrefix); });
  lines_.merge(users);
  record_is_due_ = true;
}

void ConfigSync::acl_load_applied() {
  if (std::optional<ConfigLines> users = std::exchange(loading_users_, std::nullopt)) acl_file_saved(*std::move(users));
}

}  // namespace redraft::replica
