#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "server/commands/command.h"
#include "server/commands/feature_level.h"
#include "tests/generator/choices.h"
#include "tests/generator/grammar.h"
#include "tests/generator/values.h"

namespace redraft::generator {

using Words = std::vector<std::string>;

// A command as a client sends it. The words always fit the command's arity.
struct Request {
  const commands::Command* command = nullptr;
  Words words;
};

// Generates commands from the grammar. Each generator concentrates on a few data types and leaves some commands out
// entirely (swarm testing, Groce et al., ISSTA 2012), which reaches states that a uniform mix destroys too early.
class Generator {
 public:
  // `choices` and `values` must outlive the generator. Only the families before `families_end` are generated.
  Generator(Choices& choices, Values& values, Family families_end = Family::kAny);

  // Commands of a higher feature level are not generated.
  void set_level(std::uint8_t level) { level_ = level; }

  // Most commands are well-formed. A few have a word replaced, repeated, removed or added.
  [[nodiscard]] Request next();
  [[nodiscard]] std::string any_key() { return values_.key(choices_.pick(families_)); }

 private:
  // The command that is being generated.
  struct Draft {
    std::string_view command;
    Words words;
    Family family = Family::kAny;
    std::optional<std::size_t> length_at;  // the position of the word that gives the length of the next list
    std::size_t last_length = 1;           // the length of the previous list
    bool in_script = false;
  };

  [[nodiscard]] const CommandGrammar& pick_command(bool in_script);
  [[nodiscard]] Request generate(bool in_script);
  void expand(const Rule& rule, Draft& draft);
  void expand_once(const Rule& rule, Draft& draft);
  void add_value(ValueKind kind, Draft& draft);
  [[nodiscard]] std::size_t pick_length(const Rule& rule, const Draft& draft);
  void mutate(const CommandGrammar& syntax, Words& words);

  Choices& choices_;
  Values& values_;
  std::uint8_t level_ = commands::kNewestLevel;
  std::vector<Family> families_;
  std::vector<const CommandGrammar*> deck_;  // holds each command as many times as its weight
  std::uint64_t bulk_rarity_ = 0;            // 1 in bulk_rarity_ lists is long; 0 means that none is
};

}  // namespace redraft::generator
