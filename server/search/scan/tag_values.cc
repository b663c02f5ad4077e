#include <algorithm>
#include <set>
#include <utility>

#include "server/search/index/index.h"
#include "server/search/index/index_data.h"
#include "server/search/rows/encoding.h"
#include "server/search/scan/search_request.h"
#include "server/search/syntax.h"

namespace redraft::search {
namespace {

constexpr std::size_t kTagStepsPerYield = 4000;

// Copies a field's tags in order, and corrects the copy with the index's change log.
class TagValuesScan final : public Scan {
 public:
  TagValuesScan(std::size_t field, MemoryMax memory_max) : field_(field), memory_max_(memory_max) {}

  Result<Progress> advance(Index& index, const store::Store& store, std::size_t steps) override {
    IndexData& data = index.data();
    breather_ = &data.breather();
    const bool is_current = data.follow_clock(store, steps, seen_id_);
    seen_id_ = data.next_id();
    if (!is_current) return Progress::kMore;
    if (log_ == nullptr) {
      log_ = data.open_log();
      log_->tag_field = field_;
    }
    const Dictionary& dictionary = *data.fields()[field_].tags;
    store::Steps yields(data.breather());
    // Each new tag may lie ahead of the copy, so it pays for one more tag in this slice.
    std::size_t prepaid = log_->tags.size() + 1;
    for (const std::string& tag : std::exchange(log_->tags, {})) {
      yields.step(tag.size());
      if (dictionary.find(tag) != nullptr) {
        add(tag);
      } else if (tags_.erase(tag) > 0) {
        bytes_ -= tag.size();
      }
    }
    const SortedTerms& terms = dictionary.sorted();
    auto at = last_copied_ ? terms.upper_bound(std::string_view(*last_copied_)) : terms.begin();
    const std::size_t bytes_max = std::min(kResultBytesMax, memory_max_.bytes);
    for (; at != terms.end() && (steps > 0 || prepaid > 0) && bytes_ <= bytes_max; ++at) {
      charge_steps(prepaid > 0 ? prepaid : steps, prepaid > 0 ? 1 : 4 + (*at)->size / 256);
      last_copied_ = (*at)->text();
      add(*last_copied_);
    }
    if (bytes_ > memory_max_.bytes) return memory_max_.error();
    if (bytes_ > kResultBytesMax) return over_limit("the result", kResultBytesMax, "bytes");
    return at == terms.end() ? Progress::kDone : Progress::kMore;
  }

  Progress encode(std::size_t steps) override {
    log_.reset();
    for (steps = std::max<std::size_t>(steps, 1); steps > 0 && !tags_.empty(); tags_.erase(tags_.begin())) {
      charge_steps(steps, 2 + tags_.begin()->size() / 256);
      result_.string(*tags_.begin());
    }
    return tags_.empty() ? Progress::kDone : Progress::kMore;
  }

  std::string take_result() override {
    while (encode(kTagStepsPerYield) == Progress::kMore) breather_->breathe();
    return result_.take();
  }

 private:
  void add(const std::string& tag) {
    const std::size_t before = tags_.size();
    tags_.insert(tags_.end(), tag);
    if (tags_.size() > before) bytes_ += tag.size();
  }

  std::size_t field_;
  MemoryMax memory_max_;
  store::Breather* breather_ = nullptr;
  DocumentId seen_id_ = 0;
  std::shared_ptr<ChangeLog> log_;
  std::optional<std::string> last_copied_;
  std::set<std::string> tags_;
  std::size_t bytes_ = 0;
  RowEncoder result_;
};

// Merges the sorted lists of the shards into the items of the reply, which are the same in both protocols.
class TagValuesMerge final : public Merge {
 public:
  explicit TagValuesMerge(std::vector<std::string> results) : results_(std::move(results)) {
    for (const std::string& result : results_) decoders_.emplace_back(result);
    for (std::size_t shard = 0; shard < results_.size(); ++shard) read_next(shard);
  }

  Result<Progress> advance(std::size_t steps) override {
    resp::Writer items(items_, resp::Writer::Protocol::kResp2);
    for (steps = std::max<std::size_t>(steps, 1); steps > 0 && is_sound_ && !heads_.empty();) {
      const auto [tag, shard] = heads_.extract(heads_.begin()).value();
      charge_steps(steps, 3 + tag.size() / 256);
      read_next(shard);
      if (count_ > 0 && tag == last_) continue;
      items.bulk(tag);
      last_ = tag;
      ++count_;
    }
    if (!is_sound_) return malformed_partial_result();
    return heads_.empty() ? Progress::kDone : Progress::kMore;
  }

  void write(resp::Writer& reply, std::size_t /*rows_max*/) override {
    reply.set(count_);
    reply.raw(items_);
  }

 private:
  void read_next(std::size_t shard) {
    if (decoders_[shard].at_end()) return;
    heads_.emplace(decoders_[shard].string(), shard);
    is_sound_ = is_sound_ && decoders_[shard].ok();
  }

  std::vector<std::string> results_;
  std::vector<RowDecoder> decoders_;
  std::set<std::pair<std::string_view, std::size_t>> heads_;  // the next tag of each shard
  bool is_sound_ = true;
  std::string_view last_;
  std::size_t count_ = 0;
  std::string items_;
};

class TagValuesRequest final : public Request {
 public:
  explicit TagValuesRequest(std::size_t field) : field_(field) {}
  void limit_memory(MemoryMax max) override { memory_max_ = max; }
  [[nodiscard]] std::unique_ptr<Scan> begin_scan() const override {
    return std::make_unique<TagValuesScan>(field_, memory_max_);
  }
  [[nodiscard]] std::unique_ptr<Merge> begin_merge(std::vector<std::string> results) const override {
    return std::make_unique<TagValuesMerge>(std::move(results));
  }

 private:
  std::size_t field_;
  MemoryMax memory_max_;
};

}  // namespace

Result<std::unique_ptr<Request>> parse_tag_values(const Definition& definition, Arguments arguments) {
  if (arguments.size() != 3) return invalid_input("ERR wrong number of arguments for 'ft.tagvals' command");
  const std::optional<std::size_t> field = definition.find_field(arguments[2]);
  if (!field) return invalid_input("No such field");
  if (definition.fields[*field].kind != FieldKind::kTag) return invalid_input("Not a tag field");
  return std::unique_ptr<Request>(std::make_unique<TagValuesRequest>(*field));
}

}  // namespace redraft::search
