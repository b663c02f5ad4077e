#pragma once

#include <map>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "server/replica/settings/settings_values.h"
#include "server/store/breather.h"

namespace redraft::replica {

struct SettingTexts;

// The value of `join` as an address; nothing for `wait` and for what is none. @peer-port defaults to port + 10000.
[[nodiscard]] std::optional<InitialMember> parse_join(std::string_view text);

// Every name of redis.conf 7.2 and ours, with its current text. Node settings change here; cluster settings are kept in
// the store and go through the log, and this object has the values that this node's configuration gives them.
class Settings {
 public:
  Settings();
  ~Settings();
  Settings(Settings&&) noexcept;
  Settings& operator=(Settings&&) noexcept;

  // The command line: [file|-] [--name value ...] as redis-server takes it. Errors are Redis's FATAL CONFIG FILE ERROR
  // text with the line, ready for standard error. `warnings` gets one sentence per directive without effect.
  // `arguments` without the program's name. Rules between values are checked too.
  static Result<Settings> from_command_line(std::span<const std::string> arguments, std::vector<std::string>& warnings);
  // The same for text that is already in memory, as if it were the file.
  static Result<Settings> from_text(std::string_view text, std::vector<std::string>& warnings);

  [[nodiscard]] const Values& values() const { return values_; }
  [[nodiscard]] Values& values() { return values_; }

  // CONFIG GET: (name, text) pairs that match the glob pattern.
  void match(std::string_view pattern, std::map<std::string, std::string>& into,
             store::Breather* breather = nullptr) const;
  [[nodiscard]] const std::string* find(std::string_view name) const;
  [[nodiscard]] bool known(std::string_view name) const;
  // Whether the configuration names the directive, even if with its default value.
  [[nodiscard]] bool given(std::string_view name) const;
  // Checks only; the message is what CONFIG SET answers after "CONFIG SET failed (possibly related to argument 'x') -
  // ".
  [[nodiscard]] Status check(std::string_view name, std::string_view text) const;
  // The text that CONFIG GET would show after `set`: cluster settings go into the log in this form.
  [[nodiscard]] Result<std::string> canonical_form(std::string_view name, std::string_view text) const;
  // Checks and sets the text and the typed value.
  [[nodiscard]] Status set(std::string_view name, std::string_view text);
  // The same at run time. It remembers the configuration's line, to which `revert` returns.
  [[nodiscard]] Status change(std::string_view name, std::string_view text);
  void revert(std::string_view name);
  // Returns the value in the file or on the command line, or null if neither names the directive.
  [[nodiscard]] const std::string* configured(std::string_view name) const;
  // Returns that value, or else the default.
  [[nodiscard]] std::string_view configured_or_default(std::string_view name) const;
  // Records that CONFIG REWRITE has written the current value to the file.
  void note_rewritten(std::string_view name);
  // Rules between values: election-timeout against heartbeat-interval and the like.
  [[nodiscard]] Status check_ratios() const;
  // Every address of `bind` is this machine's own: protected-mode and the peer port need no secret then.
  [[nodiscard]] bool loopback_only() const;
  [[nodiscard]] const std::string& config_file() const { return config_file_; }

 private:
  friend class SettingsFile;
  [[nodiscard]] Status check_secrets() const;

  std::unique_ptr<SettingTexts> texts_;
  Values values_;
  std::string config_file_;
};

}  // namespace redraft::replica
