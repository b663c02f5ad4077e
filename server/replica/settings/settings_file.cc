#include "server/replica/settings/settings_file.h"

#include <fmt/core.h>

#include <glob.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <filesystem>
#include <memory>
#include <system_error>

#include "base/hex.h"
#include "base/text.h"
#include "server/commands/feature_level.h"
#include "server/commands/letter_case.h"
#include "server/replica/settings/config_files.h"
#include "server/replica/settings/secrets.h"
#include "server/replica/settings/settings_table.h"
#include "server/replica/version.h"

namespace redraft::replica {

namespace {

constexpr std::string_view kSpace = " \t\r\n";
constexpr int kIncludeDepthMax = 32;
constexpr std::size_t kLineMax = std::size_t{4} << 20;
constexpr std::size_t kShownLineMax = 1024;
constexpr std::size_t kSavePointsMax = 1000;
// Each include counts at least this many bytes, which bounds files that include each other many times.
constexpr std::size_t kIncludeCost = 4096;
constexpr std::string_view kTooLarge = "The configuration with its included files is larger than 64 MB";

bool is_space(char c) {
  return c == ' ' || (c >= '\t' && c <= '\r') || c == '\0';
}
int hex_digit(char c) {
  if (c >= '0' && c <= '9') return c - '0';
  if (c >= 'a' && c <= 'f') return c - 'a' + 10;
  if (c >= 'A' && c <= 'F') return c - 'A' + 10;
  return -1;
}

Error fatal_error(std::string_view message, std::size_t line = 0, std::string_view text = {}) {
  std::string report = "\n*** FATAL CONFIG FILE ERROR (Redis " + std::string(kRedisVersion) + ") ***\n";
  const std::string_view name = text.substr(0, text.find_first_of(kSpace));
  const Directive* const directive = find_directive(name);
  const bool has_password =
      (directive != nullptr && directive->is(Directive::kSensitive)) || (name == "user" && text.contains('>'));
  const std::string redacted = std::string(name) + " (redacted)";
  if (has_password) text = redacted;
  if (line != 0) {
    report += "Reading the configuration file, at line " + std::to_string(line) + "\n>>> '" +
              std::string(text.substr(0, kShownLineMax)) + (text.size() > kShownLineMax ? "...'\n" : "'\n");
  }
  report += message;
  return {ErrorCode::kInvalid, std::move(report)};
}

struct CloseFile {
  void operator()(std::FILE* file) const { std::fclose(file); }
};

Error too_large() {
  return {ErrorCode::kInvalid, "it is larger than 64 MB"};
}

Result<std::string> read_stream(std::FILE* file) {
  std::string text;
  std::array<char, 4096> buffer;
  std::size_t size = 0;
  while ((size = std::fread(buffer.data(), 1, buffer.size(), file)) > 0) {
    if (text.size() + size > kTextFileMax) return too_large();  // the file may be endless, like /dev/zero
    text.append(buffer.data(), size);
  }
  if (std::ferror(file) != 0) return Error{ErrorCode::kIo, std::strerror(errno)};
  return saved_text(std::move(text));
}

Error unreadable(const std::string& name, const Error& why) {
  return {why.code, "Fatal error, can't open config file '" + name + "': " + why.message};
}

bool is_port(std::string_view text) {
  const bool number = !text.empty() && text.size() <= 5 && text.find_first_not_of("0123456789") == text.npos;
  return number && std::stoul(std::string(text)) <= 65535;
}

}  // namespace

std::optional<std::vector<std::string>> split_quoted(std::string_view line) {
  std::vector<std::string> words;
  std::size_t i = 0;
  for (;;) {
    while (i < line.size() && is_space(line[i])) ++i;
    if (i >= line.size()) return words;
    std::string word;
    char quote = 0;
    for (bool done = false; !done;) {
      if (i >= line.size()) {
        if (quote != 0) return std::nullopt;
        break;
      }
      const char c = line[i];
      if (quote != 0 && c == quote) {
        if (i + 1 < line.size() && !is_space(line[i + 1])) return std::nullopt;
        done = true;
      } else if (quote == '"') {
        if (c == '\\' && i + 3 < line.size() && line[i + 1] == 'x' && hex_digit(line[i + 2]) >= 0 &&
            hex_digit(line[i + 3]) >= 0) {
          word += static_cast<char>(hex_digit(line[i + 2]) * 16 + hex_digit(line[i + 3]));
          i += 4;
          continue;
        }
        if (c == '\\' && i + 1 < line.size()) {
          constexpr std::string_view kLetters = "nrtba";
          constexpr std::string_view kMeant = "\n\r\t\b\a";
          const std::size_t at = kLetters.find(line[i + 1]);
          word += at == std::string_view::npos ? line[i + 1] : kMeant[at];
          i += 2;
          continue;
        }
        word += c;
      } else if (quote == '\'') {
        if (c == '\\' && i + 1 < line.size() && line[i + 1] == '\'') {
          word += '\'';
          i += 2;
          continue;
        }
        word += c;
      } else if (is_space(c)) {
        done = true;
      } else if (c == '"' || c == '\'') {
        quote = c;
      } else {
        word += c;
      }
      ++i;
    }
    words.push_back(std::move(word));
  }
}

std::string quoted(std::string_view word) {
  std::string result = "\"";
  for (const char c : word) {
    constexpr std::string_view kMeant = "\n\r\t\b\a";
    const std::size_t at = kMeant.find(c);
    if (c == '\\' || c == '"') {
      result += '\\';
      result += c;
    } else if (at != std::string_view::npos) {
      result += '\\';
      result += std::string_view("nrtba")[at];
    } else if (c >= ' ' && c <= '~') {
      result += c;
    } else {
      result += "\\x";
      append_hex(result, c);
    }
  }
  return result + '"';
}

std::string_view directive_text(std::string_view line) {
  line = trim(line);
  if (line.starts_with(kDowngradePrefix)) {
    const std::string_view rest = trim(line.substr(kDowngradePrefix.size()));
    if (commands::equals_ignoring_case(rest.substr(0, rest.find_first_of(kSpace)), "feature-level-max")) return rest;
  }
  return line.starts_with('#') ? std::string_view() : line;
}

Result<std::string> saved_text(std::string bytes) {
  if (bytes.size() > kTextFileMax) return too_large();
  constexpr std::string_view kByteOrderMark = "\xEF\xBB\xBF";
  if (bytes.starts_with(kByteOrderMark)) bytes.erase(0, kByteOrderMark.size());
  const std::string_view start = std::string_view(bytes).substr(0, 2);
  if (start == "\xFF\xFE" || start == "\xFE\xFF" || start.contains('\0')) {
    return Error{ErrorCode::kInvalid, "it is saved as UTF-16 (\"Unicode\"): save it as UTF-8"};
  }
  // Line ends of old Macs: all of it would be one line, and perhaps a comment.
  if (!bytes.contains('\n')) std::ranges::replace(bytes, '\r', '\n');
  return bytes;
}

Result<std::string> read_text_file(const std::string& path) {
  const std::unique_ptr<std::FILE, CloseFile> file(std::fopen(path.c_str(), "re"));
  if (file == nullptr) return Error{ErrorCode::kNotFound, std::strerror(errno)};
  return read_stream(file.get());
}

std::string_view secret_of_text(std::string_view text) {
  return trim(text);
}

Result<std::string> read_secret_file(const std::string& path) {
  const Result<std::string> text = read_text_file(path);
  if (!text) return invalid_input(fmt::format("Cannot read {}: {}", path, text.error().message));
  const std::string_view secret = secret_of_text(*text);
  if (secret.empty()) return invalid_input(path + " is empty");
  if (secret.find_first_of("\r\n") != std::string_view::npos) return invalid_input(path + " has more than one line");
  return std::string(secret);
}

std::string_view secret_in_file(std::string_view word) {
  for (const std::string_view name : {"requirepass", "cluster-secret", "proxy-secret"}) {
    if (commands::equals_ignoring_case(word, std::string(name) + "-file")) return name;
  }
  return {};
}

SettingsFile::SettingsFile(Settings& settings, std::vector<std::string>& warnings)
    : settings_(settings), warnings_(warnings) {
  std::error_code none;  // the directory may be gone: then names stay relative
  directory_ = std::filesystem::current_path(none).string();
}

std::string SettingsFile::absolute(const std::string& path) const {
  return path.empty() || path.front() == '/' || directory_.empty() ? path : directory_ + "/" + path;
}

// Redis goes to the directory as soon as the line is read, and shows where it is then.
void SettingsFile::change_directory() {
  std::error_code failed;
  const std::string path = absolute(settings_.values_.dir);
  const std::filesystem::path whole = std::filesystem::weakly_canonical(path, failed);
  directory_ = failed ? path : whole.string();
  if (directory_.size() > 1 && directory_.ends_with('/')) directory_.pop_back();
  settings_.values_.dir = settings_.texts_->of(*find_directive("dir")) = directory_;
}

void SettingsFile::note_source(const std::string& path) {
  ConfigSource& source = settings_.values_.source;
  source.files[path] = file_state(path);
  const std::optional<std::int64_t> edited_ms = modified_ms(path);
  source.has_pipe = source.has_pipe || !edited_ms;
  source.edited_ms = std::max(source.edited_ms, edited_ms);
}

Result<std::string> SettingsFile::read(const std::string& path) {
  note_source(path);
  Result<std::string> text = read_text_file(path);
  if (!text) return unreadable(path, text.error());
  return text;
}

Status SettingsFile::load_files(const std::string& name) {
  const std::string pattern = absolute(name);
  std::vector<std::string> paths{pattern};
  if (pattern.find_first_of("*?[") != std::string::npos) {
    // No match is fine with wildcards: an empty conf.d may be included.
    paths.clear();
    glob_t found{};
    if (glob(pattern.c_str(), 0, nullptr, &found) == 0) {
      for (std::size_t i = 0; i < found.gl_pathc; ++i) paths.emplace_back(found.gl_pathv[i]);
    }
    globfree(&found);
  }
  std::string text;
  for (const std::string& path : paths) {
    Result<std::string> one = read(path);
    if (!one) return one.error();
    if (bytes_read_ + text.size() + one->size() > kTextFileMax) return fatal_error(kTooLarge);
    text += *one + "\n";  // the last line may lack its end
  }
  return load_text(text);
}

Status SettingsFile::load_text(std::string_view text) {
  if (++depth_ > kIncludeDepthMax) return fatal_error("include is nested too deeply: does a file include itself?");
  bytes_read_ += std::max(text.size(), kIncludeCost);
  if (bytes_read_ > kTextFileMax) return fatal_error(kTooLarge);
  std::size_t number = 0;
  std::size_t begin = 0;
  while (begin <= text.size()) {
    const std::size_t end = std::min(text.find('\n', begin), text.size());
    const std::string_view line = directive_text(text.substr(begin, end - begin));
    begin = end + 1;
    ++number;
    if (line.empty()) continue;
    if (line.size() > kLineMax) return fatal_error("The line is longer than 4 MB", number, line);
    std::optional<std::vector<std::string>> words = split_quoted(line);
    if (!words) return fatal_error("Unbalanced quotes in configuration line", number, line);
    if (words->empty()) continue;
    words->front() = commands::lowercase(words->front());
    std::optional<Error> fatal;
    const std::string message = apply(*words, number, fatal);
    if (fatal) return *fatal;
    if (!message.empty()) return fatal_error(message, number, line);
  }
  --depth_;
  return Done{};
}

std::string SettingsFile::apply(const std::vector<std::string>& words, std::size_t line, std::optional<Error>& fatal) {
  const std::string& name = words[0];
  const auto warn = [&](const std::string& what) {
    warnings_.push_back(fmt::format("line {} of the configuration: '{}' {}", line, name, what));
  };
  const Directive* directive = find_directive(name);
  const bool is_option = depth_ == 1 && line >= first_option_line_;
  if (is_option) settings_.values_.source.options.emplace(directive == nullptr ? name : directive->name);
  if (directive != nullptr) {
    std::vector<std::string> arguments(words.begin() + 1, words.end());
    if (arguments.size() == 1 && directive->is(Directive::kMultiArgument) && !arguments[0].empty()) {
      // `save "900 1"` and bind "a b" mean the words inside.
      std::vector<std::string> inner;
      const std::string all = arguments[0];
      for (std::size_t from = 0; from <= all.size();) {
        const std::size_t to = std::min(all.find(' ', from), all.size());
        if (to > from) inner.push_back(all.substr(from, to - from));
        from = to + 1;
      }
      if (!inner.empty()) arguments = std::move(inner);
    }
    std::string& text = settings_.texts_->of(*directive);
    Result<std::string> canonical = canonical_text(*directive, arguments, text);
    if (!canonical) return canonical.error().message;
    if (directive->is(Directive::kRefused) && *canonical != directive->text) {
      return fmt::format("'{}' is not supported by redraft, and ignoring it would weaken security", name);
    }
    if (directive->name == "replicaof") {
      if (*canonical == "no one") canonical = std::string();
      const std::size_t blank = canonical->find(' ');
      const bool whole = blank != std::string::npos && is_port(std::string_view(*canonical).substr(blank + 1));
      if (!whole && !canonical->empty()) return "wrong number of arguments, or an invalid master port";
    }
    // Several save lines add up; the first replaces the default. So do nodes lines, but the first of them on the
    // command line replaces those of the file.
    const bool adds_nodes = directive->name == "nodes" && !(is_option && seen_.insert("--nodes").second);
    const bool first = seen_.insert(std::string(directive->name)).second;
    if ((directive->type == Directive::Type::kSave || adds_nodes) && !first && !text.empty() && !canonical->empty()) {
      text += " " + *canonical;
    } else {
      text = *canonical;
    }
    if (directive->take != nullptr) directive->take(settings_.values_, text);
    settings_.texts_->given.insert(directive);
    if (settings_.values_.save_points.size() > kSavePointsMax) return "more than 1000 save points";
    if (directive->name == "dir") change_directory();
    if (!directive->is(Directive::kEffect) && first) warn(no_effect_note(directive->name));
    return {};
  }
  if (const std::string_view secret = secret_in_file(name); !secret.empty() && words.size() == 2) {
    note_source(absolute(words[1]));
    const Result<std::string> value = read_secret_file(absolute(words[1]));
    return value ? apply({std::string(secret), *value}, line, fatal) : value.error().message;
  }
  if (name == "include" && words.size() == 2) {
    Status included = load_files(words[1]);
    if (!included) fatal = included.error();
    return {};
  }
  // Redis 7 takes these and ignores them too.
  if ((name == "list-max-ziplist-entries" || name == "list-max-ziplist-value" || name == "lua-replicate-commands") &&
      words.size() == 2) {
    if (seen_.insert(name).second) warn(no_effect_note(name));
    return {};
  }
  // To ignore these would leave open what they close, or miss what they add.
  if (name == "rename-command" && words.size() == 3) {
    settings_.values_.renamed_commands.emplace_back(words[1], words[2]);
    if (seen_.insert(name).second) {
      warn("applies only to this node's clients and their scripts, so put it on every node");
    }
    return {};
  }
  if (name == "user" && words.size() >= 2) {
    if (!seen_.insert("user " + words[1]).second) {
      return "Error in user declaration '" + words[1] +
             "': Duplicate user found. A user can only be defined once in config files";
    }
    for (const std::string& rule : words) {
      const std::string_view why = rule.starts_with('>') ? why_not_secret(std::string_view(rule).substr(1)) : "";
      if (!why.empty()) return fmt::format("Invalid password of the user '{}': {}", words[1], why);
    }
    std::string& user = settings_.values_.users.emplace_back();
    for (std::size_t i = 1; i < words.size(); ++i) user += (i == 1 ? "" : " ") + words[i];
    return {};
  }
  if (name == "loadmodule" && words.size() >= 2) return "modules are not supported by redraft";
  if (name == "sentinel") return "sentinel directive while not in sentinel mode";
  return "Bad directive or wrong number of arguments";
}

Status SettingsFile::finish() {
  Values& values = settings_.values_;
  if (!values.users.empty() && !values.acl_file.empty()) {
    return Error{ErrorCode::kInvalid,
                 "Configuring Redis with users defined in redis.conf and at the same setting an ACL file path is "
                 "invalid. This setup is very likely to lead to configuration errors and security holes, please define "
                 "either an ACL file or declare users directly in your redis.conf, but not both."};
  }
  if (values.dir == ".") change_directory();
  values.config_record = values.dir + "/config-record";
  // Redis opens these when it has read everything and stands in `dir`.
  for (std::string* path : {&values.acl_file, &values.log_file, &values.pid_file, &values.unix_socket}) {
    *path = absolute(*path);
  }
  if (!values.acl_file.empty()) {
    values.source.files[values.acl_file] = file_state(values.acl_file);
    values.source.acl_file_edited_ms = modified_ms(values.acl_file);
  }
  const std::string* append_only = settings_.find("appendonly");
  const auto text_of = [this](std::string_view name) -> std::string& {
    return settings_.texts_->of(*find_directive(name));
  };
  if (values.append_fsync != AppendFsync::kAlways) {
    if (*append_only == "no") {
      // Stock files say `appendonly no` and `appendfsync everysec`, and in Redis the second then means nothing. Nobody
      // should lose the durability of acknowledged writes by a line that was never meant.
      warnings_.push_back(
          fmt::format("'appendfsync {}' is ignored because of 'appendonly no', so every write is synced. Set "
                      "'appendonly yes' to apply it",
                      text_of("appendfsync")));
      values.append_fsync = AppendFsync::kAlways;
      text_of("appendfsync") = "always";
    } else {
      warnings_.push_back(
          "appendfsync is not 'always': acknowledged writes can be lost if a majority of the machines lose power at "
          "about the same time");
    }
  }
  if (values.feature_level_max != 0 && values.feature_level_max < commands::kFloorLevel) {
    warnings_.push_back(
        fmt::format("'feature-level-max {}' counts as {}, the lowest level at which this release serves",
                    values.feature_level_max, commands::kFloorLevel));
  }
  if (values.read_mode == ReadMode::kStale) {
    warnings_.push_back("read-mode is 'stale': reads may miss writes that were acknowledged");
  }
  if (values.read_mode == ReadMode::kLease) {
    warnings_.push_back(
        "read-mode is 'lease': reads are linearizable only while the clocks of all nodes drift by less "
        "than max-clock-drift");
  }
  // Redis's name for the bus port.
  const std::string& cluster_port = text_of("cluster-port");
  if (values.peer_port == 0 && cluster_port != "0") {
    values.peer_port = static_cast<std::uint16_t>(std::stoul(cluster_port));
  }
  if (values.initial_cluster.size() == 1 && values.node_id == 0) values.node_id = values.initial_cluster[0].node;
  for (const InitialMember& member : values.initial_cluster) {
    if (member.node == values.node_id && values.peer_port == 0 && values.announce_bus_port == 0) {
      values.peer_port = member.peer_port;
    }
  }
  text_of("node-id") = std::to_string(values.node_id);
  text_of("peer-port") = std::to_string(values.peer_port);
  Status ratios = settings_.check_ratios();
  if (!ratios) return fatal_error(ratios.error().message);
  return Done{};
}

Result<Settings> Settings::from_text(std::string_view text, std::vector<std::string>& warnings) {
  Settings settings;
  SettingsFile file(settings, warnings);
  Status loaded = file.load_text(text);
  if (loaded) loaded = file.finish();
  if (!loaded) return loaded.error();
  return settings;
}

Result<Settings> Settings::from_command_line(std::span<const std::string> arguments,
                                             std::vector<std::string>& warnings) {
  Settings settings;
  SettingsFile file(settings, warnings);
  std::string text;
  std::string options;
  std::size_t i = 0;
  settings.values_.source.arguments.assign(arguments.begin(), arguments.end());
  if (!arguments.empty() && !arguments[0].starts_with("-")) {
    std::error_code none;
    settings.config_file_ = std::filesystem::absolute(arguments[0], none).lexically_normal().string();
    Result<std::string> read = file.read(settings.config_file_);
    if (!read) return read.error();
    settings.values_.source.arguments[0] = settings.config_file_;
    text = *read + "\n";
    i = 1;
  }
  bool from_stdin = false;
  bool name_expected = true;  // right after a name even a word with dashes is its value
  for (; i < arguments.size(); ++i) {
    const std::string& argument = arguments[i];
    const bool last = i + 1 == arguments.size();
    if (argument == "-" && (last || i == 0)) {
      from_stdin = true;
    } else if (name_expected && argument.starts_with("--")) {
      if (!options.empty()) options += '\n';
      options += argument.substr(2) + " ";
      const std::optional<std::vector<std::string>> words = split_quoted(argument);
      name_expected = words && words->size() > 1;  // "--port 6380" in one word carries its value
      const bool next_is_name = last || arguments[i + 1].starts_with("--");
      if (commands::lowercase(argument) == "--save" && next_is_name) {
        options += "\"\"";
        name_expected = true;
      }
    } else {
      options += replica::quoted(argument) + " ";
      name_expected = true;
    }
  }
  if (from_stdin) {
    settings.values_.source.has_pipe = true;
    Result<std::string> read = read_stream(stdin);
    if (!read) return unreadable("-", read.error());
    text += *read;
  }
  file.set_first_option_line(static_cast<std::size_t>(std::ranges::count(text, '\n')) + 2);
  if (!options.empty()) text += "\n" + options;
  Status loaded = file.load_text(text);
  if (loaded) loaded = file.finish();
  if (!loaded) return loaded.error();
  return settings;
}

}  // namespace redraft::replica
