#include "server/replica/state/config_record.h"

#include <algorithm>

#include "server/replica/settings/shared_setting.h"
#include "server/replica/state/password_hash.h"

namespace redraft::replica {
namespace {

constexpr std::string_view kRecordHeader = "redraft-config-record 1\n";
constexpr std::size_t kDigestDigits = 64;

std::string line_digest(std::string_view text) {
  return local::password_hash(text);  // SHA-256 in hex
}

}  // namespace

ConfigLines user_lines(std::span<const local::AclLine> acl_file) {
  ConfigLines lines;
  for (const local::AclLine& line : acl_file) lines.emplace(std::string(kUserLinePrefix) + line.name, line.rules);
  return lines;
}

std::string line_name(const Directive& directive) {
  if (directive.is(Directive::kCluster)) return std::string(directive.name);
  return can_be_shared(directive) ? shared_setting_name(directive) : "";
}

ConfigLines replicated_lines(const Settings& settings) {
  ConfigLines lines{{std::string(kNodeSettingsLine), ""}};
  for (const Directive& directive : all_directives()) {
    const std::string* const value = settings.configured(directive.name);
    if (value != nullptr && !line_name(directive).empty()) lines.emplace(line_name(directive), *value);
  }
  for (const std::string& user : settings.values().users) {
    const std::size_t space = std::min(user.find(' '), user.size());
    lines.emplace(std::string(kUserLinePrefix) + user.substr(0, space), user.substr(std::min(space + 1, user.size())));
  }
  return lines;
}

ConfigRecord::ConfigRecord(const ConfigLines& lines) {
  for (const auto& [name, value] : lines) digests_.emplace(name, line_digest(value));
}

std::string ConfigRecord::encode() const {
  std::string text(kRecordHeader);
  for (const auto& [name, digest] : digests_) text += digest + " " + name + "\n";
  return text + line_digest(text) + "\n";
}

std::optional<ConfigRecord> ConfigRecord::decode(std::string_view text) {
  if (!text.starts_with(kRecordHeader) || text.size() < kRecordHeader.size() + kDigestDigits + 1) return std::nullopt;
  std::string_view body = text.substr(0, text.size() - kDigestDigits - 1);
  if (text.substr(body.size()) != line_digest(body) + "\n") return std::nullopt;
  body.remove_prefix(kRecordHeader.size());
  ConfigRecord record;
  while (!body.empty()) {
    const std::size_t end = body.find('\n');
    if (end == std::string_view::npos || end <= kDigestDigits) return std::nullopt;
    record.digests_.emplace(body.substr(kDigestDigits + 1, end - kDigestDigits - 1), body.substr(0, kDigestDigits));
    body.remove_prefix(end + 1);
  }
  return record;
}

ConfigRecord ConfigRecord::extract_node_settings() {
  ConfigRecord extracted = *this;
  std::erase_if(extracted.digests_, [](const auto& line) { return !is_shared_setting_name(line.first); });
  std::erase_if(digests_, [](const auto& line) { return is_shared_setting_name(line.first); });
  return extracted;
}

bool ConfigRecord::has(std::string_view name, std::string_view value) const {
  const auto found = digests_.find(name);
  return found != digests_.end() && found->second == line_digest(value);
}

bool ConfigRecord::differs(std::string_view name, const ConfigLines& lines) const {
  if (is_shared_setting_name(name) && !digests_.contains(kNodeSettingsLine)) return false;
  const auto line = lines.find(name);
  return line == lines.end() ? digests_.contains(name) : !has(name, line->second);
}

std::set<std::string> ConfigRecord::differences(const ConfigLines& lines) const {
  std::set<std::string> names;
  for (const ConfigLines* side : {&lines, &digests_}) {
    for (const auto& [name, value] : *side) {
      if (differs(name, lines)) names.insert(name);
    }
  }
  return names;
}

void ConfigRecord::adopt(const std::string& name, const ConfigLines& lines) {
  digests_.erase(name);
  if (const auto line = lines.find(name); line != lines.end()) digests_.emplace(name, line_digest(line->second));
}

bool ConfigRecord::differs_for_cluster(const ConfigLines& lines) const {
  const auto has_changed = [&](const auto& line) {
    return !is_shared_setting_name(line.first) && differs(line.first, lines);
  };
  return std::ranges::any_of(lines, has_changed) || std::ranges::any_of(digests_, has_changed);
}

}  // namespace redraft::replica
