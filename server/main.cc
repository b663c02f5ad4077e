#include <unistd.h>

#include <algorithm>
#include <array>
#include <csignal>
#include <cstdio>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "base/file_system.h"
#include "server/http/http_port.h"
#include "server/net/apply_record_file.h"
#include "server/net/archive_thread.h"
#include "server/net/archive_units.h"
#include "server/net/crash_report.h"
#include "server/net/disk_threads.h"
#include "server/net/entropy.h"
#include "server/net/exit_status.h"
#include "server/net/listen_address.h"
#include "server/net/mounts.h"
#include "server/net/process.h"
#include "server/net/process_view.h"
#include "server/net/redis_files.h"
#include "server/net/say.h"
#include "server/net/server.h"
#include "server/net/shared_archive_feed.h"
#include "server/net/startup.h"
#include "server/net/thread_job.h"
#include "server/proxy/proxy_port.h"
#include "server/proxy/relay/relay_thread.h"
#include "server/proxy/standalone/standalone.h"
#include "server/redis_link/replication_thread.h"
#include "server/replica/clients/command_names.h"
#include "server/replica/disk/log_bounds.h"
#include "server/replica/disk/storage.h"
#include "server/replica/disk/write_access.h"
#include "server/replica/group/audit.h"
#include "server/replica/group/replicated_log.h"
#include "server/replica/restart_status.h"
#include "server/replica/settings/settings.h"
#include "server/replica/state/own_users.h"
#include "server/replica/version.h"
#include "server/tools/backup/backup_tool.h"
#include "server/tools/offline_tools.h"
#include "server/tools/restore/restore_tool.h"
#include "server/tools/server_usage.h"
#include "server/tools/transfer/exporter.h"
#include "server/tools/transfer/importer.h"

namespace {

namespace say = redraft::say;
using redraft::Error;
using redraft::Result;
using redraft::Status;
using redraft::net::ExitStatus;

int refuse(const Error& error, ExitStatus status) {
  say::fatal("{}", error.message);
  return static_cast<int>(status);
}

static_assert(static_cast<int>(ExitStatus::kRebuild) == redraft::replica::kRebuildStatus);
static_assert(static_cast<int>(ExitStatus::kDirectoryUnavailable) == redraft::replica::kUnreadableLogStatus);

// Starts the server log. Creates the data directory first, because the log file may be inside it.
Status begin_log(redraft::FileSystem& files, const redraft::replica::Settings& settings) {
  const redraft::replica::Values& values = settings.values();
  const Status made = files.make_directories(values.dir);
  const Status log = redraft::net::start_log(settings);
  if (log.ok()) return log;
  if (!made.ok()) return redraft::replica::explain_write_access(made.error(), values.dir);
  return redraft::replica::explain_write_access(log.error(), values.log_file.substr(0, values.log_file.rfind('/')));
}

// Opens the HTTP port. Returns a null pointer if http-port is 0.
Result<std::unique_ptr<redraft::http::HttpPort>> open_http_port(const redraft::replica::Settings& settings,
                                                                redraft::net::Server& server) {
  if (*settings.find("http-port") == "0") return std::unique_ptr<redraft::http::HttpPort>();
  const auto parsed = redraft::net::parse_listen_addresses(*settings.find("http-bind"), *settings.find("http-port"));
  if (!parsed.ok()) return parsed.error();
  std::vector<redraft::http::BindAddress> addresses;
  for (const auto& one : *parsed)
    addresses.push_back({redraft::net::format_address(one.address), one.address, one.optional});
  const Result<std::string> node = server.listen_to_own_threads();
  if (!node.ok()) return node.error();
  return redraft::http::HttpPort::open(addresses, *node, *settings.find("http-show-arguments") == "yes");
}

// Opens the proxy port. Returns a null pointer unless proxy-port, tls-proxy-port, proxy-unixsocket or `redirect-mode
// proxy` is configured.
Result<std::unique_ptr<redraft::proxy::ProxyPort>> open_proxy_port(const redraft::replica::Settings& settings,
                                                                   redraft::net::Server& server) {
  redraft::proxy::ProxyPort::Options options;
  options.backlog = settings.values().tcp_backlog;
  options.unix_socket = *settings.find("proxy-unixsocket");
  options.unix_socket_permissions = settings.values().unix_socket_perm;
  for (const auto& [port, addresses] :
       {std::pair("proxy-port", &options.addresses), std::pair("tls-proxy-port", &options.tls_addresses)}) {
    auto parsed = redraft::net::parse_listen_addresses(*settings.find("bind"), *settings.find(port));
    if (!parsed.ok()) return parsed.error();
    *addresses = std::move(parsed).value();
  }
  const bool has_main_port = *settings.find("redirect-mode") == "proxy";
  if (!has_main_port && options.addresses.empty() && options.tls_addresses.empty() && options.unix_socket.empty()) {
    return std::unique_ptr<redraft::proxy::ProxyPort>();
  }
  auto node = server.listen_to_proxy();
  if (!node.ok()) return node.error();
  options.node = std::move(node).value();
  auto opened = redraft::proxy::ProxyPort::open(options, server.shared_settings());
  if (!opened.ok()) return opened;
  redraft::proxy::ProxyPort* const proxy = opened->get();
  if (const redraft::Status started = proxy->start(); !started.ok()) return started.error();
  server.use_proxy(
      {.error = [proxy] { return proxy->report().error; },
       .set_mode = [proxy, &settings](auto mode) { proxy->set_mode(mode, settings.values().shutdown_grace_ms()); },
       .clients_are_leaving = [proxy] { return proxy->clients_are_leaving(); }});
  if (has_main_port) server.pass_clients_to([proxy](auto client) { proxy->take(std::move(client)); });
  return opened;
}

// Creates the feed for the archive thread. Returns nullptr if archive-dir is not set.
std::unique_ptr<redraft::replica::ArchiveFeed> archive_feed(const redraft::replica::Settings& settings) {
  if (settings.find("archive-dir")->empty()) return nullptr;
  return std::make_unique<redraft::net::SharedArchiveFeed>(std::stoull(*settings.find("archive-backlog")));
}

redraft::replica::Archiver::Options archiver_options(const redraft::replica::Settings& settings,
                                                     const redraft::replica::Storage& storage) {
  const redraft::net::NodeDirectories node{settings.values().dir, *settings.find("archive-dir")};
  return {.snapshots = storage.snapshot_directory(),
          .archive = *settings.find("archive-dir"),
          .interval_us = std::stoull(*settings.find("archive-interval")) * 1'000'000,
          .keep_ms = std::stoull(*settings.find("archive-days")) * 86'400'000,
          .check_volume = [node] { return redraft::net::check_mounted(node.archive); },
          .required_by = [node] { return redraft::net::units_requiring_archive(node); }};
}

// Starts the node with a valid configuration, runs it until it shuts down, and returns the exit status.
int serve(redraft::replica::Settings& settings, const std::vector<std::string>& warnings) {
  redraft::net::ignore_signals();
  const std::unique_ptr<redraft::FileSystem> files = redraft::posix_file_system();
  if (const Status log = begin_log(*files, settings); !log.ok()) {
    std::fprintf(stderr, "%s\n", log.error().message.c_str());
    return static_cast<int>(ExitStatus::kConfiguration);
  }
  if (const Status users = redraft::replica::read_own_users(settings.values()); !users.ok()) {
    return refuse(users.error(), ExitStatus::kConfiguration);
  }
  if (const auto names = redraft::replica::CommandNames::of(settings.values().renamed_commands); !names.ok()) {
    return refuse(names.error(), ExitStatus::kConfiguration);
  }
  const Result<std::string> bootstrap_refusal = redraft::net::explain_redis_files(*files, settings);
  if (bootstrap_refusal.ok() && !bootstrap_refusal->empty() &&
      redraft::net::would_bootstrap_at_once(*files, settings)) {
    return refuse(redraft::invalid_input(*bootstrap_refusal), ExitStatus::kConfiguration);
  }
  if (const auto status = redraft::net::begin_process(settings)) return static_cast<int>(*status);
  say::notice("redraft {} (commit {}, compatible with Redis {}), pid {}, is starting",
              redraft::replica::kRedraftVersion, redraft::replica::kRedraftCommit, *settings.find("redis-version"),
              getpid());
  for (const std::string& warning : warnings) say::warning("{}", warning);
  auto pid_file = std::make_unique<redraft::net::PidFile>(settings.values().pid_file);

  redraft::net::raise_stack_limit();
  const std::uint64_t io_threads = std::stoull(*settings.find("io-threads"));
  const Result<std::uint32_t> clients = redraft::net::raise_descriptor_limit(settings.values().maxclients, io_threads);
  if (!clients.ok()) return refuse(clients.error(), ExitStatus::kConfiguration);
  if (*clients != settings.values().maxclients) {
    if (const Status set = settings.set("maxclients", std::to_string(*clients)); !set.ok()) {
      return refuse(set.error(), ExitStatus::kConfiguration);
    }
  }

  const std::unique_ptr<redraft::replica::ArchiveFeed> archive = archive_feed(settings);
  const redraft::replica::Storage::Options options{
      .node = settings.values().node_id,
      .joins = !settings.values().join.empty(),
      .segment_size = settings.values().log_segment_size,
      .seed = redraft::net::random_seed(),
      .databases = settings.values().databases,
      .has_peers = settings.values().initial_cluster.size() > 1 || !settings.values().join.empty(),
      .reserve_bytes = settings.values().disk_reserve,
      .archive = archive.get(),
      .lease_us = settings.values().lease_us(),
      .replay_memory_max =
          std::min(settings.values().client_memory_max, redraft::net::read_process_view().usable_memory_bytes / 256),
      .start_job = redraft::net::ThreadJob::start,
      .bootstrap_refusal = bootstrap_refusal.ok() ? *bootstrap_refusal : ""};
  auto storage = redraft::replica::Storage::open(*files, settings.values().dir, options);
  if (!storage.ok()) {
    return refuse(redraft::replica::explain_write_access(storage.error(), settings.values().dir),
                  redraft::net::status_of_start(storage.error()));
  }
  // This failure is reported only now, because Storage explains better why a directory cannot be used at all.
  if (!bootstrap_refusal.ok()) {
    return refuse(bootstrap_refusal.error(), redraft::net::status_of_start(bootstrap_refusal.error()));
  }
  redraft::net::ApplyRecordFile apply_record(settings.values().dir);
  const redraft::net::CrashReporter crash_reporter(settings.values().log_file, &apply_record);
  apply_record.begin_process((*storage)->identity().incarnation, (*storage)->identity().boot);
  if ((*storage)->identity().boot == 1) {
    say::notice("The data directory {} is new: this node starts without data", settings.values().dir);
  }

  if (const auto line = redraft::replica::fit_log_to_disk(settings, *files)) say::warning("{}", *line);
  (*storage)->set_bounds(redraft::replica::log_bounds(settings.values()));

  auto server = std::make_unique<redraft::net::Server>(settings, *files, **storage);
  server->use_apply_record(apply_record.record());
  server->use_source_link(std::make_unique<redraft::redis_link::ReplicationThread>(server->shared_settings()));
  if (const Status listening = server->listen(); !listening.ok()) {
    return refuse(listening.error(), ExitStatus::kConfiguration);
  }
  auto http_port = open_http_port(settings, *server);
  if (!http_port.ok()) return refuse(http_port.error(), ExitStatus::kConfiguration);
  auto proxy_port = open_proxy_port(settings, *server);
  if (!proxy_port.ok()) return refuse(proxy_port.error(), ExitStatus::kConfiguration);
  auto relays = std::make_unique<redraft::proxy::RelayThread>(server->shared_settings());
  server->use_relays([&relays](auto proxy, const auto& request) { relays->add(std::move(proxy), request); },
                     [&relays] { return relays->take_unreachable_leader(); });
  std::optional<redraft::net::ArchiveThread> archive_thread;
  if (archive != nullptr) archive_thread.emplace(*files, *archive, archiver_options(settings, **storage));
  const int status = server->run();
  if (status == static_cast<int>(ExitStatus::kClean)) redraft::net::ignore_stop_signals();
  apply_record.record().end_process();
  http_port->reset();
  proxy_port->reset();
  relays.reset();
  const auto say_goodbye = [] { say::warning("redraft is now ready to exit, bye bye..."); };
  const auto exit_without_joining_threads = [&] {
    say_goodbye();
    pid_file.reset();
    _exit(status);
  };
  // The loading thread may need minutes. No write has been acknowledged yet.
  if (server->loading()) exit_without_joining_threads();
  server->abandon_data();
  server.reset();
  if (const Status ended = (*storage)->end(); !ended.ok()) return refuse(ended.error(), ExitStatus::kDiskFailed);
  if (archive_thread && status == static_cast<int>(ExitStatus::kClean)) {
    for (const int number : {SIGTERM, SIGINT}) std::signal(number, [](int) { _exit(0); });  // skips the last pass
    const std::uint32_t timeout_s = archive->skips_last_pass() ? 0 : settings.values().shutdown_timeout_s;
    if (!archive_thread->finish(timeout_s)) exit_without_joining_threads();
  }
  say_goodbye();
  return status;
}

// Carries out CLUSTER RECOVER once the node has released its data directory, and returns the exit status.
int change_directory(const std::string& directory, int request) {
  const std::unique_ptr<redraft::FileSystem> files = redraft::posix_file_system();
  const Result<std::string> changed = request == redraft::replica::kRecoverStatus
                                          ? redraft::tools::recover_own_directory(*files, directory)
                                          : redraft::tools::set_data_aside(*files, directory);
  if (!changed.ok()) return refuse(changed.error(), redraft::net::status_of_start(changed.error()));
  say::warning("{}", *changed);
  return static_cast<int>(ExitStatus::kRebuild);
}

}  // namespace

// NOLINTNEXTLINE(bugprone-exception-escape): an uncaught exception is a bug, and should abort with a core dump.
int main(int argc, char** argv) {
  const std::vector<std::string> arguments(argv + 1, argv + argc);
  if (arguments.size() == 1 && (arguments[0] == "-v" || arguments[0] == "--version")) {
    const std::string line = "redraft server v=" + std::string(redraft::replica::kRedraftVersion) +
                             " redis=" + std::string(redraft::replica::kRedisVersion) +
                             " commit=" + std::string(redraft::replica::kRedraftCommit) + "\n";
    std::fputs(line.c_str(), stdout);
    return 0;
  }
  if (arguments.size() == 1 && (arguments[0] == "-h" || arguments[0] == "--help")) {
    std::fputs(redraft::tools::server_usage().c_str(), stdout);
    return 0;
  }
  if (!arguments.empty() && arguments[0] == "proxy")
    return redraft::proxy::run_standalone(std::span(arguments).subspan(1));
  if (const std::optional<int> status = redraft::tools::run_offline_tool(arguments)) return *status;
  if (const std::optional<int> status = redraft::tools::run_import_tool(arguments)) return *status;
  if (const std::optional<int> status = redraft::tools::run_export_tool(arguments)) return *status;
  if (const std::optional<int> status = redraft::tools::run_backup_tool(arguments)) return *status;
  if (const std::optional<int> status = redraft::tools::run_restore_tool(arguments)) return *status;
  std::vector<std::string> warnings;
  auto settings = redraft::replica::Settings::from_command_line(arguments, warnings);
  if (!settings.ok()) {
    std::fprintf(stderr, "%s\n", settings.error().message.c_str());
    return static_cast<int>(ExitStatus::kConfiguration);
  }
  if (settings->given("nodes")) {
    std::fputs("'nodes' is a directive of a proxy, which is started with: redraft-server proxy --nodes ...\n", stderr);
    return static_cast<int>(ExitStatus::kConfiguration);
  }
  int status = serve(*settings, warnings);
  if (redraft::replica::is_recovery_status(status)) status = change_directory(settings->values().dir, status);
  const bool can_start_again = std::ranges::find(arguments, "-") == arguments.end();
  if (status == static_cast<int>(ExitStatus::kRebuild) && can_start_again) {
    // Restart with exec, which discards all in-memory state but keeps the pid, so a supervisor sees no exit.
    execv("/proc/self/exe", argv);
    std::perror("redraft-server cannot restart itself to rebuild its data");
  }
  return status;
}
