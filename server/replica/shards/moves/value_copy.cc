#include "server/replica/shards/moves/value_copy.h"

#include <algorithm>
#include <bit>
#include <deque>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "server/commands/feature_level.h"
#include "server/commands/shards/value_parts.h"
#include "server/replica/shards/moves/stream_copy.h"
#include "server/store/array.h"
#include "server/store/bloom.h"
#include "server/store/json.h"

namespace redraft::replica {

namespace {

using commands::put_edit;
using commands::ValueEdit;

// Walks a document's pages as List::Cursor walks elements.
struct PageCursor {
  const json::Pages& pages;
  std::size_t number;

  [[nodiscard]] bool valid() const { return number < pages.count(); }
  [[nodiscard]] std::string_view value() const { return pages[number].text(); }
  void next() { ++number; }
  void previous() { --number; }
};

store::List::Cursor cursor_at(const store::List& list, std::size_t index) {
  return list.cursor(index);
}
PageCursor cursor_at(const store::Json& document, std::size_t index) {
  return {document.pages(), index};
}

// The target has one contiguous range of the list. That range grows toward both ends, and changes inside it are
// repeated there. A JSON document is copied as the list of its pages.
template <class List>
class ListCopy final : public ValueCopy {
 public:
  explicit ListCopy(const List& list) : list_(list) {}

  void list_inserted(const store::Object& /*value*/, std::size_t index, std::string_view element) override {
    if (index <= first_) {
      ++first_;
    } else if (index < first_ + count_) {
      changes_.push_back({index - first_, 0, std::string(element)});
      ++count_;
    }
  }

  void list_erased(const store::Object& /*value*/, std::size_t index, std::size_t count) override {
    const std::size_t begin = std::max(index, first_);
    const std::size_t end = std::min(index + count, first_ + count_);
    if (begin < end) {
      changes_.push_back({begin - first_, end - begin, {}});
      count_ -= end - begin;
    }
    if (index < first_) first_ -= std::min(count, first_ - index);
  }

  bool encode(store::Encoder& to, std::size_t bytes_max) override {
    for (; to.size() < bytes_max && backlog() != 0; changes_.pop_front()) {
      if (changes_.empty()) read_ahead(std::max(bytes_max, std::min(list_.memory() / kSeeks, kReadAheadBytesMax)));
      const Change& change = changes_.front();
      if (change.erased == 0) put_edit(to, ValueEdit::kListInsert).number(change.index).bytes(change.element);
      if (change.erased != 0) put_edit(to, ValueEdit::kListErase).number(change.index).number(change.erased);
    }
    return backlog() == 0;
  }

  [[nodiscard]] std::uint64_t backlog() const override { return changes_.size() + list_.held() - count_; }

  bool finish(store::Encoder& to, std::size_t /*bytes_max*/) override {
    if (list_.type() == store::Type::kJson) put_edit(to, ValueEdit::kJsonFromPages);
    return true;
  }

 private:
  struct Change {
    std::size_t index = 0;   // in the target's list
    std::size_t erased = 0;  // 0 if `element` is inserted
    std::string element;
  };

  // Finding an index takes time in proportion to the list's size, so each seek reads a share of the whole list.
  static constexpr std::size_t kSeeks = 256;
  static constexpr std::size_t kReadAheadBytesMax = std::size_t{4} << 20;

  // Extends the range by at least one element, unless it covers the list.
  void read_ahead(std::size_t bytes_max) {
    std::size_t bytes = 0;
    const auto add = [&](std::size_t index, std::string_view element) {
      changes_.push_back({index, 0, std::string(element)});
      bytes += sizeof(Change) + element.size();
      ++count_;
    };
    for (auto at = cursor_at(list_, first_ + count_); at.valid() && bytes < bytes_max; at.next())
      add(count_, at.value());
    if (first_ == 0 || bytes >= bytes_max) return;
    for (auto at = cursor_at(list_, first_ - 1); at.valid() && bytes < bytes_max; at.previous()) {
      add(0, at.value());
      --first_;
    }
  }

  const List& list_;
  std::size_t first_ = 0;  // the range that the target has once it has `changes_`
  std::size_t count_ = 0;
  std::deque<Change> changes_;
};

// Scans a hash, set or sorted set, and then sends the present state of each element that has changed.
class TableCopy final : public ValueCopy {
 public:
  explicit TableCopy(const store::Object& value) : value_(value) {}

  void element_changed(const store::Object& /*value*/, std::string_view name) override { changed_.emplace(name); }

  bool encode(store::Encoder& to, std::size_t bytes_max) override {
    while (!scanned_ && to.size() < bytes_max) {
      cursor_ = scan(to);
      scanned_ = cursor_ == 0;
    }
    while (!changed_.empty() && to.size() < bytes_max) put_element(to, changed_.extract(changed_.begin()).value());
    return scanned_ && changed_.empty();
  }

  [[nodiscard]] std::uint64_t backlog() const override { return changed_.size() + (scanned_ ? 0 : value_.size()); }

  // Removes the fields that have expired but are not freed yet, so that a shard with a slower clock does not revive
  // them.
  bool finish(store::Encoder& to, std::size_t bytes_max) override {
    if (!std::exchange(has_noted_expired_, true) && value_.expires()) {
      for (std::string& field : hash().expiring().due_names(value_.held())) changed_.insert(std::move(field));
    }
    return encode(to, bytes_max);
  }

 private:
  [[nodiscard]] const store::Hash& hash() const { return static_cast<const store::Hash&>(value_); }
  [[nodiscard]] const store::Set& set() const { return static_cast<const store::Set&>(value_); }
  [[nodiscard]] const store::SortedSet& sorted_set() const { return static_cast<const store::SortedSet&>(value_); }

  void put_field(store::Encoder& to, std::string_view field, std::optional<std::string_view> content) const {
    const std::uint64_t expiry_ms = content && value_.expires() ? hash().deadline_ms(field).value_or(0) : 0;
    put_edit(to, !content ? ValueEdit::kHashRemove : expiry_ms == 0 ? ValueEdit::kHashSet : ValueEdit::kHashSetUntil);
    to.bytes(field);
    if (content) to.bytes(*content);
    if (expiry_ms != 0) to.number(expiry_ms);
  }
  static void put_score(store::Encoder& to, std::string_view member, std::optional<double> score) {
    put_edit(to, score ? ValueEdit::kScoreSet : ValueEdit::kScoreRemove).bytes(member);
    if (score) to.number(std::bit_cast<std::uint64_t>(*score));
  }

  std::uint64_t scan(store::Encoder& to) const {
    if (value_.type() == store::Type::kHash) {
      return hash().scan(cursor_, 1,
                         [&](std::string_view field, std::string_view text) { put_field(to, field, text); });
    }
    if (value_.type() == store::Type::kSortedSet) {
      return sorted_set().scan(cursor_, 1,
                               [&](std::string_view member, double score) { put_score(to, member, score); });
    }
    return set().scan(cursor_, 1, [&](std::string_view member) { put_edit(to, ValueEdit::kSetAdd).bytes(member); });
  }

  void put_element(store::Encoder& to, std::string_view name) const {
    store::NumberText scratch;
    if (value_.type() == store::Type::kHash) return put_field(to, name, hash().get(name, scratch));
    if (value_.type() == store::Type::kSortedSet) return put_score(to, name, sorted_set().score(name));
    put_edit(to, set().contains(name) ? ValueEdit::kSetAdd : ValueEdit::kSetRemove).bytes(name);
  }

  const store::Object& value_;
  std::uint64_t cursor_ = 0;
  bool scanned_ = false;
  bool has_noted_expired_ = false;
  std::set<std::string> changed_;
};

// Sends a string from front to back, and then the blocks that were overwritten after they were sent.
class StringCopy final : public ValueCopy {
 public:
  explicit StringCopy(const store::LongString& string) : string_(string) {}

  void string_written(const store::Object& /*value*/, std::size_t offset, std::size_t count) override {
    if (offset >= sent_) return;
    const std::size_t end = std::min(offset + count, sent_);
    for (std::size_t block = offset / kBlockBytes; block * kBlockBytes < end; ++block) changed_.insert(block);
  }

  bool encode(store::Encoder& to, std::size_t bytes_max) override {
    while (sent_ < string_.size() && to.size() < bytes_max) sent_ += put_block(to, sent_);
    while (!changed_.empty() && to.size() < bytes_max) {
      put_block(to, changed_.extract(changed_.begin()).value() * kBlockBytes);
    }
    return sent_ == string_.size() && changed_.empty();
  }

  [[nodiscard]] std::uint64_t backlog() const override {
    return changed_.size() + (string_.size() - sent_) / kBlockBytes;
  }

 private:
  static constexpr std::size_t kBlockBytes = 4096;

  std::size_t put_block(store::Encoder& to, std::size_t offset) const {
    std::string bytes;
    string_.read(offset, kBlockBytes, bytes);
    put_edit(to, ValueEdit::kStringWrite).number(offset).bytes(bytes);
    return bytes.size();
  }

  const store::LongString& string_;
  std::size_t sent_ = 0;
  std::set<std::size_t> changed_;
};

// Sends the elements in the order of their indexes, and then the changes among those that were sent.
class ArrayCopy final : public ValueCopy {
 public:
  explicit ArrayCopy(const store::Array& array) : array_(array) {}

  void array_set(const store::Object& /*value*/, std::uint64_t index) override {
    if (index < unsent_) changed_.insert(index);
  }
  void array_erased(const store::Object& /*value*/, std::uint64_t first, std::uint64_t last) override {
    if (first < unsent_) erased_.emplace_back(first, std::min(last, store::Array::kIndexMax));
  }

  // The deletions come first, because the elements are sent as they are now.
  bool encode(store::Encoder& to, std::size_t bytes_max) override {
    for (; !erased_.empty() && to.size() < bytes_max; erased_.pop_front()) {
      put_edit(to, ValueEdit::kArrayErase).number(erased_.front().first).number(erased_.front().second);
    }
    if (!scanned()) {
      store::Array::Cursor at(array_, unsent_);
      while (to.size() < bytes_max && !scanned()) {
        unsent_ = at.next() ? at.index() + 1 : store::Array::kIndexMax + 1;
        if (!scanned() || array_.length() == unsent_) put_element(to, unsent_ - 1);
      }
    }
    while (!changed_.empty() && to.size() < bytes_max) put_element(to, changed_.extract(changed_.begin()).value());
    return scanned() && erased_.empty() && changed_.empty();
  }

  [[nodiscard]] std::uint64_t backlog() const override {
    return erased_.size() + changed_.size() + (scanned() ? 0 : array_.size());
  }

  bool finish(store::Encoder& to, std::size_t /*bytes_max*/) override {
    put_edit(to, ValueEdit::kArrayState).number(array_.next_index()).number(array_.slice_size());
    return true;
  }

 private:
  [[nodiscard]] bool scanned() const { return unsent_ > store::Array::kIndexMax; }
  void put_element(store::Encoder& to, std::uint64_t index) const {
    if (const auto element = array_.get(index)) put_edit(to, ValueEdit::kArraySet).number(index).bytes(*element);
  }

  const store::Array& array_;
  std::uint64_t unsent_ = 0;  // the first index that the scan has not passed
  std::set<std::uint64_t> changed_;
  std::deque<std::pair<std::uint64_t, std::uint64_t>> erased_;
};

// Sends a filter's shape, the pages that have a bit set, and then the blocks that have changed since they were sent.
class BloomCopy final : public ValueCopy {
 public:
  explicit BloomCopy(const store::Bloom& filter) : filter_(filter) {}

  void bloom_written(const store::Object& /*value*/, std::size_t layer, std::uint64_t offset,
                     std::size_t count) override {
    for (Place block{layer, offset - offset % kBlockBytes}; block.second < offset + count && block < unsent_;
         block.second += kBlockBytes) {
      changed_.insert(block);
    }
  }

  bool encode(store::Encoder& to, std::size_t bytes_max) override {
    const std::vector<store::BloomLayer>& layers = filter_.shape().layers;
    if (std::exchange(layers_sent_, layers.size()) != layers.size()) put_shape(to);
    for (std::size_t pages = 0; unsent_.first < layers.size() && to.size() < bytes_max; ++pages) {
      if (pages == kPagesPerPiece) return false;
      const std::string page = read(unsent_, store::Bloom::kPageBytes);
      if (page.find_first_not_of('\0') != std::string::npos) put_bytes(to, unsent_, page);
      unsent_.second += page.size();
      if (unsent_.second == layers[unsent_.first].bytes) unsent_ = {unsent_.first + 1, 0};
    }
    for (; !changed_.empty() && to.size() < bytes_max; changed_.erase(changed_.begin())) {
      put_bytes(to, *changed_.begin(), read(*changed_.begin(), kBlockBytes));
    }
    return unsent_.first == layers.size() && changed_.empty();
  }

  [[nodiscard]] std::uint64_t backlog() const override {
    return changed_.size() + (unsent_.first == filter_.shape().layers.size() ? 0 : filter_.units());
  }

  // The shape has the layers' counts of items.
  bool finish(store::Encoder& to, std::size_t /*bytes_max*/) override {
    put_shape(to);
    return true;
  }

 private:
  using Place = std::pair<std::size_t, std::uint64_t>;  // layer and offset

  static constexpr std::size_t kBlockBytes = 64;      // an item sets single bits all over the filter
  static constexpr std::size_t kPagesPerPiece = 256;  // empty pages take time, but no room in the piece

  [[nodiscard]] std::string read(const Place& place, std::uint64_t count) const {
    std::string bytes;
    filter_.read(place.first, place.second, std::min(count, filter_.shape().layers[place.first].bytes - place.second),
                 bytes);
    return bytes;
  }
  static void put_bytes(store::Encoder& to, const Place& place, std::string_view bytes) {
    put_edit(to, ValueEdit::kBloomWrite).number(place.first).number(place.second).bytes(bytes);
  }
  void put_shape(store::Encoder& to) const {
    put_edit(to, ValueEdit::kBloomShape).bytes(store::encode_bloom_shape(filter_.shape()));
  }

  const store::Bloom& filter_;
  std::size_t layers_sent_ = 0;
  Place unsent_;
  std::set<Place> changed_;
};

}  // namespace

bool ValueCopy::supports(const store::Object& value) {
  return value.type() == store::Type::kStream || value.type() == store::Type::kList || !value.small();
}

std::unique_ptr<ValueCopy> ValueCopy::of(const store::Store& store, const store::Object& value) {
  switch (value.type()) {
    case store::Type::kList:
      return std::make_unique<ListCopy<store::List>>(static_cast<const store::List&>(value));
    case store::Type::kJson:
      return std::make_unique<ListCopy<store::Json>>(static_cast<const store::Json&>(value));
    case store::Type::kString:
      return std::make_unique<StringCopy>(static_cast<const store::LongString&>(value));
    case store::Type::kStream:
      return make_stream_copy(store, static_cast<const store::Stream&>(value));
    case store::Type::kArray:
      return std::make_unique<ArrayCopy>(static_cast<const store::Array&>(value));
    case store::Type::kBloom:
      return std::make_unique<BloomCopy>(static_cast<const store::Bloom&>(value));
    default:
      return std::make_unique<TableCopy>(value);
  }
}

}  // namespace redraft::replica
