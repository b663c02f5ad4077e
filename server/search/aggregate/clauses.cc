#include "server/search/aggregate/clauses.h"

#include <algorithm>
#include <string>
#include <utility>

#include "resp/number.h"
#include "server/search/aggregate/budget.h"
#include "server/search/syntax.h"

namespace redraft::search::aggregate {
namespace {

constexpr std::size_t kCursorRowsDefault = 1000;
constexpr std::size_t kCursorIdleMsMax = 300'000;
// No aggregation has this many rows, and the offsets of all clauses can be added without overflow.
constexpr std::uint64_t kRowCountMax = std::uint64_t{1} << 48;

// Reads the arguments from left to right. After the first error, all functions return empty results.
class ClauseSplitter {
 public:
  explicit ClauseSplitter(Arguments arguments) : arguments_(arguments) {}

  Result<CommandText> split() {
    command_.query = arguments_[2];
    while (at_ < arguments_.size() && !error_) {
      const std::size_t begin = at_;
      keyword_ = arguments_[at_];
      if (read_clause()) {
        check_size(begin);
      } else {
        read_option();
      }
    }
    if (error_) return *error_;
    return std::move(command_);
  }

 private:
  using Kind = ClauseText::Kind;

  void fail(Error error) {
    if (!error_) error_ = std::move(error);
  }
  void fail_arguments(std::string_view reason) { fail(invalid_at("ERR Bad arguments for ", keyword_, reason)); }

  bool accept(std::string_view lower) {
    if (error_ || at_ == arguments_.size() || !is_word(arguments_[at_], lower)) return false;
    ++at_;
    return true;
  }

  Arguments take(std::uint64_t count) {
    if (count > arguments_.size() - at_) fail_arguments(": an argument is missing");
    if (error_) return {};
    at_ += count;
    return arguments_.subspan(at_ - count, count);
  }

  std::string_view take_text() {
    const Arguments taken = take(1);
    return taken.empty() ? std::string_view() : taken[0];
  }

  std::uint64_t take_number() {
    const std::optional<std::uint64_t> number = resp::parse_uint64(take_text());
    if (!number) fail_arguments(": expected an integer that is not negative");
    return std::min(number.value_or(0), kRowCountMax);
  }

  ClauseText& add(Kind kind) {
    ClauseText& clause = command_.clauses.emplace_back();
    clause.kind = kind;
    return clause;
  }

  ClauseText& page() {
    if (!page_) {
      page_ = command_.clauses.size();
      add(Kind::kPage);
    }
    return command_.clauses[*page_];
  }

  bool read_clause() {
    if (accept("load")) {
      if (grouped_) fail(invalid_input("ERR LOAD cannot follow GROUPBY"));
      if (accept("*")) {
        command_.load_all = true;
      } else {
        add(Kind::kLoad).list = take(take_number());
      }
    } else if (accept("groupby")) {
      grouped_ = true;
      page_.reset();
      add(Kind::kGroupBy).list = take(take_number());
    } else if (accept("reduce")) {
      const Kind previous = command_.clauses.empty() ? Kind::kLoad : command_.clauses.back().kind;
      if (previous != Kind::kGroupBy && previous != Kind::kReduce)
        fail(invalid_input("ERR REDUCE must follow GROUPBY"));
      ClauseText& clause = add(Kind::kReduce);
      clause.text = take_text();
      clause.list = take(take_number());
      if (accept("as")) clause.alias = take_text();
    } else if (accept("sortby")) {
      ClauseText& clause = page();
      if (std::exchange(clause.is_sorted, true)) {
        fail(invalid_input("ERR Multiple SORTBY steps are not allowed. Sort multiple fields in a single step"));
      }
      clause.list = take(take_number());
      if (accept("max")) {
        const std::uint64_t max = take_number();
        clause.count = max > 0 ? std::optional(max) : std::nullopt;
      }
    } else if (accept("limit")) {
      ClauseText& clause = page();
      clause.offset = take_number();
      clause.count = take_number();
    } else if (accept("apply")) {
      ClauseText& clause = add(Kind::kApply);
      clause.text = take_text();
      clause.alias = accept("as") ? take_text() : clause.text;
    } else if (accept("filter")) {
      add(Kind::kFilter).text = take_text();
    } else {
      return false;
    }
    return true;
  }

  void check_size(std::size_t begin) {
    for (std::size_t i = begin; i < at_; ++i) pipeline_bytes_ += 1 + arguments_[i].size();
    if (pipeline_bytes_ > kPipelineBytesMax) {
      fail(invalid_input(
          std::string("ERR The pipeline has more bytes than ").append(std::to_string(kPipelineBytesMax))));
    }
    if (command_.clauses.size() > kClausesMax) {
      fail(invalid_input(std::string("ERR The pipeline has more clauses than ").append(std::to_string(kClausesMax))));
    }
  }

  void read_option() {
    if (accept("withcursor")) return read_cursor();
    if (accept("withcount") || accept("withoutcount")) {
      command_.with_count = is_word(keyword_, "withcount");
    } else if (accept("addscores")) {
      command_.add_scores = true;
    } else if (accept("format")) {
      if (!accept("string")) fail_arguments(": only STRING is supported");
    } else if (const Result<bool> known = parse_query_option(arguments_, at_, command_.options); !known) {
      fail(known.error());
    } else if (!*known) {
      fail(invalid_at("ERR Unknown argument ", keyword_));
    }
  }

  void read_cursor() {
    command_.cursor = {kCursorRowsDefault, kCursorIdleMsMax};
    while (true) {
      if (accept("count")) {
        if (const std::uint64_t rows = take_number(); rows > 0) command_.cursor.rows = rows;
      } else if (accept("maxidle")) {
        if (const std::uint64_t ms = take_number(); ms > 0) command_.cursor.idle_ms = std::min(ms, kCursorIdleMsMax);
      } else {
        return;
      }
    }
  }

  Arguments arguments_;
  std::size_t at_ = 3;
  std::string_view keyword_;
  bool grouped_ = false;
  std::optional<std::size_t> page_;  // the position of the kPage clause after the last GROUPBY
  std::size_t pipeline_bytes_ = 0;
  CommandText command_;
  std::optional<Error> error_;
};

}  // namespace

Result<CommandText> split_clauses(Arguments arguments) {
  if (arguments.size() < 3) return invalid_input("ERR wrong number of arguments for 'ft.aggregate' command");
  return ClauseSplitter(arguments).split();
}

}  // namespace redraft::search::aggregate
