#include "server/replica/shards/moves/value_copy.h"

#include <algorithm>
#include <bit>
#include <deque>
#include <optional>
#include <set>
#include <string>

#include "server/commands/value_parts.h"

namespace redraft::replica {

namespace {

using commands::put_edit;
using commands::ValueEdit;

// The target has one contiguous range of the list. That range grows toward both ends, and changes inside it are
// repeated there.
class ListCopy final : public ValueCopy {
 public:
  explicit ListCopy(const store::List& list) : list_(list) {}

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

  [[nodiscard]] std::uint64_t backlog() const override { return changes_.size() + list_.size() - count_; }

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
    for (auto at = list_.cursor(first_ + count_); at.valid() && bytes < bytes_max; at.next()) add(count_, at.value());
    if (first_ == 0 || bytes >= bytes_max) return;
    for (auto at = list_.cursor(first_ - 1); at.valid() && bytes < bytes_max; at.previous()) {
      add(0, at.value());
      --first_;
    }
  }

  const store::List& list_;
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

 private:
  [[nodiscard]] const store::Hash& hash() const { return static_cast<const store::Hash&>(value_); }
  [[nodiscard]] const store::Set& set() const { return static_cast<const store::Set&>(value_); }
  [[nodiscard]] const store::SortedSet& sorted_set() const { return static_cast<const store::SortedSet&>(value_); }

  static void put_field(store::Encoder& to, std::string_view field, std::optional<std::string_view> content) {
    put_edit(to, content ? ValueEdit::kHashSet : ValueEdit::kHashRemove).bytes(field);
    if (content) to.bytes(*content);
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

// Sends a stream's entries in order, and repeats deletions and trimming. The consumer groups follow at the end.
class StreamCopy final : public ValueCopy {
 public:
  explicit StreamCopy(const store::Stream& stream) : stream_(stream), added_(stream.entries_added()) {}

  void entry_erased(const store::Object& /*value*/, store::StreamId id) override {
    if (id <= sent_) erased_.push_back(id);
  }

  bool encode(store::Encoder& to, std::size_t bytes_max) override {
    for (; !erased_.empty() && to.size() < bytes_max; erased_.pop_front()) {
      commands::put_stream_id(put_edit(to, ValueEdit::kStreamErase), erased_.front());
    }
    if (!erased_.empty()) return false;
    commands::put_stream_id(put_edit(to, ValueEdit::kStreamTrim).flag(stream_.size() == 0), stream_.first_entry());
    store::StreamId next = sent_;
    if (next.increment()) {
      for (store::Stream::Cursor cursor(stream_, next, store::kStreamIdMax); cursor.next();) {
        sent_ = cursor.id();
        const store::Stream::Fields fields = cursor.fields();
        commands::put_stream_id(put_edit(to, ValueEdit::kStreamAppend), sent_).number(fields.size());
        for (const std::string_view field : fields) to.bytes(field);
        if (to.size() >= bytes_max) return false;
      }
    }
    added_ = stream_.entries_added();
    return true;
  }

  [[nodiscard]] std::uint64_t backlog() const override {
    return erased_.size() + std::min<std::uint64_t>(stream_.entries_added() - added_, stream_.size());
  }

  void finish(const store::Store& store, store::Encoder& to, store::Breather& breather) override {
    commands::put_stream_state(store, stream_, to, breather);
  }

 private:
  const store::Stream& stream_;
  store::StreamId sent_;  // the last id that the target has got
  std::uint64_t added_;   // the stream's count of added entries when the target was last up to date
  std::deque<store::StreamId> erased_;
};

}  // namespace

bool ValueCopy::supports(const store::Object& value) {
  if (value.type() == store::Type::kStream) return !static_cast<const store::Stream&>(value).has_redis8_state();
  if (value.type() == store::Type::kList) return true;
  return store::record_of(value.type()).moves_in_parts && !value.expires() && !value.small();
}

std::unique_ptr<ValueCopy> ValueCopy::of(const store::Object& value) {
  switch (value.type()) {
    case store::Type::kList:
      return std::make_unique<ListCopy>(static_cast<const store::List&>(value));
    case store::Type::kString:
      return std::make_unique<StringCopy>(static_cast<const store::LongString&>(value));
    case store::Type::kStream:
      return std::make_unique<StreamCopy>(static_cast<const store::Stream&>(value));
    default:
      return std::make_unique<TableCopy>(value);
  }
}

}  // namespace redraft::replica
