// Generates the help, the man pages and the completion from the tables in commands.cc.

#include "server/admin/help.h"

#include <fmt/core.h>

#include <algorithm>
#include <map>
#include <sstream>

#include "server/admin/handlers.h"
#include "server/replica/settings/settings_table.h"
#include "server/replica/version.h"
#include "server/tools/server_usage.h"

namespace redraft::admin {
namespace {

constexpr std::string_view kExitStatuses =
    "The exit status is 0 on success, 64 for a wrong command line, and otherwise 1 unless the command says more. It is "
    "never 0 if the result cannot be written. Destructive commands ask first, and need --yes "
    "if standard input is not a terminal.";

std::string replaced(std::string_view text, char character, std::string_view replacement) {
  std::string result;
  for (const char& c : text) result += c == character ? replacement : std::string_view(&c, 1);
  return result;
}

// Breaks the text into lines for a column that begins at `indent`.
std::string wrapped(std::string_view text, std::size_t indent) {
  constexpr std::size_t kWidth = 100;
  std::istringstream words{std::string(text)};
  std::string lines;
  std::size_t column = indent;
  for (std::string word; words >> word; lines += word, column += word.size() + 1) {
    if (column + word.size() > kWidth) {
      lines += "\n" + std::string(column = indent, ' ');
    } else if (!lines.empty()) {
      lines += ' ';
    }
  }
  return lines + "\n";
}

std::string label_of(const Parameter& parameter) {
  const std::string names = replaced(parameter.names, ',', ", ");
  return parameter.value.empty() ? names : fmt::format("{} {}", names, parameter.value);
}

std::string synopsis(const Command& command) {
  std::string text(command.name);
  for (const Parameter& parameter : command.parameters) {
    const std::string label = label_of(parameter);
    text += parameter.kind == Parameter::Kind::kOneOrMore    ? " " + label + "..."
            : parameter.kind == Parameter::Kind::kZeroOrMore ? " [" + label + "...]"
            : parameter.kind == Parameter::Kind::kRequired   ? " " + label
                                                             : " [" + label + "]";
  }
  return text;
}

std::string parameter_lines(std::span<const Parameter> parameters) {
  std::size_t width = 0;
  for (const Parameter& parameter : parameters) width = std::max(width, label_of(parameter).size());
  std::string lines;
  for (const Parameter& parameter : parameters) {
    lines += fmt::format("  {:{}}  {}", label_of(parameter), width, wrapped(parameter.help, width + 4));
  }
  return lines;
}

std::string command_help(const Command& command) {
  const std::string parameters = parameter_lines(command.parameters);
  return fmt::format(
      "Usage: redraft-admin {}\n\n{}{}{}\nExample:\n  redraft-admin {}\n\n"
      "redraft-admin --help lists the options for connecting, --json and --yes.\n",
      synopsis(command), wrapped(fmt::format("{}. {}", command.summary, command.description), 0),
      parameters.empty() ? "" : "\n", parameters, command.example);
}

std::string roff(std::string_view text) {
  return replaced(replaced(replaced(text, '\\', "\\e"), '-', "\\-"), '\'', "\\(aq");
}

std::string man_heading(std::string_view program, std::string_view purpose) {
  return fmt::format(".TH {0} 1 \"\" \"redraft {1}\"\n.SH NAME\n{0} \\- {2}\n", roff(program), replica::kRedraftVersion,
                     purpose);
}

std::string man_parameters(std::span<const Parameter> parameters) {
  std::string text;
  for (const Parameter& parameter : parameters) {
    text += fmt::format(".TP\n.B {}\n{}\n", roff(label_of(parameter)), roff(parameter.help));
  }
  return text;
}

std::string admin_man_page() {
  std::string page = man_heading("redraft-admin", "operate a redraft cluster");
  page += fmt::format(
      ".SH SYNOPSIS\n.B redraft\\-admin\n[OPTIONS] COMMAND [ARGUMENTS]\n.SH DESCRIPTION\n{}\n"
      ".SH OPTIONS\n{}.SH COMMANDS\n",
      roff(kExitStatuses), man_parameters(common_options()));
  for (const Command& command : all_commands()) {
    page += fmt::format(".SS {}\n{}. {}\n{}.PP\nExample:\n.B redraft\\-admin {}\n", roff(synopsis(command)),
                        roff(command.summary), roff(command.description), man_parameters(command.parameters),
                        roff(command.example));
  }
  return page + ".SH SEE ALSO\n.BR redraft\\-server (1),\nand the manual in /usr/share/doc/redraft\\-server.\n";
}

std::string server_man_page() {
  return man_heading("redraft-server", "a Redis that does not lose an acknowledged write") +
         fmt::format(
             ".SH DESCRIPTION\n.nf\n{}.fi\n.SH SEE ALSO\n.BR redraft\\-admin (1),\n"
             "and the manual in /usr/share/doc/redraft\\-server.\n",
             roff(tools::server_usage()));
}

std::string option_names(std::span<const Parameter> parameters, bool only_with_value) {
  std::string names;
  for (const Parameter& parameter : parameters) {
    if (!parameter.is_option() || (only_with_value && parameter.value.empty())) continue;
    names += replaced(parameter.names, ',', " ") + " ";
  }
  return names;
}

std::string bash_completion() {
  std::map<std::string_view, std::string> next_words;  // by the words of the command so far
  std::string with_value = option_names(common_options(), true);
  for (const Command& command : all_commands()) {
    const std::size_t blank = command.name.find(' ');
    const std::string_view first = command.name.substr(0, blank);
    if (!next_words.contains(first)) next_words[""] += fmt::format("{} ", first);
    if (first != command.name) next_words[first] += fmt::format("{} ", command.name.substr(blank + 1));
    next_words[command.name] = option_names(command.parameters, false);
    with_value += option_names(command.parameters, true);
  }
  std::string table;
  for (const auto& [words, next] : next_words)
    table += fmt::format("    ['/{}']='{}'\n", replaced(words, ' ', "/"), next);
  std::string directives;
  for (const replica::Directive& directive : replica::all_directives()) {
    if (directive.is(replica::Directive::kEffect)) directives += fmt::format("--{} ", directive.name);
  }
  return fmt::format(
      R"(# Generated by redraft-admin generate bash-completion. Where nothing matches, bash completes file names.
_redraft_admin() {{
  local -A next=(
{}  )
  local word previous="" path="" current=${{COMP_WORDS[COMP_CWORD]}} with_value=' {}'
  for word in "${{COMP_WORDS[@]:1:COMP_CWORD-1}}"; do
    [[ $with_value != *" $previous "* && -n $word && -n ${{next[$path/$word]+known}} ]] && path+=/$word
    previous=$word
  done
  COMPREPLY=()
  [[ $with_value == *" $previous "* ]] && return
  for word in ${{next[${{path:-/}}]}} {}--help; do
    [[ $word == "$current"* && ( $word != -* || $current == -* ) ]] && COMPREPLY+=("$word")
  done
}}
complete -o default -F _redraft_admin redraft-admin

_redraft_server() {{
  COMPREPLY=()
  [[ $2 == -* ]] && mapfile -t COMPREPLY < <(compgen -W '{}--help --version' -- "$2")
}}
complete -o default -F _redraft_server redraft-server)",
      table, with_value, option_names(common_options(), false), directives);
}

}  // namespace

std::string help(std::string_view name) {
  std::string commands;
  for (const Command& command : all_commands()) {
    if (command.name == name) return command_help(command);
    if (command.name.starts_with(name)) commands += fmt::format("  {:18}{}\n", command.name, command.summary);
  }
  const auto first =
      std::ranges::find_if(all_commands(), [&](const Command& one) { return one.name.starts_with(name); });
  return fmt::format(
      "Usage: redraft-admin [OPTIONS] COMMAND [ARGUMENTS]\n\nCommands, each with its own --help:\n{}\nOptions:\n{}\n{}"
      "\nExample:\n  redraft-admin {}\n",
      commands, parameter_lines(common_options()), wrapped(kExitStatuses, 0), first->example);
}

Status print_generated(const Arguments& arguments, Console& console) {
  const std::string what = arguments.text("WHAT");
  const std::string text = what == "redraft-admin.1"    ? admin_man_page()
                           : what == "redraft-server.1" ? server_man_page()
                           : what == "bash-completion"  ? bash_completion()
                                                        : "";
  if (text.empty()) return console.usage_error(fmt::format("'{}' cannot be generated", what));
  console.json().name("lines").begin_array();
  std::istringstream lines(text);
  for (std::string line; std::getline(lines, line);) {
    console.print(line);
    console.json().text(line);
  }
  console.json().end_array();
  return Done{};
}

}  // namespace redraft::admin
