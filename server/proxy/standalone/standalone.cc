#include "server/proxy/standalone/standalone.h"

#include <fmt/format.h>
#include <link.h>
#include <sys/mman.h>
#include <unistd.h>

#include <cstdio>
#include <memory>
#include <optional>
#include <utility>
#include <vector>

#include "server/http/units.h"
#include "server/net/crash_report.h"
#include "server/net/exit_status.h"
#include "server/net/process.h"
#include "server/net/process_view.h"
#include "server/net/say.h"
#include "server/net/startup.h"
#include "server/net/tls/certificates.h"
#include "server/net/tls/directives.h"
#include "server/proxy/standalone/options.h"
#include "server/proxy/standalone/probes.h"
#include "server/proxy/standalone/process_report.h"
#include "server/replica/settings/config_files.h"
#include "server/replica/settings/proxy_settings.h"
#include "server/replica/version.h"

namespace redraft::proxy {
namespace {

constexpr std::uint64_t kUpkeepEvery_ms = 1000;
constexpr std::uint64_t kStopPollEvery_ms = 10;

// The main thread of a standalone proxy. It handles signals, certificates and the HTTP port, while the ProxyPort serves
// the clients on its own thread.
class Process {
 public:
  explicit Process(replica::Settings& settings) : settings_(settings), certificates_(settings) {}

  [[nodiscard]] Status open(const ProxyPort::Options& options);
  void run() { uv_run(loop_.get(), UV_RUN_DEFAULT); }

 private:
  void share_settings();
  void reread_secrets();
  void measure();
  void tick_every(std::uint64_t interval_ms);
  void tick();
  void signalled();

  replica::Settings& settings_;
  net::Loop loop_;
  net::tls::Certificates certificates_;
  replica::ConfigFiles config_files_{settings_};
  net::SharedSettings shared_;
  replica::local::ProcessView view_;  // at most a second old
  std::unique_ptr<ProxyPort> port_;
  std::optional<Probes> probes_;
  std::vector<net::UniqueHandle<uv_signal_t>> signals_;
  net::UniqueHandle<uv_timer_t> timer_;
  std::optional<std::uint64_t> exit_by_ms_;  // set by the first signal
};

Status Process::open(const ProxyPort::Options& options) {
  signals_ = net::watch_stop_signals(loop_, this, [](uv_signal_t* handle, int) noexcept {
    if (auto* const self = static_cast<Process*>(handle->data)) self->signalled();
  });
  if (const Status read = certificates_.read(); !read.ok()) {
    return Error{ErrorCode::kInvalid, "Failed to configure TLS: " + read.error().message};
  }
  share_settings();
  auto port = ProxyPort::open(options, shared_);
  if (!port.ok()) return port.error();
  port_ = std::move(port).value();
  measure();  // the first report to the nodes already describes the process
  if (const Status started = port_->start(); !started.ok()) return started;
  say::notice("The proxy may use {} of memory", http::size_text(static_cast<double>(view_.usable_memory_bytes)));
  if (const std::size_t clients_max = port_->report().clients_max; clients_max < settings_.values().maxclients) {
    say::warning("The limit on open files allows only {} clients, but maxclients is {}", clients_max,
                 settings_.values().maxclients);
  }
  timer_ = net::make_handle<uv_timer_t>(this, [this](uv_timer_t* timer) { return uv_timer_init(loop_.get(), timer); });
  tick_every(kUpkeepEvery_ms);
  if (*settings_.find("http-port") == "0") return Done{};
  const auto addresses = net::parse_listen_addresses(*settings_.find("http-bind"), *settings_.find("http-port"));
  if (!addresses.ok()) return addresses.error();
  return probes_.emplace(loop_.get(), *port_, view_).listen(*addresses);
}

void Process::share_settings() {
  shared_.set({.tls = certificates_.shared(),
               .client_auth = net::tls::client_auth_of(settings_),
               .leaders_by_tls = net::tls::peers_by_tls(settings_),
               .proxy_retries_writes = *settings_.find("proxy-retry-writes") == "yes",
               .proxy_in_doubt_timeout_ms = std::stoull(*settings_.find("proxy-indoubt-timeout")),
               .maxclients = settings_.values().maxclients,
               .tcp_keepalive_s = settings_.values().tcp_keepalive_s,
               .peer_addresses = std::make_shared<net::HostAddresses>(),
               .secrets = replica::Secrets::of(settings_, "proxy-secret")});
}

// A proxy has no CONFIG SET, so it follows its file.
void Process::reread_secrets() {
  std::optional<Result<replica::Settings>> edited = config_files_.read_if_changed();
  if (!edited) return;
  if (*edited && (*edited)->find("proxy-secret")->empty() && !settings_.find("proxy-secret")->empty()) {
    edited = invalid_input("it has no proxy-secret");
  }
  if (!*edited) {
    return say::warning("Cannot use the changed configuration, keeping the secrets: {}", edited->error().message);
  }
  for (const char* const name : {"proxy-secret", "proxy-secret-also"}) {
    const std::string& secret = *(*edited)->find(name);
    if (secret == *settings_.find(name)) continue;
    ensure(settings_.set(name, secret).ok(), "any text is a valid secret");
    say::notice("Read a changed {} from the configuration", name);
  }
}

// Reading the view also returns freed pages to the system before they could matter.
void Process::measure() {
  view_ = net::read_process_view();
  certificates_.show(view_);
  port_->describe_process(describe_process(settings_, view_, port_->report().clients_max));
}

void Process::tick_every(std::uint64_t interval_ms) {
  const auto notify = [](uv_timer_t* timer) noexcept { static_cast<Process*>(timer->data)->tick(); };
  uv_timer_start(timer_.get(), notify, interval_ms, interval_ms);
}

void Process::tick() {
  if (probes_) probes_->serve();
  if (!exit_by_ms_) {
    certificates_.watch_files();
    reread_secrets();
    measure();
    return share_settings();
  }
  if (port_->clients_are_leaving()) {
    if (uv_now(loop_.get()) < *exit_by_ms_) return;
    say::warning("Exiting after shutdown-timeout, although some clients have not got their replies");
  }
  uv_stop(loop_.get());
}

void Process::signalled() {
  if (exit_by_ms_) {
    say::warning("Received a second signal: exiting without waiting for the clients");
    return uv_stop(loop_.get());
  }
  say::notice("Received a signal: closing each client once its requests are answered");
  net::tell_service_manager("STOPPING=1\n");
  exit_by_ms_ = uv_now(loop_.get()) + settings_.values().shutdown_limit_ms();
  if (probes_) probes_->set_stopping();
  port_->set_mode(replica::ProxyMode::kStopping, settings_.values().shutdown_grace_ms());
  tick_every(kStopPollEvery_ms);
}

// The start touches about 8 MB of read-only pages that a proxy never needs again: symbols, relocations and the
// initialization of libraries. This unmaps them. The kernel maps a page again when it is used.
void release_startup_pages() {
  const auto release = [](dl_phdr_info* object, std::size_t, void*) {
    const auto page = static_cast<std::uintptr_t>(sysconf(_SC_PAGESIZE));
    for (const auto& segment : std::span(object->dlpi_phdr, object->dlpi_phnum)) {
      if (segment.p_type != PT_LOAD || (segment.p_flags & PF_W) != 0) continue;
      const std::uintptr_t start = object->dlpi_addr + segment.p_vaddr;
      const std::uintptr_t first = (start + page - 1) / page * page;
      const std::uintptr_t end = (start + segment.p_filesz) / page * page;
      // If the call fails, the pages just stay mapped.
      if (first < end) madvise(reinterpret_cast<void*>(first), end - first, MADV_DONTNEED);
    }
    return 0;
  };
  dl_iterate_phdr(release, nullptr);
}

Status serve(replica::Settings& settings, const std::vector<std::string>& nodes) {
  say::notice("redraft {} (commit {}), pid {}, is starting as a proxy for {}", replica::kRedraftVersion,
              replica::kRedraftCommit, getpid(), fmt::join(nodes, ", "));
  const auto options = standalone_options(settings, nodes);
  if (!options.ok()) return options.error();
  const net::CrashReporter crash_reporter(settings.values().log_file, nullptr);
  Process process(settings);
  if (const Status opened = process.open(*options); !opened.ok()) return opened;
  const net::PidFile pid_file(settings.values().pid_file);
  say::notice("Ready to accept connections");
  net::tell_service_manager("STATUS=Ready to accept connections\nREADY=1\n");
  release_startup_pages();
  process.run();
  net::ignore_stop_signals();
  return Done{};
}

int print_error(const Error& error) {
  std::fprintf(stderr, "%s\n", error.message.c_str());
  return static_cast<int>(net::ExitStatus::kConfiguration);
}

}  // namespace

int run_standalone(std::span<const std::string> arguments) {
  if (arguments.size() == 1 && (arguments[0] == "-h" || arguments[0] == "--help")) {
    fmt::print("{}", standalone_usage());
    return 0;
  }
  std::vector<std::string> warnings;
  auto settings = replica::Settings::from_command_line(arguments, warnings);
  if (!settings.ok()) return print_error(settings.error());
  const auto nodes = replica::check_proxy_settings(*settings);
  if (!nodes.ok()) return print_error(nodes.error());
  net::ignore_signals();
  if (const Status log = net::start_log(*settings); !log.ok()) return print_error(log.error());
  if (const std::uint64_t bytes = std::stoull(*settings->find("maxmemory")); bytes != 0)
    net::limit_usable_memory(bytes);
  if (const auto status = net::begin_process(*settings)) return static_cast<int>(*status);
  for (const std::string& warning : warnings) say::warning("{}", warning);
  const Status served = serve(*settings, *nodes);
  if (!served.ok()) say::fatal("{}", served.error().message);
  return static_cast<int>(served.ok() ? net::ExitStatus::kClean : net::ExitStatus::kConfiguration);
}

}  // namespace redraft::proxy
