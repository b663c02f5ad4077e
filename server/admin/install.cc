// redraft-admin install

#include <fcntl.h>
#include <fmt/format.h>
#include <spawn.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <filesystem>

#include "base/unique_fd.h"
#include "server/admin/archive_access.h"
#include "server/admin/handlers.h"
#include "server/admin/machine_files.h"
#include "server/admin/service_user.h"
#include "server/net/archive_units.h"
#include "server/tools/restore/lazy_source.h"

namespace redraft::admin {
namespace {

Error file_failure(std::string_view action, const std::string& path) {
  return {ErrorCode::kIo, fmt::format("Cannot {} {}: {}", action, path, std::strerror(errno))};
}

// The program's output goes to standard error, because standard output is for the result.
Status run_program(std::vector<std::string> words) {
  std::vector<char*> arguments;
  arguments.reserve(words.size() + 1);
  for (std::string& word : words) arguments.push_back(word.data());
  arguments.push_back(nullptr);
  posix_spawn_file_actions_t actions;
  posix_spawn_file_actions_init(&actions);
  posix_spawn_file_actions_adddup2(&actions, STDERR_FILENO, STDOUT_FILENO);
  pid_t pid = 0;
  errno = posix_spawnp(&pid, arguments[0], &actions, nullptr, arguments.data(), environ);
  const Status started = errno == 0 ? Status(Done{}) : file_failure("run", words[0]);
  posix_spawn_file_actions_destroy(&actions);
  int status = 0;
  if (!started || (waitpid(pid, &status, 0) == pid && status == 0)) return started;
  return refusal(fmt::format("This command has failed: {}", fmt::join(words, " ")));
}

// The service can write to these directories, so a symbolic link in them is never followed.
Status give_directory(const std::string& path, const ServiceUser& owner) {
  std::error_code error;
  const bool is_new = std::filesystem::create_directories(path, error);
  if (error) return refusal(fmt::format("Cannot create {}: {}", path, error.message()));
  const UniqueFd directory(open(path.c_str(), O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC));
  struct stat status{};
  if (!directory.valid() || fstat(directory.get(), &status) != 0) return file_failure("open", path);
  if (status.st_uid == owner.user) return Done{};
  const bool is_given =
      fchown(directory.get(), owner.user, owner.group) == 0 && (!is_new || fchmod(directory.get(), 0750) == 0);
  return is_given ? Status(Done{}) : file_failure("change the owner of", path);
}

Status place_file(const std::string& path, const std::string& text, const ServiceUser& owner, mode_t mode) {
  const std::string temporary = path + ".tmp";
  unlink(temporary.c_str());
  const UniqueFd file(open(temporary.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
  errno = file.valid() ? ENOSPC : errno;  // for a short write
  if (file.valid() && write(file.get(), text.data(), text.size()) == std::ssize(text) &&
      fchown(file.get(), owner.user, owner.group) == 0 && fchmod(file.get(), mode) == 0 && fsync(file.get()) == 0 &&
      rename(temporary.c_str(), path.c_str()) == 0) {
    return posix_file_system()->sync_directory(std::filesystem::path(path).parent_path());
  }
  const Error error = file_failure("write", path);
  unlink(temporary.c_str());
  return error;
}

Status allow_archive(const MachineFiles& files) {
  const std::string drop_ins = fmt::format("{}/{}.service.d", net::kUnitDirectory, files.unit());
  std::error_code error;
  std::filesystem::create_directories(drop_ins, error);
  // The node reads its drop-ins, to report one that requires the archive.
  if (!error) std::filesystem::permissions(drop_ins, std::filesystem::perms{0755}, error);
  if (error) return refusal(fmt::format("Cannot create {}: {}", drop_ins, error.message()));
  return place_file(fmt::format("{}/{}", drop_ins, net::kArchiveDropIn), net::kArchiveDropInText, ServiceUser{}, 0644);
}

// The node needs no archive, so a failure here is only a warning.
void prepare_archive(MachineFiles& files, const ServiceUser& owner, Console& console) {
  const Result<ArchiveAccess> access = grant_archive_access(files.archive(), owner);
  if (!access) {
    return console.note(
        fmt::format("Warning: the node may be unable to archive: {}. Repeat this command once that is "
                    "fixed",
                    access.error().message));
  }
  if (access->is_on_root_disk) {
    console.note(fmt::format("Warning: the archive in {} is on this machine's root disk", files.archive()));
  }
  if (access->directory == files.archive()) return;
  console.note(fmt::format("The node archives into {}, because it cannot be given access to {}", access->directory,
                           files.archive()));
  files.set_archive(access->directory);
}

Status place_files(const MachineFiles& files, const ServiceUser& owner, Console& console) {
  const std::vector<std::string> conflicts = files.conflicts();
  Status done =
      conflicts.empty() ? Done{} : console.confirm(fmt::format("This replaces {}.", fmt::join(conflicts, ", ")));
  umask(S_IWGRP | S_IWOTH);
  if (done) done = give_directory("/etc/redraft", owner);
  if (done) done = give_directory("/etc/redraft/tls", owner);
  if (done && !files.archive().empty()) done = allow_archive(files);
  for (const std::string& path : conflicts) {
    const std::string previous = path + ".previous";
    if (done) unlink(previous.c_str());
    if (done && link(path.c_str(), previous.c_str()) != 0) done = file_failure("create", previous);
  }
  for (const auto& [name, text] : files.texts()) {
    if (done) done = place_file(std::string(kConfigDirectory) + name, text, owner, 0640);
  }
  return done;
}

}  // namespace

Status install_setup(const Arguments& arguments, Console& console) {
  if (geteuid() != 0) return refusal("Only root can install the files");
  const std::optional<ServiceUser> owner = ServiceUser::find();
  if (!owner) return refusal("There is no user redraft. Install the package, or run: useradd --system redraft");
  std::string folder = arguments.text("FOLDER");
  const auto scratch = folder == "-" ? tools::ScratchDirectory::create() : std::unique_ptr<tools::ScratchDirectory>();
  if (!scratch) return scratch.error();
  if (*scratch != nullptr) {
    folder = (*scratch)->path() + "/folder";
    Status unpacked = posix_file_system()->make_directories(folder);
    if (unpacked) unpacked = run_program({"tar", "-xf", "-", "-C", folder});
    if (!unpacked) return unpacked;
  }
  Result<MachineFiles> files = MachineFiles::read(folder);
  if (!files) return files.error();
  const std::vector<std::string> kept =
      arguments.has("--replace-secrets") ? std::vector<std::string>() : files->keep_secrets_of_machine();
  if (!files->archive().empty()) prepare_archive(*files, *owner, console);
  Status done = place_files(*files, *owner, console);
  if (!done) return done;
  if (!kept.empty()) {
    console.note(
        fmt::format("Warning: this machine keeps its {}, although the folder has other values. Update the "
                    "setup, or add --replace-secrets if the folder is right",
                    fmt::join(kept, ", ")));
  }
  console.print(fmt::format("Installed {}{} and its certificates", kConfigDirectory, files->config_name()));
  const bool starts = !arguments.has("--no-start") && std::filesystem::is_directory("/run/systemd/system");
  if (starts) done = run_program({"systemctl", "daemon-reload"});
  if (starts && done) done = run_program({"systemctl", "enable", files->unit()});
  if (starts && done) done = run_program({"systemctl", "restart", files->unit()});
  console.json().name("unit").text(files->unit()).name("started").boolean(starts && done);
  const std::string_view state = starts                        ? "is running"
                                 : arguments.has("--no-start") ? "was not started"
                                                               : "was not started, because systemd is not running";
  if (done) console.print(fmt::format("The service {} {}", files->unit(), state));
  return done;
}

}  // namespace redraft::admin
