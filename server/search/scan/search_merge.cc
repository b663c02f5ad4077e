#include <algorithm>
#include <charconv>
#include <cmath>
#include <deque>
#include <set>
#include <utility>

#include "resp/number.h"
#include "server/search/rows/encoding.h"
#include "server/search/scan/search_request.h"
#include "server/search/syntax.h"

namespace redraft::search {
namespace {

// Its views point into a partial result.
struct SearchRow {
  Rank rank;
  double score = 0;
  double distance = 0;
  std::string_view content;
  std::size_t field_count = 0;
};

class SearchMerge final : public Merge {
 public:
  SearchMerge(const SearchCommand& command, std::vector<std::string> results)
      : command_(command), results_(std::move(results)), sorted_(ByRank{command.order}) {}

  Result<Progress> advance(std::size_t steps) override {
    for (steps = std::max<std::size_t>(steps, 1); steps > 0; charge_steps(steps, 6)) {
      if (!decoder_.at_end()) {
        if (!read_row(steps)) return malformed_partial_result();
      } else if (next_result_ < results_.size()) {
        decoder_ = RowDecoder(results_[next_result_++]);
        total_ += std::min<std::uint64_t>(decoder_.count(), std::uint64_t{1} << 48);
        skipped_ += std::min<std::uint64_t>(decoder_.count(), command_.offset);
        if (!decoder_.ok()) return malformed_partial_result();
      } else if (!nearest_.empty()) {
        keep(nearest_.extract(nearest_.begin()).value());
      } else if (sorted_.empty()) {
        if (command_.query.nearest) total_ = std::min<std::uint64_t>(total_, command_.query.nearest->count);
        return Progress::kDone;
      } else {
        const SearchRow row = sorted_.extract(sorted_.begin()).value();
        if (skipped_++ >= command_.offset && page_.size() < command_.limit) page_.push_back(row);
      }
    }
    return Progress::kMore;
  }

  void write(resp::Writer& reply, std::size_t /*rows_max*/) override {
    if (reply.resp3()) return write_map(reply);
    const auto flags = {command_.with_scores, command_.with_payloads, command_.with_sort_keys, command_.with_content};
    reply.array(1 + page_.size() * (1 + static_cast<std::size_t>(std::ranges::count(flags, true))));
    reply.integer(static_cast<std::int64_t>(total_));
    for (const SearchRow& row : page_) write_row(reply, row);
  }

  [[nodiscard]] std::size_t memory() const override {
    std::size_t bytes = (nearest_.size() + sorted_.size() + page_.size()) * (sizeof(SearchRow) + 32);
    for (const std::string& result : results_) bytes += result.size();
    return bytes;
  }

 private:
  struct ByRank {
    RankOrder order;
    bool operator()(const SearchRow& left, const SearchRow& right) const { return order(left.rank, right.rank); }
  };
  struct ByDistance {
    bool operator()(const SearchRow& left, const SearchRow& right) const {
      return std::pair(left.distance, left.rank.key) < std::pair(right.distance, right.rank.key);
    }
  };

  bool read_row(std::size_t& steps) {
    SearchRow row;
    row.rank.key = decoder_.string();
    row.rank.is_missing = decoder_.count() != 0;
    row.rank.number = decoder_.number();
    row.rank.text = decoder_.string();
    row.score = decoder_.number();
    row.distance = decoder_.number();
    row.content = decoder_.string();
    RowDecoder content(row.content);
    while (!content.at_end()) {
      if (is_shown(content.string())) ++row.field_count;
      static_cast<void>(content.string());
    }
    charge_steps(steps, row.field_count / 4);
    if (!decoder_.ok() || !content.ok() || std::isnan(row.rank.number) || std::isnan(row.distance)) return false;
    if (!command_.query.nearest) {
      keep(row);
      return true;
    }
    nearest_.insert(nearest_.end(), row);
    if (nearest_.size() > command_.query.nearest->count) nearest_.erase(std::prev(nearest_.end()));
    return true;
  }

  [[nodiscard]] bool is_shown(std::string_view name) const {
    return std::ranges::find(command_.hidden_fields, name) == command_.hidden_fields.end();
  }

  void keep(const SearchRow& row) {
    sorted_.insert(sorted_.end(), row);
    if (sorted_.size() > command_.offset + command_.limit) sorted_.erase(std::prev(sorted_.end()));
  }

  void write_map(resp::Writer& reply) const {
    reply.map(5);
    reply.simple("attributes");
    reply.array(0);
    reply.simple("format");
    reply.simple("STRING");
    reply.simple("results");
    reply.array(page_.size());
    const auto flags = {command_.with_scores, command_.with_payloads, command_.with_sort_keys, command_.with_content};
    for (const SearchRow& row : page_) {
      reply.map(2 + static_cast<std::size_t>(std::ranges::count(flags, true)));
      write_row(reply, row);
      reply.simple("values");
      reply.array(0);
    }
    reply.simple("total_results");
    reply.integer(static_cast<std::int64_t>(total_));
    reply.simple("warning");
    reply.array(0);
  }

  void write_row(resp::Writer& reply, const SearchRow& row) const {
    // Only RESP3 names the parts of a row.
    const auto begin = [&](bool is_wanted, std::string_view name) {
      if (is_wanted && reply.resp3()) reply.simple(name);
      return is_wanted;
    };
    if (begin(true, "id")) reply.bulk(row.rank.key);
    if (begin(command_.with_scores, "score")) reply.number(row.score);
    if (begin(command_.with_payloads, "payload")) reply.null();
    if (begin(command_.with_sort_keys, "sortkey")) write_sort_key(reply, row.rank);
    if (begin(command_.with_content, "extra_attributes")) {
      reply.map(row.field_count);
      for (RowDecoder content(row.content); !content.at_end();) {
        const std::string_view name = content.string();
        const std::string_view value = content.string();
        if (!is_shown(name)) continue;
        reply.bulk(name);
        reply.bulk(value);
      }
    }
  }

  void write_sort_key(resp::Writer& reply, const Rank& rank) const {
    if (!command_.has_sort_option || rank.is_missing) return reply.null();
    if (command_.sort_by == SearchCommand::SortBy::kText) return reply.bulk(std::string("$").append(rank.text));
    char text[1 + resp::kDoubleTextMax] = {'#'};
    const char* const end = std::to_chars(text + 1, std::end(text), rank.number, std::chars_format::general, 17).ptr;
    reply.bulk(std::string_view(text, end));
  }

  const SearchCommand& command_;
  std::vector<std::string> results_;
  std::size_t next_result_ = 0;
  RowDecoder decoder_{std::string_view()};
  std::uint64_t total_ = 0;
  std::uint64_t skipped_ = 0;  // the rows before the first one of `sorted_`
  // Rows move through these three in order. Without KNN they skip the first.
  std::multiset<SearchRow, ByDistance> nearest_;
  std::multiset<SearchRow, ByRank> sorted_;
  std::deque<SearchRow> page_;
};

}  // namespace

std::unique_ptr<Merge> begin_search_merge(const SearchCommand& command, std::vector<std::string> results) {
  return std::make_unique<SearchMerge>(command, std::move(results));
}

}  // namespace redraft::search
