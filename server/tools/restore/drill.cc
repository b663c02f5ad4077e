#include "server/tools/restore/drill.h"

#include <fcntl.h>
#include <fmt/core.h>
#include <netinet/in.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <csignal>
#include <cstring>
#include <filesystem>
#include <map>
#include <sstream>
#include <system_error>

#include "base/format_utc.h"
#include "base/unique_fd.h"
#include "server/client/blocking_client.h"
#include "server/client/wait.h"
#include "server/http/info.h"
#include "server/http/units.h"
#include "server/replica/settings/settings_file.h"
#include "server/tools/transfer/exporter.h"

namespace redraft::tools {
namespace {

Error system_error(std::string_view action) {
  return {ErrorCode::kIo, fmt::format("Cannot {}: {}", action, std::strerror(errno))};
}

Result<std::string> free_loopback_port() {
  const UniqueFd probe(socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  socklen_t size = sizeof address;
  auto* const generic = reinterpret_cast<sockaddr*>(&address);
  if (!probe.valid() || bind(probe.get(), generic, size) != 0 || getsockname(probe.get(), generic, &size) != 0) {
    return system_error("find a free port on loopback");
  }
  return std::to_string(ntohs(address.sin_port));
}

// A node whose only address for clients is a socket in a private directory. It is observed through its HTTP port,
// which shows no keys or values.
class DrillNode {
 public:
  explicit DrillNode(std::string directory) : directory_(std::move(directory)) {}
  ~DrillNode() {
    if (pid_ <= 0) return;
    kill(pid_, SIGKILL);
    waitpid(pid_, nullptr, 0);
  }
  DrillNode(const DrillNode&) = delete;
  DrillNode& operator=(const DrillNode&) = delete;

  Status start() {
    const Result<std::string> port = free_loopback_port();
    if (!port) return port.error();
    port_ = *port;
    std::error_code error;
    const std::string server =
        std::filesystem::read_symlink("/proc/self/exe", error).replace_filename("redraft-server");
    if (access(server.c_str(), X_OK) != 0) return system_error("run " + server);
    const UniqueFd log(open((directory_ + "/log").c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, 0600));
    if (!log.valid()) return system_error("create a file in " + directory_);
    pid_ = fork();
    if (pid_ != 0) return pid_ > 0 ? Status(Done{}) : system_error("start a node");
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    // A node needs some address for clients. The path through /proc is short enough for a socket, whatever TMPDIR is.
    if (chdir(directory_.c_str()) == 0 && dup2(log.get(), STDOUT_FILENO) >= 0 && dup2(log.get(), STDERR_FILENO) >= 0) {
      execl(server.c_str(), server.c_str(), "--dir", "data", "--port", "0", "--unixsocket", "/proc/self/cwd/socket",
            "--http-port", port_.c_str(), "--http-bind", "127.0.0.1", "--replicaof-connect", "no", nullptr);
    }
    std::perror(server.c_str());
    _exit(1);
  }

  // Waits until a linearizable read succeeds, which means that the whole log is replayed.
  Status wait_until_loaded() {
    return client::Wait(client::Wait::kForever).until([this]() -> Status {
      if (waitpid(pid_, nullptr, WNOHANG) != 0) {
        pid_ = 0;
        const Result<std::string> log = replica::read_text_file(directory_ + "/log");
        return refusal("The restored node ended. Its server log:\n" + (log ? *log : log.error().message));
      }
      return get("/readyz/read") ? Status(Done{}) : client::not_yet("The restored node is loading its data");
    });
  }

  // Writes the node's keys as an RDB file.
  Status export_to(const std::string& path, Progress progress) const {
    const client::ServerAddress socket{fmt::format("/proc/{}/cwd/socket", pid_), ""};
    const auto exported =
        export_rdb({}, {socket, path, {}, /*allow_stale=*/false, std::move(progress), /*single_shard=*/true});
    if (exported) return Done{};
    return Error{ErrorCode::kIo, fmt::format("The temporary node in {} cannot write its keys. Is TMPDIR full? {}",
                                             directory_, exported.error().message)};
  }

  // Returns the response if its status is 200.
  [[nodiscard]] Result<std::string> get(std::string_view path) const {
    client::BlockingClient client;
    Status sent = client.connect({"127.0.0.1", port_});
    if (sent) sent = client.send(fmt::format("GET {} HTTP/1.0\r\n\r\n", path));
    if (!sent) return sent.error();
    std::string response;
    std::array<char, 4096> buffer{};
    while (const Result<std::size_t> size = client.read(buffer)) response.append(buffer.data(), *size);
    if (response.find(" 200 ") == std::string_view("HTTP/1.0").size()) return response;
    return refusal(fmt::format("The restored node does not serve {}", path));
  }

 private:
  std::string directory_;
  std::string port_;
  pid_t pid_ = 0;
};

using KeyCounts = std::map<std::uint64_t, std::uint64_t>;  // by database

Status add_key_counts(const std::string& metrics, KeyCounts& counts) {
  if (!metrics.contains("\nredis_up 1\n")) return refusal("The restored node does not answer");
  constexpr std::string_view kPrefix = "redis_db_keys{db=\"db";
  std::istringstream lines(metrics);
  for (std::string line; std::getline(lines, line);) {
    if (!line.starts_with(kPrefix)) continue;
    const auto keys = static_cast<std::uint64_t>(http::to_number(line.substr(line.rfind(' ') + 1)));
    const std::string db = line.substr(kPrefix.size(), line.rfind('"') - kPrefix.size());
    if (keys != 0) counts[static_cast<std::uint64_t>(http::to_number(db))] += keys;
  }
  return Done{};
}

void report_keys(const KeyCounts& counts, std::string_view subject, Console& console) {
  std::uint64_t total = 0;
  console.json().name("databases").begin_object();
  for (const auto& [db, keys] : counts) {
    console.print(fmt::format("db{}: keys={}", db, keys));
    console.json().name(fmt::format("db{}", db)).number(keys);
    total += keys;
  }
  console.json().end_object().name("keys").number(total);
  console.print(fmt::format("{} {}", subject, http::count_text(static_cast<double>(total), "key", "keys")));
}

using ShardVisitor = std::function<Status(DrillNode&, const RestoreSummary&, bool is_only_shard)>;

// Several shards are loaded one after the other, so that the machine needs memory and disk space for only one.
Status visit_shards(RestoreSource& source, const std::string& directory, Console& console, const ShardVisitor& visit) {
  const std::uint32_t lone = source.lone_shard();
  const Result<RestorePlan> plan = lone != 0 ? RestorePlan{0, {{lone}}} : source.plan();
  if (!plan) return plan.error();
  const RestoreDestination to{.directory = directory + "/data", .needs_no_login = true};
  for (const RestorePlan::Shard& shard : plan->shards) {
    const auto restored = lone != 0 ? source.restore_alone(lone, to) : source.restore(shard.number, to);
    if (!restored) return restored.error();
    console.progress_bar("Loading")(0, 0);
    std::optional<DrillNode> node(directory);
    Status visited = node->start();
    if (visited) visited = node->wait_until_loaded();
    if (visited) visited = visit(*node, *restored, plan->shards.size() == 1);
    if (!visited) return visited;
    node.reset();
    std::error_code error;
    std::filesystem::remove_all(to.directory, error);
    if (error) return refusal(fmt::format("Cannot remove {}: {}", to.directory, error.message()));
  }
  return Done{};
}

Status restore_and_count(RestoreSource& source, const std::string& directory, Console& console) {
  KeyCounts counts;
  bool has_one_shard = false;
  const auto count = [&](DrillNode& node, const RestoreSummary& restored, bool is_only_shard) {
    has_one_shard = is_only_shard;
    if (is_only_shard) {
      console.json().name("index").number(restored.point.index.value).name("time_ms").number(restored.point.clock_ms);
    }
    const Result<std::string> metrics = node.get("/metrics");
    return metrics ? add_key_counts(*metrics, counts) : metrics.error();
  };
  const Status counted = visit_shards(source, directory, console, count);
  if (!counted) return Error{counted.error().code, "Restore failed: " + counted.error().message};
  report_keys(counts, has_one_shard ? "The restored node has" : "The restored nodes have", console);
  return Done{};
}

}  // namespace

Result<std::vector<std::string>> convert_to_rdb(RestoreSource& source, const std::string& directory, Console& console) {
  if (const std::uint32_t lone = source.lone_shard(); lone != 0) {
    console.note(fmt::format("Warning: the source has only shard {} of its cluster", lone));
  }
  std::vector<std::string> files;
  const auto convert = [&](DrillNode& node, const RestoreSummary& restored, bool) {
    console.print(fmt::format("Reading the state of {}, after the log index {}", format_utc(restored.point.clock_ms),
                              restored.point.index.value));
    return node.export_to(files.emplace_back(fmt::format("{}/{}.rdb", directory, files.size())),
                          console.progress_bar("Reading keys"));
  };
  if (const Status converted = visit_shards(source, directory, console, convert); !converted) return converted.error();
  return files;
}

Status run_drill(RestoreSource& source, Console& console) {
  client::defer_interruptions();
  const char* const parent = std::getenv("TMPDIR");
  std::string directory =
      fmt::format("{}/redraft-drill.XXXXXX", parent != nullptr && *parent != '\0' ? parent : "/tmp");
  if (mkdtemp(directory.data()) == nullptr) return system_error("create " + directory);
  const auto began = std::chrono::steady_clock::now();
  Status counted = restore_and_count(source, directory, console);
  const std::chrono::duration<double> taken = std::chrono::steady_clock::now() - began;
  std::error_code error;
  std::filesystem::remove_all(directory, error);
  if (!counted) return counted;
  if (error) return refusal(fmt::format("Cannot remove {}: {}", directory, error.message()));
  console.print(fmt::format("Restoring and loading took {:.1f} s", taken.count()));
  console.json().name("seconds").number(taken.count());
  return Done{};
}

}  // namespace redraft::tools
