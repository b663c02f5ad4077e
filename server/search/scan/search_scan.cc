#include <cmath>
#include <utility>

#include "server/search/index/index.h"
#include "server/search/index/index_data.h"
#include "server/search/rows/encoding.h"
#include "server/search/scan/matcher.h"
#include "server/search/scan/search_request.h"
#include "server/search/syntax.h"
#include "server/store/store.h"

namespace redraft::search {
namespace {

// A row is loaded within one slice, so its columns together get about a second.
constexpr std::size_t kRowStepsMax = std::size_t{1} << 24;
constexpr std::size_t kEncodeStepsPerBreath = 4000;

// Counts the hits, keeps the best of them, and loads those that the reply can need. A loaded row stays correct until
// the matcher withdraws its hit.
class SearchScan final : public Scan, private HitSink {
 public:
  SearchScan(const SearchCommand& command, bool is_sole) : command_(command) {
    if (is_sole) {
      offset_ = command.offset;
      count_ = command.limit;
    } else if (command.limit > 0) {
      // The merge finds the k nearest of all shards before it sorts, so it needs all of this shard's.
      count_ = command.query.nearest ? command.query.nearest->count : command.offset + command.limit;
    }
    work_.memory_max = command.memory_max;
    spare_ = 16 + (offset_ + count_) / 4;
    restart();
  }

  Result<Progress> advance(Index& index, const store::Store& store, std::size_t steps) override {
    store_ = &store;
    work_.breather = &index.data().breather();
    const Result<Progress> progress = matcher_->advance(index, store, steps, *this);
    if (!progress) return progress;
    static_cast<void>(best_->take_withdrawn());  // their rows are already cleared
    if (*progress == Progress::kDone && !best_->has_run_short()) load_rows(std::max<std::size_t>(steps, 1));
    if (work_.error) return *work_.error;
    if (*progress == Progress::kMore) return Progress::kMore;
    if (best_->has_run_short()) {
      spare_ *= 8;
      discard_hits();
      restart();
      return Progress::kMore;
    }
    return best_->is_prepared() ? Progress::kDone : Progress::kMore;
  }

  Progress encode(std::size_t steps) override {
    if (matcher_) {
      matcher_.reset();
      result_.count(total_);
      result_.count(best_->skipped_count());
    }
    const bool is_done = best_->drain([&](const BestHits::Entry& entry, bool is_on_page) {
      if (is_on_page) encode_row(entry);
      charge_steps(steps, 10 + entry.row.size() / 256);
      return steps > 0;
    });
    return is_done ? Progress::kDone : Progress::kMore;
  }

  std::string take_result() override {
    while (encode(kEncodeStepsPerBreath) == Progress::kMore) work_.breather->breathe();
    return result_.take();
  }

 private:
  void restart() {
    matcher_.emplace(command_.query, count_ > 0 && command_.needs_scores());
    best_.emplace(command_.order, offset_, count_, spare_);
    total_ = 0;
  }

  std::size_t add(const Hit& hit) override {
    ++total_;
    if (count_ == 0 || work_.error) return 0;
    work_.steps = 1;
    std::string text;
    const Rank rank = rank_of(hit, text);
    if (!best_->admits(rank)) return work_.steps;
    best_->add(rank, hit.id, hit.score, {hit.distances.begin(), hit.distances.end()});
    check_size(0);
    return work_.steps + 10;
  }

  bool counts_only(double score_max, std::string_view key) override {
    const bool is_by_score = command_.sort_by == SearchCommand::SortBy::kScore;
    if (count_ > 0 && (!is_by_score || best_->admits({.number = score_max, .key = key}))) return false;
    ++total_;
    return true;
  }

  void remove(DocumentId id) override {
    --total_;
    best_->remove(id);
  }

  Rank rank_of(const Hit& hit, std::string& text) {
    Rank rank{.key = hit.key};
    if (command_.sort_by == SearchCommand::SortBy::kScore) {
      rank.number = hit.score;
    } else if (command_.sort_by == SearchCommand::SortBy::kDistance) {
      rank.is_missing = std::isnan(hit.distances[command_.sort_position]);
      if (!rank.is_missing) rank.number = hit.distances[command_.sort_position];
    } else if (command_.sort_by == SearchCommand::SortBy::kNumber) {
      const std::span<const Cell> cells = hit.document->cells(command_.sort_position);
      rank.is_missing = cells.empty();
      if (!rank.is_missing) rank.number = cells[0].number;
    } else {
      const store::Key* key = find_key(hit.key);
      std::optional<std::string> value = key != nullptr ? command_.sort_loader->load_first(*key, &work_) : std::nullopt;
      rank.is_missing = !value;
      if (rank.is_missing) return rank;
      store::Steps steps(work_.breather);
      std::string scratch;
      text = command_.folds_sort_text ? std::string(fold_case(*value, scratch, steps)) : *std::move(value);
      rank.text = text;
    }
    return rank;
  }

  // Returns null, and ends the scan, if the owner of the index has missed a change.
  const store::Key* find_key(std::string_view name) {
    work_.steps += 6;
    const store::Key* key = store_->peek(0, name);
    if (key != nullptr && (key->type() == store::Type::kHash || key->type() == store::Type::kJson)) return key;
    work_.error = {ErrorCode::kCorrupt, "ERR the search index is out of date for key " + quoted_excerpt(name)};
    return nullptr;
  }

  void check_size(std::size_t more) {
    const std::size_t bytes = best_->text_bytes() + more;
    if (bytes > kResultBytesMax) work_.error = over_limit("the result", kResultBytesMax, "bytes");
    if (bytes > command_.memory_max.bytes) work_.error = command_.memory_max.error();
  }

  void load_rows(std::size_t steps) {
    while (!work_.error) {
      BestHits::Entry* entry = best_->take_unprepared(steps);
      if (entry == nullptr) break;
      work_.steps = 2;
      if (command_.with_content) best_->set_row(*entry, load_row(*entry));
      charge_steps(steps, work_.steps);
    }
  }

  std::string load_row(const BestHits::Entry& entry) {
    const store::Key* key = find_key(entry.rank.key);
    if (key == nullptr) return {};
    RowEncoder row;
    store::Steps steps(work_.breather);
    const auto append = [&](std::string_view name, std::string_view value) {
      check_size(row.size() + name.size() + value.size());
      if (work_.error) return;
      steps.step(value.size());
      row.string(name);
      row.string(value);
    };
    for (const SearchCommand::Column& column : command_.columns) {
      if (work_.steps > kRowStepsMax) work_.error = invalid_input("ERR RETURN needs too many steps for a single row");
      if (work_.error) break;
      if (column.loader) {
        if (const std::optional<std::string> value = column.loader->load(*key, &work_)) append(column.name, *value);
      } else if (!std::isnan(entry.distances[column.distance])) {
        append(column.name, format_number(entry.distances[column.distance]));
      }
    }
    if (command_.loads_all) load_all(*key, command_.dialect, append, &work_);
    return row.take();
  }

  void discard_hits() {
    store::Steps steps(work_.breather);
    best_->drain([&](const BestHits::Entry& entry, bool /*is_on_page*/) {
      steps.step(entry.row.size());
      return true;
    });
  }

  void encode_row(const BestHits::Entry& entry) {
    result_.string(entry.rank.key);
    result_.count(entry.rank.is_missing ? 1 : 0);
    result_.number(entry.rank.number);
    result_.string(entry.rank.text);
    result_.number(entry.score);
    result_.number(command_.query.nearest ? entry.distances[0] : 0);
    result_.string(entry.row);
  }

  const SearchCommand& command_;
  std::size_t offset_ = 0;
  std::size_t count_ = 0;
  std::size_t spare_ = 0;
  std::optional<Matcher> matcher_;
  std::optional<BestHits> best_;
  std::uint64_t total_ = 0;
  const store::Store* store_ = nullptr;
  LoadWork work_;
  RowEncoder result_;
};

}  // namespace

std::unique_ptr<Scan> begin_search_scan(const SearchCommand& command, bool is_sole) {
  return std::make_unique<SearchScan>(command, is_sole);
}

}  // namespace redraft::search
