#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <map>
#include <utility>

#include "server/admin/endpoint.h"
#include "server/admin/handlers.h"
#include "server/client/wait.h"
#include "server/http/units.h"
#include "server/replica/settings/settings_table.h"
#include "server/tools/transfer/comparison.h"

namespace redraft::admin {
namespace {

Error with_context(std::string_view context, const Error& error) {
  return {error.code, fmt::format("{}: {}", context, error.message)};
}

// Makes a Redis refuse writes, by requiring more replicas than it has.
class Fence {
 public:
  static constexpr std::string_view kReplicasRequired = "1000000";

  explicit Fence(const Endpoint& source) : source_(source) {}

  Status raise(Client& client, Console& console) {
    for (const auto& [name, value] : kSettings) {
      const Result<std::string> earlier = client.setting(name);
      if (!earlier) return earlier.error();
      earlier_.emplace_back(name, *earlier);
      if (*earlier != value) console.note(fmt::format("Changing {} of the Redis from {} to {}", name, *earlier, value));
      if (Status set = client.set(name, value); !set) return set;
    }
    return Done{};
  }

  // Uses a new connection, because the loss of the old one may be the reason for giving up.
  [[nodiscard]] Status lower() const {
    Result<Client> client = Client::open(source_);
    for (const auto& [name, value] : earlier_) {
      // An earlier run that was killed may have left its fence behind.
      const bool was_fenced = value == kReplicasRequired;
      if (Status set = client ? client->set(name, was_fenced ? "0" : value) : client.error(); !set) return set;
    }
    return Done{};
  }

 private:
  static constexpr std::array<std::pair<std::string_view, std::string_view>, 2> kSettings{
      {{"min-replicas-max-lag", "10"}, {"min-replicas-to-write", kReplicasRequired}}};

  const Endpoint& source_;
  std::vector<std::pair<std::string_view, std::string>> earlier_;
};

// Besides the cluster settings, which decide the results of commands, an application can notice these.
constexpr auto kNoticedNodeSettings = std::to_array<std::string_view>(
    {"notify-keyspace-events", "timeout", "maxclients", "maxmemory-clients", "client-query-buffer-limit",
     "client-output-buffer-limit", "tracking-table-max-keys", "maxmemory-samples", "lfu-decay-time", "lfu-log-factor",
     "lazyexpire-nested-arbitrary-keys", "tcp-keepalive"});

std::map<std::string, std::string> settings_in(const resp::Reply& reply) {
  std::map<std::string, std::string> settings;
  for (std::size_t i = 0; i + 1 < reply.elements.size(); i += 2) {
    settings[reply.elements[i].text] = reply.elements[i + 1].text;
  }
  // The cluster stores only a hash of the password, and the password must not be printed.
  if (!settings["requirepass"].empty()) settings["requirepass"] = "PASSWORD";
  return settings;
}

class Migration {
 public:
  Migration(Cluster cluster, Endpoint source, Console& console)
      : cluster_(std::move(cluster)), source_(std::move(source)), console_(console) {}

  // Returns once the cluster has loaded the source's data and has caught up with its writes.
  Status follow() {
    Status done = connect_source();
    if (done) done = check_source();
    if (done) done = name_other_settings();
    if (done) done = start_replication();
    if (done) done = wait_for_dump();
    if (done) done = connect_source();  // it may have closed the idle connection
    return done ? catch_up() : done;
  }

  Status cut_over(std::uint64_t keys_max) {
    Status done = console_.confirm(fmt::format(
        "The cluster has caught up. The cutover stops all writes on {}. If Sentinels monitor it, first run SENTINEL "
        "REMOVE on them.",
        source_.address.text()));
    if (done) done = connect_source();
    if (done) done = catch_up();
    if (done) done = check_memory();
    if (!done) return done;
    client::defer_interruptions();
    Fence fence(source_);
    done = fence.raise(*redis_, console_);
    if (done) console_.note("The Redis refuses writes now. Comparing the data");
    if (done) done = compare(keys_max);
    if (done) done = catch_up();
    if (done) done = client::check_interrupted();
    if (!done) {
      const Status lowered = fence.lower();
      return refusal(fmt::format(
          "No cutover: {}. {}", done.error().message,
          lowered ? "The Redis accepts writes again"
                  : "The Redis may still refuse writes; set min-replicas-to-write back: " + lowered.error().message));
    }
    // After an error the cluster may accept writes, so the fence must stay.
    if (const Result<resp::Reply> reply = cluster_.call({"REPLICAOF", "NO", "ONE"}); !reply) {
      return with_context(
          "The Redis refuses writes, but the cutover is not confirmed. Send REPLICAOF NO ONE to the cluster",
          reply.error());
    }
    clear_source_login();
    return Done{};
  }

 private:
  Status connect_source() {
    Result<Client> client = Client::open(source_);
    if (!client) return with_context("Cannot connect to the Redis", client.error());
    redis_ = std::move(*client);
    redis_->set_timeout(std::chrono::seconds(30));  // it pauses while it forks
    return Done{};
  }

  Status check_source() {
    const Result<http::Info> info = redis_->info();
    if (!info) return with_context("Cannot query the Redis", info.error());
    if (info->text("cluster_enabled") == "1" || !info->text("raft_role").empty()) {
      return refusal(
          "The source must be a standalone Redis or Valkey, not a cluster. For a Redis Cluster, see redraft-admin "
          "import --help");
    }
    if (info->text("role") != "master")
      return refusal("The source is a replica, which cannot be fenced. Name its master");
    const Result<std::string> fence = redis_->setting("min-replicas-to-write");
    if (!fence) {
      return with_context("The Redis cannot be fenced without CONFIG. Use redraft-admin import instead", fence.error());
    }
    if (*fence == Fence::kReplicasRequired) {
      if (!follows_source(cluster_.view())) {
        return refusal(
            "Nothing was changed. The Redis is fenced and the cluster does not replicate it, so the cutover has "
            "probably happened. To migrate again, first lower min-replicas-to-write on the Redis");
      }
      console_.note("Warning: the Redis refuses all writes, because an earlier run has set its min-replicas-to-write");
    }
    const Result<resp::Reply> databases = cluster_.call({"CONFIG", "GET", "databases"});
    if (!databases) return databases.error();
    for (const http::Info::Field& field : info->fields()) {
      if (field.section != "Keyspace" || databases->elements.empty() ||
          http::to_number(field.name.substr(2)) < http::to_number(databases->elements.back().text))
        continue;
      return refusal(fmt::format("The Redis uses {}, but the cluster has only {} databases", field.name,
                                 databases->elements.back().text));
    }
    if (const Result<resp::Reply> users = redis_->call({"ACL", "USERS"}); users && users->elements.size() > 1) {
      console_.note("The Redis has ACL users, which are not copied. Create them in the cluster");
    }
    const Result<resp::Reply> by_tls = cluster_.call({"CONFIG", "GET", "tls-replication"});
    if (!by_tls) return by_tls.error();
    const bool wants_tls = source_.login.tls != nullptr;
    if (by_tls->elements.empty() || (by_tls->elements.back().text == "yes") == wants_tls) return Done{};
    return refusal(wants_tls ? "A source with TLS needs tls-replication yes on all nodes"
                             : "The nodes have tls-replication yes, so name the source with rediss://");
  }

  // Settings are not copied, because the operator may have chosen other values for the new machines.
  Status name_other_settings() {
    const Result<resp::Reply> theirs = redis_->call({"CONFIG", "GET", "*"});
    const Result<resp::Reply> ours = theirs ? cluster_.call({"CONFIG", "GET", "*"}) : theirs;
    if (!ours) return with_context("Cannot compare the settings", ours.error());
    std::map<std::string, std::string> present = settings_in(*ours);
    tools::Table table{{"SETTING", "REDIS", "CLUSTER"}};
    Json& json = console_.json().name("different_settings").begin_array();
    for (const auto& [name, value] : settings_in(*theirs)) {
      const replica::Directive* const directive = replica::find_directive(name);
      if (directive == nullptr || directive->name != name || name == "replicaof" || present[name] == value) continue;
      if (!directive->is(replica::Directive::kCluster) && std::ranges::count(kNoticedNodeSettings, name) == 0) continue;
      table.push_back({name, value.empty() ? "(none)" : value, present[name].empty() ? "(none)" : present[name]});
      json.begin_object().name("name").text(name).name("redis").text(value).name("cluster").text(present[name]);
      json.end_object();
    }
    json.end_array();
    if (table.size() == 1) return Done{};
    console_.note(
        "Warning: these settings differ, and are not copied. The application can notice each of them. To "
        "keep a value, put it into the configuration of all nodes:\n" +
        tools::format_table(table));
    return Done{};
  }

  // Any node can become the leader, which is the node that connects to the source.
  Status set_source_login(const client::Login& login) {
    for (const Node& node : cluster_.nodes()) {
      if (!node.answered() && source_.login.password.empty()) continue;
      Result<Client> client = node.answered() ? Client::open(node.endpoint) : refusal(node.error);
      Status set = client ? client->set("masteruser", login.user) : client.error();
      if (set) set = client->set("masterauth", login.password);
      if (!set) return with_context("Cannot set masterauth on " + node.name(), set.error());
    }
    return Done{};
  }

  void clear_source_login() {
    if (const Status cleared = set_source_login({}); !cleared) console_.note("Warning: " + cleared.error().message);
  }

  [[nodiscard]] bool follows_source(const http::Info& info) const {
    return info.text("raft_role") == "leader" && info.text("master_host") == source_.address.host &&
           info.text("master_port") == source_.address.port;
  }

  Status start_replication() {
    const http::Info& view = cluster_.view();
    if (view.text("raft_role") != "leader") return refusal("No leader answers. See redraft-admin status");
    if (follows_source(view)) return set_source_login(source_.login);
    if (!view.text("master_host").empty()) {
      return refusal(
          fmt::format("The cluster already replicates {}:{}", view.text("master_host"), view.text("master_port")));
    }
    if (Status set = set_source_login(source_.login); !set) return set;
    if (const auto reply = cluster_.call({"REPLICAOF", source_.address.host, source_.address.port}); !reply) {
      clear_source_login();
      return reply.error();
    }
    console_.note(fmt::format("The cluster replicates {}, and refuses writes until the cutover or REPLICAOF NO ONE",
                              source_.address.text()));
    return Done{};
  }

  // Loading may take any time. Only a link that keeps failing ends the wait.
  Status wait_for_dump() {
    const tools::Progress progress = console_.progress_bar("Loading the dump");
    std::string last_error;
    client::Wait wait(source_.change_timeout);
    return wait.until([&]() -> Status {
      const Result<http::Info> info = cluster_.info();
      if (!info) return info.error();
      const bool follows = follows_source(*info);
      if (follows && info->text("master_link_status") == "up") return Done{};
      progress(static_cast<std::uint64_t>(info->number("master_sync_read_bytes")),
               static_cast<std::uint64_t>(info->number("master_sync_total_bytes")));
      const std::string_view error =
          follows ? info->text("master_link_trouble") : "the cluster does not replicate the Redis";
      if (!error.empty() && std::exchange(last_error, error) != error) console_.note("Waiting: " + last_error);
      if (error.empty() || info->number("master_sync_in_progress") != 0) wait.progressed();
      return client::not_yet(fmt::format("The replication link is down: {}", error));
    });
  }

  // Waits until the cluster has committed everything that the source has done so far. Fails if anything was left out.
  Status catch_up() {
    const Result<http::Info> replication = redis_->info("replication");
    if (!replication) return with_context("Cannot query the Redis", replication.error());
    const double offset = replication->number("master_repl_offset");
    const tools::Progress progress = console_.progress_bar("Catching up");
    std::optional<double> first;
    double left_out = 0;
    const Status reached = cluster_.wait_until("the cluster has caught up with the Redis", [&](const http::Info& info) {
      if (!follows_source(info) || info.text("master_link_status") != "up") return false;
      left_out = info.number("master_left_out");
      const double now = std::min(info.number("slave_repl_offset"), offset);
      first = std::min(first.value_or(now), now);
      progress(static_cast<std::uint64_t>(now - *first), static_cast<std::uint64_t>(offset - *first));
      return now == offset;
    });
    if (!reached || left_out == 0) return reached;
    return refusal(fmt::format("{} of the Redis could not be migrated; the leader's server log says which",
                               http::count_text(left_out, "key or command", "keys or commands")));
  }

  // maxmemory is not enforced while the cluster replicates. Above it, the cutover would evict keys or refuse writes.
  Status check_memory() {
    const Result<http::Info> info = cluster_.info();
    if (!info) return info.error();
    if (info->number("maxmemory") == 0 || info->number("used_memory_dataset") <= info->number("maxmemory"))
      return Done{};
    return refusal(fmt::format(
        "No cutover: the data take {}, and the cluster's maxmemory is only {}. Raise it, and run migrate again",
        http::size_text(info->number("used_memory_dataset")), http::size_text(info->number("maxmemory"))));
  }

  Status compare(std::uint64_t keys_max) {
    Status ready = catch_up();
    Result<Client> leader = ready ? Client::open(cluster_.endpoint()) : ready.error();
    if (!leader) return leader.error();

    tools::Comparison comparison(*redis_, *leader, [this] { return catch_up(); });
    if (Status same = comparison.run(keys_max); !same) return with_context("the comparison failed", same.error());
    console_.print(fmt::format("Both have {} keys, and the {} that were compared are equal.", comparison.total_keys(),
                               comparison.compared_keys()));
    console_.json()
        .name("keys")
        .number(comparison.total_keys())
        .name("compared_keys")
        .number(comparison.compared_keys());
    return Done{};
  }

  Cluster cluster_;
  Endpoint source_;
  Console& console_;
  std::optional<Client> redis_;
};

}  // namespace

Status migrate(const Arguments& arguments, Console& console) {
  const Result<Endpoint> source = endpoint_of_source(arguments, arguments.text("REDIS"));
  if (!source) return source.error();
  const bool cuts_over = !arguments.has("--no-cutover");
  if (Status possible = cuts_over ? console.check_can_confirm() : Done{}; !possible) return possible;
  const Result<Endpoint> node = endpoint_of_node(arguments);
  Result<Cluster> cluster = node ? Cluster::open(*node) : node.error();
  if (!cluster) return cluster.error();
  Migration migration(std::move(*cluster), *source, console);
  Status done = migration.follow();
  if (done && cuts_over) done = migration.cut_over(arguments.number("--compare", 1000));
  if (!done) return done;
  console.json().name("cut_over").boolean(cuts_over);
  console.print(cuts_over ? "The cluster accepts writes. Point the clients to it, and then stop the Redis."
                          : "The cluster follows the Redis, and nothing was left out. Run migrate again to cut over.");
  return Done{};
}

}  // namespace redraft::admin
