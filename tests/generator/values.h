#pragma once

#include <array>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/commands/command.h"
#include "tests/generator/choices.h"
#include "tests/generator/grammar.h"

namespace redraft::generator {

// Makes argument values. The pools of values are small, so that different commands use the same keys, members and IDs.
// Values that only the server can produce, such as DUMP payloads, are learned from replies.
class Values {
 public:
  // `choices` must outlive this object. Without `corrupt_payloads`, RESTORE only gets payloads that DUMP has returned.
  Values(Choices& choices, bool corrupt_payloads) : choices_(choices), corrupt_payloads_(corrupt_payloads) {}

  // Sets the current time. Generated absolute times and new stream IDs are close to it.
  void set_clock(std::uint64_t clock_ms) { clock_ms_ = static_cast<std::int64_t>(clock_ms); }
  void learn(const commands::Command& command, std::string_view reply);

  // Returns a value of the given kind. `kind` must not be kKey, kListLength, kScriptCall or kSearchArguments, whose
  // values depend on the rest of the command.
  [[nodiscard]] std::string make(ValueKind kind);
  [[nodiscard]] std::string key(Family family);
  // A number at the limit of some integer or floating-point type, or text that only resembles a number.
  [[nodiscard]] std::string extreme();

  // Until `end_bulk` is called, generated members are numbered consecutively. Long argument lists then build large
  // values, and later long lists name the same members again.
  void begin_bulk();
  void end_bulk() { bulk_ = false; }

 private:
  // The last few values of one kind that replies contained.
  class Recent {
   public:
    void add(std::string_view value);
    [[nodiscard]] std::string pick(Choices& choices, std::string_view otherwise) const;

   private:
    static constexpr std::size_t kSize = 8;
    std::vector<std::string> values_;
    std::size_t added_ = 0;
  };

  [[nodiscard]] std::string number(std::int64_t low, std::int64_t high);
  [[nodiscard]] std::string member();
  [[nodiscard]] std::string value();
  [[nodiscard]] std::string score();
  [[nodiscard]] std::string score_bound();
  [[nodiscard]] std::string lex_bound();
  [[nodiscard]] std::string stream_id();
  [[nodiscard]] std::string new_stream_id();
  [[nodiscard]] std::string bloom_iterator();
  [[nodiscard]] std::string payload(const Recent& payloads);

  Choices& choices_;
  bool corrupt_payloads_;
  std::int64_t clock_ms_ = 0;
  bool bulk_ = false;
  std::string_view bulk_prefix_;
  std::uint64_t bulk_next_ = 0;
  std::uint64_t range_type_ = 0;
  std::uint64_t range_bounds_ = 0;
  Recent payloads_;
  Recent function_payloads_;
  Recent stream_ids_;
  Recent digests_;
  Recent cursors_;
  std::array<std::pair<std::string, std::string>, 2> bloom_chunks_{
      {{"0", ""}, {"1", ""}}};  // iterator and data: a header, and some bits
  std::string bloom_chunk_;     // the data that belongs to the last generated iterator
};

}  // namespace redraft::generator
