#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "server/replica/settings/settings.h"

namespace redraft::admin {

inline constexpr std::string_view kConfigDirectory = "/etc/redraft/";

// One machine's folder from `init`, and how it differs from this machine's files.
class MachineFiles {
 public:
  [[nodiscard]] static Result<MachineFiles> read(const std::string& folder);

  [[nodiscard]] std::string unit() const { return is_proxy_ ? "redraft-proxy" : "redraft-server"; }
  [[nodiscard]] std::string config_name() const { return is_proxy_ ? "redraft-proxy.conf" : "redraft.conf"; }
  [[nodiscard]] const std::string& archive() const { return *settings_.find("archive-dir"); }
  // Changes archive-dir in the text of the configuration file.
  void set_archive(const std::string& directory) { set_directive("archive-dir", directory); }
  // Returns the content of each file, by its path below kConfigDirectory.
  [[nodiscard]] const std::map<std::string, std::string>& texts() const { return texts_; }

  // If this machine belongs to the folder's cluster, its password and secrets replace the folder's, which may be from
  // before a change. Returns the directives whose values differed.
  [[nodiscard]] std::vector<std::string> keep_secrets_of_machine();
  // Returns the files that exist with another content, and are not the package's untouched samples.
  [[nodiscard]] std::vector<std::string> conflicts() const;

 private:
  [[nodiscard]] bool is_unused_sample(const std::string& text) const;
  [[nodiscard]] bool has_data(const replica::Settings& settings) const;
  [[nodiscard]] bool shares_a_ca_with_machine() const;
  void set_directive(const std::string& directive, const std::string& value);

  bool is_proxy_ = false;
  std::map<std::string, std::string> texts_;
  std::map<std::string, std::string> secret_files_;  // the path below kConfigDirectory, by directive
  std::vector<std::string> authorities_;             // the ids of the CAs in tls/ca.crt
  replica::Settings settings_;
};

}  // namespace redraft::admin
