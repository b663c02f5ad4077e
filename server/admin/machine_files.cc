#include "server/admin/machine_files.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <filesystem>
#include <sstream>

#include "server/commands/letter_case.h"
#include "server/net/tls/context.h"
#include "server/replica/settings/settings_file.h"
#include "server/replica/state/password_hash.h"
#include "server/tools/console.h"

namespace redraft::admin {
namespace {

std::vector<std::string> words_of_line(const std::string& line) {
  return replica::split_quoted(replica::directive_text(line)).value_or(std::vector<std::string>());
}

// Returns the ids of the CAs in a file, or nothing if it cannot be read.
std::vector<std::string> authorities_in(const std::string& path) {
  const auto context = net::tls::Context::read_for_client({.ca_cert_file = path});
  return context ? (*context)->trusted_cas() : std::vector<std::string>();
}

}  // namespace

Result<MachineFiles> MachineFiles::read(const std::string& folder) {
  MachineFiles files;
  files.is_proxy_ = std::filesystem::exists(folder + "/redraft-proxy.conf");
  const std::string stem = files.is_proxy_ ? "tls/proxy" : "tls/node";
  for (const std::string& name : {files.config_name(), std::string("tls/ca.crt"), stem + ".crt", stem + ".key"}) {
    const Result<std::string> text = replica::read_text_file(folder + "/" + name);
    if (!text) return tools::refusal(fmt::format("This is no folder from init: {}: {}", name, text.error().message));
    files.texts_[name] = *text;
  }
  files.authorities_ = authorities_in(folder + "/tls/ca.crt");
  // The files of the secrets are not in their places yet, so the check gets their content.
  std::string to_check;
  std::istringstream lines(files.texts_[files.config_name()]);
  for (std::string line; std::getline(lines, line); to_check += line + '\n') {
    const std::vector<std::string> words = words_of_line(line);
    const std::string directive(words.size() == 2 ? replica::secret_in_file(words[0]) : "");
    if (directive.empty()) continue;
    const std::string name = std::filesystem::path(words[1]).filename();
    if (words[1] != std::string(kConfigDirectory) + name) continue;
    const Result<std::string> secret = replica::read_secret_file(folder + "/" + name);
    if (!secret) return secret.error();
    files.secret_files_[directive] = name;
    files.texts_[name] = *secret + '\n';
    line = directive + ' ' + replica::quoted(*secret);
  }
  std::vector<std::string> warnings;
  Result<replica::Settings> settings = replica::Settings::from_text(to_check, warnings);
  if (!settings) return settings.error();
  files.settings_ = std::move(*settings);
  return files;
}

std::vector<std::string> MachineFiles::keep_secrets_of_machine() {
  std::vector<std::string> warnings;
  const std::array path{std::string(kConfigDirectory) + config_name()};
  const Result<replica::Settings> present = replica::Settings::from_command_line(path, warnings);
  std::vector<std::string> kept;
  if (!present || !(has_data(*present) || shares_a_ca_with_machine())) return kept;
  for (const std::string name :
       {"requirepass", "cluster-secret", "cluster-secret-also", "proxy-secret", "proxy-secret-also"}) {
    const std::string& own = *present->find(name);
    const std::string& given = *settings_.find(name);
    const bool is_same = own == given || (name == "requirepass" && own == replica::local::hashed_requirepass(given));
    if (is_same || (own.empty() && !name.ends_with("-also"))) continue;
    set_directive(name, own);
    kept.push_back(name);
  }
  return kept;
}

void MachineFiles::set_directive(const std::string& directive, const std::string& value) {
  const auto file = secret_files_.find(directive);
  const bool fits_a_file = value == replica::secret_of_text(value) && value.find_first_of("\r\n") == std::string::npos;
  if (file != secret_files_.end() && fits_a_file) {
    texts_[file->second] = value + '\n';
    return;
  }
  if (file != secret_files_.end()) texts_.erase(file->second);
  std::istringstream lines(std::exchange(texts_[config_name()], {}));
  std::string& text = texts_[config_name()];
  for (std::string line; std::getline(lines, line);) {
    const std::vector<std::string> words = words_of_line(line);
    const bool sets_it = !words.empty() && (commands::equals_ignoring_case(words[0], directive) ||
                                            replica::secret_in_file(words[0]) == directive);
    if (!sets_it) text += line + '\n';
  }
  text += directive + ' ' + replica::quoted(value) + '\n';
}

// While a CA is replaced, each step keeps one CA of the step before it.
bool MachineFiles::shares_a_ca_with_machine() const {
  const std::vector<std::string> present = authorities_in(std::string(kConfigDirectory) + "tls/ca.crt");
  return std::ranges::find_first_of(present, authorities_) != present.end();
}

bool MachineFiles::has_data(const replica::Settings& settings) const {
  return !is_proxy_ && std::filesystem::exists(settings.values().dir + "/wal");
}

std::vector<std::string> MachineFiles::conflicts() const {
  std::vector<std::string> paths;
  for (const auto& [name, text] : texts_) {
    const std::string path = std::string(kConfigDirectory) + name;
    const Result<std::string> present = replica::read_text_file(path);
    if (present && *present != text && !(name == config_name() && is_unused_sample(*present))) paths.push_back(path);
  }
  return paths;
}

bool MachineFiles::is_unused_sample(const std::string& text) const {
  std::vector<std::string> warnings;
  const Result<replica::Settings> settings = replica::Settings::from_text(text, warnings);
  const auto is_given = [&](std::string_view name) { return settings->given(name); };
  return settings && std::ranges::none_of(std::array{"nodes", "cluster-secret", "requirepass"}, is_given) &&
         !has_data(*settings);
}

}  // namespace redraft::admin
