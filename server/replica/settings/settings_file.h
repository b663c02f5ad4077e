#pragma once

#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "server/replica/settings/settings.h"

namespace redraft::replica {

// A line as redis.conf and inline commands are quoted: words between white space, "..." with \n \r \t \b \a \xHH, '...'
// with \' only. Nothing when a quote is not closed or not followed by space.
[[nodiscard]] std::optional<std::vector<std::string>> split_quoted(std::string_view line);
// The word in double quotes, such that split_quoted gives it back.
[[nodiscard]] std::string quoted(std::string_view word);

// The largest ACL file, and the largest configuration with all that it includes.
inline constexpr std::size_t kTextFileMax = std::size_t{64} << 20;

// The manual of release 0.6.0 puts this prefix before feature-level-max, so such a line is no comment.
inline constexpr std::string_view kDowngradePrefix = "#! ";
// The directive and its arguments in a line of a file; empty for a blank line or a comment.
[[nodiscard]] std::string_view directive_text(std::string_view line);

// Returns a text file's content without a UTF-8 byte-order mark. UTF-16 and more than kTextFileMax bytes are errors.
[[nodiscard]] Result<std::string> saved_text(std::string bytes);
// The same out of a file; an error is the reason alone, without the file's name.
[[nodiscard]] Result<std::string> read_text_file(const std::string& path);

// Returns the password or secret that a file holds, without the white space around it. An error names the file.
[[nodiscard]] Result<std::string> read_secret_file(const std::string& path);
// Returns the same for the text of such a file.
[[nodiscard]] std::string_view secret_of_text(std::string_view text);
// For the first word of a line such as `requirepass-file PATH`, returns the directive whose value is in that file.
// Returns an empty string for any other word.
[[nodiscard]] std::string_view secret_in_file(std::string_view word);

// Reads redis.conf text into a Settings (redis.io/docs/management/config-file).
class SettingsFile {
 public:
  SettingsFile(Settings& settings, std::vector<std::string>& warnings);

  [[nodiscard]] Status load_text(std::string_view text);
  // A path, with wildcards as in `include`, relative to the `dir` that was read last; Redis's "Fatal error, can't open
  // config file".
  [[nodiscard]] Status load_files(const std::string& pattern);
  [[nodiscard]] Result<std::string> read(const std::string& path);

  // Says where the options of the command line begin in the text that is loaded next.
  void set_first_option_line(std::size_t line) { first_option_line_ = line; }

  // What holds between directives once all are read.
  [[nodiscard]] Status finish();

 private:
  // Empty: fine. Otherwise the message under the line.
  [[nodiscard]] std::string apply(const std::vector<std::string>& words, std::size_t line, std::optional<Error>& fatal);
  void note_source(const std::string& path);
  void change_directory();
  [[nodiscard]] std::string absolute(const std::string& path) const;

  Settings& settings_;
  std::vector<std::string>& warnings_;
  std::string directory_;  // from which relative names count: the working directory until there is a `dir`
  std::set<std::string, std::less<>> seen_;
  int depth_ = 0;
  std::size_t first_option_line_ = SIZE_MAX;
  std::size_t bytes_read_ = 0;
};

}  // namespace redraft::replica
