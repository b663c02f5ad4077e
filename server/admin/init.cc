// redraft-admin init

#include <fmt/format.h>
#include <openssl/rand.h>
#include <sys/stat.h>

#include <algorithm>
#include <array>
#include <filesystem>

#include "base/hex.h"
#include "server/admin/certificates.h"
#include "server/admin/handlers.h"
#include "server/admin/machine_files.h"
#include "server/commands/letter_case.h"
#include "server/replica/settings/secrets.h"
#include "server/replica/settings/settings_file.h"
#include "server/tools/output_file.h"

namespace redraft::admin {
namespace {

namespace fs = std::filesystem;

constexpr std::uint16_t kUsualPort = 6379;
constexpr int kHttpPortOffset = 2000;

struct Machine {
  std::string host;
  std::uint16_t port = kUsualPort;

  static Result<Machine> parse(const std::string& text) {
    const bool is_ipv6 = !text.starts_with('[') && std::ranges::count(text, ':') > 1;
    const bool has_port = !is_ipv6 && !text.ends_with(']') && text.contains(':');
    const auto address = replica::parse_join(has_port ? text : fmt::format("{}:{}", text, kUsualPort));
    const auto is_allowed = [](unsigned char c) {
      return std::isalnum(c) != 0 || c == '-' || c == '_' || c == '.' || c == ':';
    };
    if (!address || text.contains('@') || !std::ranges::all_of(address->host, is_allowed) ||
        address->host.starts_with('.') || address->host == "0.0.0.0" || address->host == "::") {
      return refusal(fmt::format("'{}' is not a machine's HOST, or HOST:PORT with a port up to 55535", text));
    }
    return Machine{commands::lowercase(address->host), address->port};
  }

  [[nodiscard]] std::string address() const {
    return host.contains(':') ? fmt::format("[{}]:{}", host, port) : fmt::format("{}:{}", host, port);
  }
  [[nodiscard]] std::string folder() const { return port == kUsualPort ? host : fmt::format("{}-{}", host, port); }
  [[nodiscard]] bool shares_a_port_with(const Machine& other) const {
    const std::array own = ports();
    return host == other.host && std::ranges::find_first_of(own, other.ports()) != own.end();
  }
  [[nodiscard]] std::array<int, 3> ports() const {
    return {port, port + kHttpPortOffset, port + replica::kPeerPortOffset};
  }
  [[nodiscard]] bool is_loopback() const { return host.starts_with("127.") || host == "::1" || host == "localhost"; }
};

Status write_text(const fs::path& path, const std::string& text) {
  tools::OutputFile file(path);
  Status done = file.open();
  if (done) done = file.write(text);
  return done ? file.finish() : done;
}

std::string tls_lines(std::string_view name) {
  return fmt::format(
      "tls-cluster yes\ntls-ca-cert-file /etc/redraft/tls/ca.crt\ntls-cert-file /etc/redraft/tls/{0}.crt\n"
      "tls-key-file /etc/redraft/tls/{0}.key\n",
      name);
}

// The directory that `init` writes. Unless `keep` is called, it removes again what it has added.
class Setup {
 public:
  explicit Setup(fs::path directory) : directory_(std::move(directory)) {}
  ~Setup() {
    std::error_code ignored;  // the error that has led here is the one to report
    for (const fs::path& path : added_) fs::remove_all(path, ignored);
  }
  Setup(const Setup&) = delete;
  Setup& operator=(const Setup&) = delete;

  void keep() { added_.clear(); }

  // Creates the secrets, the CA, the operator's credentials and the folder of the proxies.
  Status create(const std::vector<Machine>& machines, std::uint64_t proxy_port) {
    Status done = claim(
        {"cluster-secret", "proxy-secret", "password", "ca.crt", "ca.key", "admin", "cli", "admin.crt", "admin.key"});
    for (const char* const name : kSecretFiles) {
      std::array<unsigned char, 32> bytes{};
      if (done && RAND_bytes(bytes.data(), bytes.size()) != 1) done = refusal("The system has no random numbers");
      if (done) done = write_text(directory_ / name, to_hex(bytes) + "\n");
    }
    if (done) done = write_certificate(directory_ / "ca", "admin", directory_ / "admin");
    if (done) done = write_script("admin", "redraft-admin", machines.front());
    if (done) done = write_script("cli", "redis-cli", machines.front());
    std::vector<std::string> nodes;
    nodes.reserve(machines.size());
    for (const Machine& machine : machines) nodes.push_back(machine.address());
    const std::string text = fmt::format(
        "# Applications on this machine connect here, with the password.\nbind 127.0.0.1 -::1\nport {}\n\n"
        "nodes {}\nproxy-secret-file /etc/redraft/proxy-secret\n{}\nlogfile "
        "/var/log/redraft/redraft-server-proxy.log\n",
        proxy_port, fmt::join(nodes, ","), tls_lines("proxy"));
    if (done) done = write_folder("proxy", "redraft-proxy.conf", text, "proxy", "proxy");
    return done ? link_secret("proxy", "proxy-secret") : done;
  }

  Status check_secrets() {
    for (const char* const name : kSecretFiles) {
      const Result<std::string> secret = replica::read_secret_file(directory_ / name);
      if (!secret) return secret.error();
      const std::string_view why = replica::why_not_secret(*secret);
      if (!why.empty()) return refusal(fmt::format("Cannot use {}: {}", (directory_ / name).native(), why));
    }
    return Done{};
  }

  // `place` has the lines that give the node its group.
  Status add_node(const Machine& machine, const std::string& place, const std::string& archive) {
    const std::string archive_lines =
        archive.empty() ? "# archive-dir /mnt/backup" : "archive-dir " + replica::quoted(archive);
    const std::string text = fmt::format(
        "{}# A group that has lost all disks waits for a restore, instead of serving an empty data set.\n"
        "bootstrap no\n\n"
        "bind {}\nport 0\ntls-port {}\n{}\n"
        "# Metrics, probes and the status page, without a login.\nhttp-bind {}\nhttp-port {}\n\n"
        "requirepass-file /etc/redraft/password\ncluster-secret-file /etc/redraft/cluster-secret\n"
        "proxy-secret-file /etc/redraft/proxy-secret\n\n"
        "dir /var/lib/redraft\nlogfile /var/log/redraft/redraft-server.log\n"
        "# Point-in-time recovery. Mount another machine's disk here.\n{}\narchive-days 7\n",
        place, machine.is_loopback() ? machine.host : "* -::*", machine.port, tls_lines("node"), machine.host,
        machine.port + kHttpPortOffset, archive_lines);
    Status done = write_folder(machine.folder(), "redraft.conf", text, "node", "node," + machine.host);
    for (const char* const name : kSecretFiles) {
      if (done) done = link_secret(machine.folder(), name);
    }
    if (!done) return done;
    const Result<MachineFiles> valid = MachineFiles::read(directory_ / machine.folder());
    return valid ? done : valid.error();
  }

 private:
  static constexpr std::array kSecretFiles{"cluster-secret", "proxy-secret", "password"};

  Status claim(const std::vector<std::string>& names) {
    for (const std::string& name : names) {
      std::error_code unknown;
      if (fs::exists(fs::symlink_status(directory_ / name, unknown))) {
        return refusal(fmt::format("Nothing was written: {} exists. --join and --meet add other machines to a setup",
                                   (directory_ / name).native()));
      }
      added_.push_back(directory_ / name);
    }
    return Done{};
  }

  Status write_folder(const std::string& folder, const std::string& file, const std::string& text,
                      const std::string& certificate, const std::string& names) {
    const fs::path tls = directory_ / folder / "tls";
    const Result<std::string> authority = replica::read_text_file(directory_ / "ca.crt");
    if (!authority)
      return refusal(fmt::format("Cannot read {}/ca.crt: {}", directory_.native(), authority.error().message));
    Status done = claim({folder});
    if (done) done = posix_file_system()->make_directories(tls);
    if (done) done = write_certificate(directory_ / "ca", names, tls / certificate);
    if (done) done = write_text(tls / "ca.crt", *authority);
    return done ? write_text(directory_ / folder / file, text) : done;
  }

  // A hard link keeps the setup at one copy of the secret. Unlike a symbolic one, it has content in a tar archive.
  Status link_secret(const std::string& folder, const std::string& name) {
    std::error_code error;
    const fs::path secret = fs::canonical(directory_ / name, error);
    if (!error) fs::create_hard_link(secret, directory_ / folder / name, error);
    if (!error) return Done{};
    return refusal(fmt::format("Cannot link {} into {}: {}", name, (directory_ / folder).native(), error.message()));
  }

  Status write_script(const std::string& name, std::string_view program, const Machine& first) {
    const std::string text = fmt::format(
        "#!/bin/sh\n# Runs {0} for this cluster. -h chooses another node.\nhere=$(dirname \"$(readlink -f \"$0\")\")\n"
        "password=$(redraft-admin config secret \"$here/password\") || exit\n"
        "REDISCLI_AUTH=$password exec {0} -h {1} -p {2} --tls \\\n"
        "  --cacert \"$here/ca.crt\" --cert \"$here/admin.crt\" --key \"$here/admin.key\" \"$@\"\n",
        program, first.host, first.port);
    Status written = write_text(directory_ / name, text);
    if (!written || chmod((directory_ / name).c_str(), S_IRWXU) == 0) return written;
    return refusal(fmt::format("Cannot make the script {} executable", name));
  }

  fs::path directory_;
  std::vector<fs::path> added_;
};

Result<std::vector<Machine>> parse_machines(const std::vector<std::string>& texts) {
  std::vector<Machine> machines;
  for (const std::string& list : texts) {
    for (std::size_t begin = 0, end = 0; begin <= list.size(); begin = end + 1) {
      end = std::min(list.find(',', begin), list.size());
      const Result<Machine> machine = Machine::parse(list.substr(begin, end - begin));
      if (!machine) return machine.error();
      machines.push_back(*machine);
    }
  }
  return machines;
}

Status check_ports(const std::vector<Machine>& machines) {
  for (auto one = machines.begin(); one != machines.end(); ++one) {
    for (auto other = machines.begin(); other != one; ++other) {
      if (one->address() == other->address()) return refusal(one->address() + " is named twice");
      if (!one->shares_a_port_with(*other)) continue;
      return refusal(fmt::format("The ports of {} and {} collide: a node also uses its port plus {} and plus {}",
                                 other->address(), one->address(), kHttpPortOffset, replica::kPeerPortOffset));
    }
  }
  return Done{};
}

std::string place_lines(const std::vector<Machine>& machines, std::size_t position, std::string_view option,
                        const Machine& running) {
  if (option == "--join") return fmt::format("# Any member of the group.\njoin {}\n", running.address());
  std::vector<std::string> members;
  members.reserve(machines.size());
  for (const Machine& machine : machines) {
    members.push_back(fmt::format("{}={}", members.size() + 1, machine.address()));
  }
  return fmt::format(
      "# The first members. The list needs no update when members change.\nnode-id {}\ninitial-cluster {}\n{}",
      position + 1, fmt::join(members, ","),
      option == "--meet" ? fmt::format("initial-slots none\nmeet {}\n", running.address()) : "");
}

}  // namespace

Status write_setup(const Arguments& arguments, Console& console) {
  const Result<std::vector<Machine>> machines = parse_machines(arguments.list("ADDRESS"));
  if (!machines) return console.usage_error(machines.error().message);
  if (arguments.has("--join") && arguments.has("--meet")) return console.usage_error("Give --join or --meet, not both");
  const std::string option = arguments.has("--join") ? "--join" : arguments.has("--meet") ? "--meet" : "";
  const Result<Machine> running = option.empty() ? machines->front() : Machine::parse(arguments.text(option));
  if (!running) return console.usage_error(running.error().message);
  std::vector<Machine> named = *machines;
  if (!option.empty()) named.push_back(*running);
  if (const Status distinct = check_ports(named); !distinct) return console.usage_error(distinct.error().message);
  const std::string archive = arguments.text("--archive-dir");
  if (!archive.empty() && !archive.starts_with('/')) return console.usage_error("--archive-dir must begin with /");
  const std::uint64_t proxy_port = arguments.number("--proxy-port", kUsualPort);
  if (proxy_port == 0 || proxy_port > UINT16_MAX) return console.usage_error("--proxy-port must be from 1 to 65535");

  const std::string directory = arguments.text("--dir", "redraft-setup");
  umask(S_IRWXG | S_IRWXO);
  Setup setup(directory);
  Status done = option.empty() ? posix_file_system()->make_directories(directory) : setup.check_secrets();
  if (done && option.empty()) done = setup.create(*machines, proxy_port);
  std::vector<std::string> folders;
  for (std::size_t i = 0; done && i < machines->size(); ++i) {
    done = setup.add_node((*machines)[i], place_lines(*machines, i, option, *running), archive);
    folders.push_back(directory + "/" + (*machines)[i].folder());
  }
  if (!done) return done;
  setup.keep();

  if (option.empty()) folders.push_back(directory + "/proxy");
  console.print(fmt::format("Install each of these folders on its machine, with redraft-admin install:\n  {}",
                            fmt::join(folders, "\n  ")));
  if (option != "--join") {
    console.print(fmt::format("Then run:\n  {}/admin bootstrap --nodes {}{}", directory, machines->front().address(),
                              option.empty() ? "" : fmt::format("\n  {}/admin shard rebalance", directory)));
  }
  if (option != "--join" && machines->size() < 3) console.note("Warning: fewer than three nodes tolerate no failure");
  if (archive.empty()) console.note("Without --archive-dir, only a backup can undo a mistake");
  console.json().name("folders").begin_array();
  for (const std::string& folder : folders) console.json().text(folder);
  console.json().end_array();
  return Done{};
}

}  // namespace redraft::admin
