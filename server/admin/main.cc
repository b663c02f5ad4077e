#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <iostream>
#include <string>
#include <vector>

#include <CLI/CLI.hpp>

#include "resp/number.h"
#include "server/admin/command.h"
#include "server/admin/endpoint.h"
#include "server/admin/help.h"
#include "server/replica/version.h"

namespace redraft::admin {
namespace {

// A socket or a file would otherwise get the number of a closed standard stream, and receive what is meant for that
// stream. The substitutes are read-only, so that writing the result fails as it should.
bool occupy_closed_streams() {
  return std::ranges::all_of(std::array{STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO}, [](int stream) {
    return fcntl(stream, F_GETFD) >= 0 || open("/dev/null", O_RDONLY) == stream;
  });
}

// Builds CLI11's parser from the tables of commands and options.
class Parser {
 public:
  Parser() {
    app_.set_help_flag("--help");  // -h is the host, as in redis-cli
    app_.set_version_flag("-v,--version", "redraft-admin v=" + std::string(replica::kRedraftVersion) +
                                              " commit=" + std::string(replica::kRedraftCommit));
    app_.fallthrough();  // the common options may follow the command
    app_.require_subcommand(1);
    app_.formatter_fn([](const CLI::App* app, const std::string&, CLI::AppFormatMode) { return help(name_of(*app)); });
    for (const Parameter& option : common_options()) add(app_, option);
    for (const Command& command : all_commands()) add(command);
  }

  int run(int argc, char** argv) {
    try {
      app_.parse(argc, argv);
    } catch (const CLI::ParseError& error) {
      if (error.get_exit_code() == 0) return app_.exit(error) == 0 && std::cout.flush() ? 0 : 1;
      const bool lacks_command = selected().get_require_subcommand_min() > 0;
      const std::vector<std::string> unknown = app_.remaining(true);
      const std::string name = name_of(selected());
      const std::string reason = !lacks_command    ? error.what()
                                 : unknown.empty() ? "A command is required"
                                                   : "Unknown command or option '" + unknown.front() + "'";
      Console console(std::find(argv, argv + argc, std::string_view("--json")) != argv + argc, false);
      return console.finish(
          console.usage_error(reason + ". See redraft-admin " + name + (name.empty() ? "--help" : " --help")));
    }
    Arguments arguments;
    for (const auto& [key, option] : options_) {
      if (option->count() > 0) arguments.set(key, option->results());
    }
    Console console(arguments.has("--json"), arguments.has("--yes"));
    if (const Status valid = check_endpoint_syntax(arguments); !valid) {
      return console.finish(console.usage_error(valid.error().message));
    }
    const auto command = std::ranges::find(all_commands(), name_of(selected()), &Command::name);
    return console.finish(command->run(arguments, console));
  }

 private:
  static std::string name_of(const CLI::App& app) {
    const CLI::App* parent = app.get_parent();
    if (parent == nullptr) return "";
    return parent->get_parent() == nullptr ? app.get_name() : parent->get_name() + " " + app.get_name();
  }

  [[nodiscard]] const CLI::App& selected() const {
    const CLI::App* app = &app_;
    while (!app->get_subcommands().empty()) app = app->get_subcommands().front();
    return *app;
  }

  void add(const Command& command) {
    CLI::App* parent = &app_;
    const std::size_t blank = command.name.find(' ');
    if (blank != std::string_view::npos) {
      const std::string group(command.name.substr(0, blank));
      if (group_ == nullptr || group_->get_name() != group) group_ = app_.add_subcommand(group)->require_subcommand(1);
      parent = group_;
    }
    CLI::App& app = *parent->add_subcommand(std::string(command.name.substr(blank + 1)));
    for (const Parameter& parameter : command.parameters) add(app, parameter);
  }

  void add(CLI::App& app, const Parameter& parameter) {
    const std::string names(parameter.names);
    const bool is_flag = parameter.is_option() && parameter.value.empty();
    CLI::Option* const option = is_flag ? app.add_flag(names)->disable_flag_override() : app.add_option(names);
    switch (parameter.kind) {
      case Parameter::Kind::kOneOrMore:
        option->required()->expected(1, -1)->allow_extra_args();
        break;
      case Parameter::Kind::kZeroOrMore:
        option->expected(1, -1)->allow_extra_args();
        break;
      case Parameter::Kind::kRequired:
        option->required();
        break;
      case Parameter::Kind::kNumber:
        option->check([](const std::string& text) -> std::string {
          return resp::parse_uint64(text).value_or(kNumberMax + 1) <= kNumberMax
                     ? ""
                     : "'" + text + "' is not a number from 0 to " + std::to_string(kNumberMax);
        });
        break;
      case Parameter::Kind::kOptional:
        break;
    }
    // As in redis-cli, the last of several values counts.
    if (parameter.is_option()) option->take_last();
    options_.emplace_back(parameter.key(), option);
  }

  static constexpr std::uint64_t kNumberMax = 1'000'000;

  CLI::App app_{"", "redraft-admin"};
  CLI::App* group_ = nullptr;  // the group that was added last
  std::vector<std::pair<std::string_view, const CLI::Option*>> options_;
};

}  // namespace
}  // namespace redraft::admin

// NOLINTNEXTLINE(bugprone-exception-escape): an uncaught exception is a bug, and should abort with a core dump.
int main(int argc, char** argv) {
  if (!redraft::admin::occupy_closed_streams()) return 1;
  return redraft::admin::Parser().run(argc, argv);
}
