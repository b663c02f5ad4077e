#include "server/replica/clients/config_sync.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "server/replica/clients/cross_shard/other_shards.h"
#include "server/replica/settings/shared_setting.h"
#include "server/replica/state/change_times.h"
#include "server/replica/state/connection_id.h"
#include "server/replica/state/entry_payload.h"

namespace redraft::replica {
namespace {

constexpr std::uint64_t kBarrierRetry_us = 50'000;
constexpr std::uint64_t kOversizeRetry_us = 10'000'000;
constexpr const char* kNodeRecordSuffix = "-node";

// Returns the connection id under which ConfigSync proposes its changes. It uses session number 0, which no client has.
std::uint64_t own_connection(const Self& self) {
  return ConnectionId{static_cast<std::uint32_t>(self.boot), 0}.in_log();
}

}  // namespace

ConfigPlan ConfigSync::plan(const commands::AclUsers& users) const {
  return plan_config(lines_, recorded_ ? &*recorded_ : nullptr, *group_.state().store(), users);
}

void ConfigSync::start(std::span<const UserChange> log, bool has_cluster) {
  const store::Store& store = *group_.state().store();
  lines_ = replicated_lines(settings_);
  read_record();
  const bool had_record = recorded_.has_value();
  if (!had_record) write_record();
  const bool changed = recorded_ && recorded_->differs_for_cluster(lines_);
  std::vector<UserChange> expected(log.begin(), log.end());
  if (lines_.size() > 1 || recorded_ != ConfigRecord(lines_)) {
    step_ = Step::kWait;
    // This first plan is provisional, because this node's log may be out of date. `send_changes` plans again after the
    // read barrier.
    const ConfigPlan first = plan(users_after(store, log));
    const bool knows_users = has_cluster && (!log.empty() || !store.users().empty());
    if (knows_users) expected.insert(expected.end(), first.changes.begin(), first.changes.end());
    const bool has_cluster_lines = ConfigRecord(ConfigLines()).differs_for_cluster(lines_);
    has_changes_ = knows_users && (changed || (!had_record && has_cluster_lines) || !first.changes.empty());
    withholds_data_ = first.changes_users;
    if (first.wants_password || first.changes_users) users_.keep_provisional();
  }
  users_.start(store, expected, has_cluster);
}

bool ConfigSync::work_is_left() const {
  return (step_ == Step::kBarrier && group_.reads().passed() >= round_) ||
         (step_ == Step::kSent && unconfirmed_ == 0) || (step_ == Step::kDone && (record_is_due_ || must_check_files_));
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
    case Step::kSent:
      if (unconfirmed_ == 0) return finish();
      if (now_.monotonic_us >= retry_us_ || group_.raft()->term().value != term_) retry_after(0);
      return;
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
  ConfigPlan planned = plan(group_.state().users());
  warnings_ = std::move(planned.warnings);
  if (planned.changes.empty()) return finish();
  if (planned.reasons != reasons_) {
    reasons_ = std::move(planned.reasons);
    for (const std::string& reason : reasons_) host_.log(LogLevel::kWarning, reason);
  }
  withholds_data_ = withholds_data_ || planned.changes_users;
  step_ = Step::kSent;
  term_ = group_.raft()->term().value;
  retry_us_ = now_.monotonic_us + Group::kDoubtAfter_us;
  if (send_to_home(planned.changes)) return;
  unconfirmed_ = planned.changes.size();
  for (const UserChange& change : planned.changes) {
    if (!send(change)) return;
  }
}

// Sends all changes as one request to the home shard. Returns false if the cluster has no other shards.
bool ConfigSync::send_to_home(std::span<const UserChange> changes) {
  unconfirmed_ = 1;
  const Caller origin{self_.node, own_connection(self_), round_};
  return other_shards_->change_catalog(changes, [this, origin](std::string_view reply) { applied(origin, reply); });
}

// Proposes one change, or forwards it to the leader. Returns false if that is not possible now and must be retried.
bool ConfigSync::send(const UserChange& change) {
  const CommandHeader header{
      .id = change.settings ? commands::CommandId::kSetSetting : commands::CommandId::kChangeUsers,
      .connection = own_connection(self_),
      .number = round_};
  const std::string node = std::to_string(self_.node);
  std::vector<std::string_view> arguments{node};
  arguments.insert(arguments.end(), change.words.begin(), change.words.end());
  if (group_.leading()) {
    if (group_.takes_writes()) group_.log(header, arguments);
    return group_.takes_writes();
  }
  if (!Pipeline::fits(encoded_size(header, arguments))) {
    host_.log(LogLevel::kWarning,
              "A changed line of this node's configuration exceeds the 1 MB that a follower can send to the leader. "
              "Run CLUSTER FAILOVER on this node to apply it");
    retry_us_ = now_.monotonic_us + kOversizeRetry_us;
    return false;
  }
  std::string encoded;
  append_command(encoded, header, arguments);
  return peers_.forward(group_.raft()->leader().value, encoded);
}

void ConfigSync::applied(const Caller& origin, std::string_view reply) {
  if (step_ != Step::kSent || origin.connection != own_connection(self_) || origin.number != round_) return;
  // In a sharded cluster a change may fail for a while. The next attempt finds out what is still missing.
  if (reply.starts_with("-TRYAGAIN") || reply.starts_with("-INDOUBT") || reply.starts_with("-CLUSTERDOWN")) return;
  ensure(unconfirmed_ > 0, "each change of an attempt is logged at most once");
  --unconfirmed_;
  if (!reply.starts_with('-')) return;
  warnings_.push_back("The cluster refused a changed line of this node's configuration: " +
                      std::string(reply.substr(1, reply.find('\r') - 1)));
}

void ConfigSync::finish() {
  step_ = Step::kDone;
  has_changes_ = withholds_data_ = false;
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
