#pragma once

#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "server/tools/console.h"

namespace redraft::admin {

using tools::Console, tools::refusal;

// An option or a positional argument.
struct Parameter {
  enum class Kind : std::uint8_t { kOptional, kRequired, kOneOrMore, kZeroOrMore, kNumber };

  std::string_view names;  // "FILE" for a positional argument; "--rate" or "-p,--port" for an option
  std::string_view value;  // the placeholder of an option's value; empty for a flag
  std::string_view help;
  Kind kind = Kind::kOptional;

  [[nodiscard]] bool is_option() const { return names.starts_with('-'); }
  // Returns the last of the names, by which Arguments knows the parameter.
  [[nodiscard]] std::string_view key() const { return names.substr(names.rfind(',') + 1); }
};

// The parsed command line.
class Arguments {
 public:
  void set(std::string_view key, std::vector<std::string> values) { values_[std::string(key)] = std::move(values); }

  [[nodiscard]] bool has(std::string_view key) const { return values_.contains(key); }
  [[nodiscard]] std::vector<std::string> list(std::string_view key) const;
  [[nodiscard]] std::string text(std::string_view key, std::string_view otherwise = {}) const;
  // For parameters of kind kNumber, which the parser has checked.
  [[nodiscard]] std::uint64_t number(std::string_view key, std::uint64_t otherwise) const;

 private:
  std::map<std::string, std::vector<std::string>, std::less<>> values_;
};

// Runs a command. An error is printed, and makes the exit status 1 unless the command has set another.
using Handler = Status(const Arguments& arguments, Console& console);

struct Command {
  std::string_view name;  // one or two words
  std::string_view summary;
  std::string_view description;
  std::vector<Parameter> parameters;
  std::string_view example;  // the words after the program's name
  Handler* run = nullptr;
};

// These tables define the parser, the help, the man page and the completion.
[[nodiscard]] std::span<const Command> all_commands();
[[nodiscard]] std::span<const Parameter> common_options();

}  // namespace redraft::admin
