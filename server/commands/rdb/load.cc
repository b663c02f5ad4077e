#include <algorithm>
#include <cmath>
#include <utility>

#include "resp/number.h"
#include "server/commands/memory/memory_demand.h"
#include "server/commands/rdb/arrays.h"
#include "server/commands/rdb/compact_hash.h"
#include "server/commands/rdb/listpack.h"
#include "server/commands/rdb/module_values.h"
#include "server/commands/rdb/old_forms.h"
#include "server/commands/rdb/skip.h"
#include "server/commands/rdb/streams.h"
#include "server/commands/rdb/values.h"

namespace redraft::rdb {
namespace {

constexpr std::uint64_t kContainerPlain = 1;
constexpr std::uint64_t kContainerPacked = 2;
constexpr std::uint64_t kLatestDeadline = (std::uint64_t{1} << 48) - 1;  // of a field

// What is being made of a value, and with what it is read. Functions answer false when the bytes do not fit.
class Loader {
 public:
  Loader(store::Store& store, Reader& from, store::Breather& breather, std::uint8_t level)
      : store_(store), from_(from), steps_(breather), level_(level) {}

  [[nodiscard]] bool load(ValueType type, Loaded& into) {
    switch (type) {
      case ValueType::kString:
        return load_string(into);
      case ValueType::kList:
      case ValueType::kListZiplist:
      case ValueType::kListQuicklist:
      case ValueType::kListQuicklist2:
        return make(into, [&](store::List& list) { return load_list(type, list); });
      case ValueType::kSet:
      case ValueType::kSetIntset:
      case ValueType::kSetListpack:
        return make(into, [&](store::Set& set) { return load_set(type, set); });
      case ValueType::kHash:
      case ValueType::kHashZipmap:
      case ValueType::kHashZiplist:
      case ValueType::kHashListpack:
        return make(into, [&](store::Hash& hash) { return load_hash(type, hash); });
      case ValueType::kHashDeadlinesEarly:
      case ValueType::kHashListpackDeadlinesEarly:
      case ValueType::kHashDeadlines:
      case ValueType::kHashListpackDeadlines:
      case ValueType::kHashOfValkey:
        if (!has(Feature::kRedis74Payloads, level_)) return false;
        return make(into, [&](store::Hash& hash) { return load_hash_with_deadlines(type, hash); });
      case ValueType::kSortedSetText:
      case ValueType::kSortedSet:
      case ValueType::kSortedSetZiplist:
      case ValueType::kSortedSetListpack:
        return make(into, [&](store::SortedSet& sorted) { return load_sorted_set(type, sorted); });
      case ValueType::kStreamListpacks:
      case ValueType::kStreamListpacks2:
      case ValueType::kStreamListpacks3:
        return load_stream(store_, type, from_, steps_, level_, into.object);
      case ValueType::kStreamListpacks4:
      case ValueType::kStreamListpacks5:
        return has(Feature::kRedis74Payloads, level_) && load_stream(store_, type, from_, steps_, level_, into.object);
      case ValueType::kArray:
        return has(Feature::kArrays, level_) && load_array(store_, from_, steps_, into.object);
    }
    return false;
  }

 private:
  template <class Fill>
  bool make(Loaded& into, Fill fill) {
    using Made = typename FillArgument<Fill>::Type;
    auto made = store_.make_object<Made>();
    if (!fill(*made) || !from_.ok() || made->held() == 0) return false;
    into.object = std::move(made);
    return true;
  }
  template <class Fill>
  struct FillArgument : FillArgument<decltype(&Fill::operator())> {};
  template <class Class, class Argument>
  struct FillArgument<bool (Class::*)(Argument&) const> {
    using Type = Argument;
  };

  // Calls visit(element) for everything in a packed form; false when that or `visit` does not like it.
  template <class Form, class Visit>
  bool each_packed(Visit visit) {
    std::string blob_scratch;
    const std::string_view blob = from_.string(blob_scratch);
    if (!from_.ok()) return false;
    Form form(blob);
    std::string_view element;
    while (form.next(element, scratch_)) {
      if (!visit(element)) return false;
      steps_.step(element.size());
    }
    return form.ok();
  }
  // The same for elements that lie there one by one.
  template <class Visit>
  bool each_plain(Visit visit) {
    for (std::uint64_t left = from_.count(); left > 0; --left) {
      const std::string_view element = from_.string(scratch_);
      if (!from_.ok() || !visit(element)) return false;
      steps_.step(element.size());
    }
    return from_.ok();
  }
  // Pairs of a packed form. The first of a pair is kept until its second comes.
  template <class Form, class Visit>
  bool each_packed_pair(Visit visit) {
    std::string first;
    bool has_first = false;
    const bool read = each_packed<Form>([&](std::string_view element) {
      if (!std::exchange(has_first, !has_first)) {
        first = element;
        return true;
      }
      return visit(std::string_view(first), element);
    });
    return read && !has_first;
  }

  // An element of a table takes several times the memory that it has in a packed form.
  bool spend_element() { return from_.spend(commands::kNominalElementBytes); }

  bool load_string(Loaded& into) {
    const std::string_view bytes = from_.string(scratch_);
    if (bytes.size() <= store::Key::kInlineMax) {
      into.string = bytes;
    } else {
      auto pages = store_.make_object<store::LongString>();
      pages->write(0, bytes);
      into.object = std::move(pages);
    }
    return from_.ok();
  }

  bool load_list(ValueType type, store::List& list) {
    const auto push = [&list](std::string_view element) {
      list.push_back(element);
      return true;
    };
    if (type == ValueType::kList) return each_plain(push);
    if (type == ValueType::kListZiplist) return each_packed<ZiplistReader>(push);
    for (std::uint64_t left = from_.count(); left > 0; --left) {
      const std::size_t before = list.size();
      if (type == ValueType::kListQuicklist) {
        if (!each_packed<ZiplistReader>(push)) return false;
      } else {
        const std::uint64_t container = from_.length();
        if (container == kContainerPlain) {
          const std::string_view element = from_.string(scratch_);
          list.push_back(element);
          steps_.step(element.size());
        } else if (container != kContainerPacked || !each_packed<ListpackReader>(push)) {
          return false;
        }
      }
      if (!from_.ok() || list.size() == before) return false;
    }
    return true;
  }

  bool load_set(ValueType type, store::Set& set) {
    const auto add = [&](std::string_view member) { return spend_element() && set.add(member); };
    if (type == ValueType::kSet) return each_plain(add);
    return type == ValueType::kSetIntset ? each_packed<IntsetReader>(add) : each_packed<ListpackReader>(add);
  }

  bool load_hash(ValueType type, store::Hash& hash) {
    const auto set = [&](std::string_view field, std::string_view value) {
      return spend_element() && hash.set(field, value);
    };
    if (type == ValueType::kHashZipmap) {
      return has(Feature::kRedis8Payloads, level_) ? each_packed_pair<StrictZipmapReader>(set)
                                                   : each_packed_pair<ZipmapReader>(set);
    }
    if (type == ValueType::kHashZiplist) return each_packed_pair<ZiplistReader>(set);
    if (type == ValueType::kHashListpack) return each_packed_pair<ListpackReader>(set);
    std::uint64_t left = from_.count(2);
    hash.expect(left);
    std::string value_scratch;
    for (; left > 0; --left) {
      const std::string_view field = from_.string(scratch_);
      const std::string_view value = from_.string(value_scratch);
      if (!from_.ok() || !set(field, value)) return false;
      steps_.step(value.size());
    }
    return true;
  }

  // `wall_ms` 0 is none. One that has passed is still an expired field, which the store frees and tells of.
  bool set_field(store::Hash& hash, std::string_view field, std::string_view value, std::uint64_t wall_ms) {
    if (wall_ms > kLatestDeadline || hash.contains(field) || !spend_element()) return false;
    if (wall_ms == 0) {
      hash.set(field, value);
      // The field may have replaced the only expiring one. The expiry index cannot list a hash with an empty set.
      if (hash.expires() && hash.expiring().held() == 0) hash.drop_expiring();
      return true;
    }
    hash.set_until(field, value, static_cast<std::uint64_t>(store_.from_wall_ms(static_cast<std::int64_t>(wall_ms))));
    return true;
  }

  bool load_hash_with_deadlines(ValueType type, store::Hash& hash) {
    if (type == ValueType::kHashOfValkey) return load_hash_of_valkey(hash);
    const bool has_earliest = type == ValueType::kHashDeadlines || type == ValueType::kHashListpackDeadlines;
    const auto earliest = has_earliest ? from_.little<std::uint64_t>() : 1;
    const bool packed = type == ValueType::kHashListpackDeadlines || type == ValueType::kHashListpackDeadlinesEarly;
    if (packed) return load_packed_deadlines(hash);
    std::uint64_t left = from_.count(3);
    hash.expect(left);
    std::string value_scratch;
    for (; left > 0; --left) {
      const std::uint64_t distance = from_.length();
      const std::string_view field = from_.string(scratch_);
      const std::string_view value = from_.string(value_scratch);
      if (!from_.ok() || std::max(earliest, distance) > kLatestDeadline) return false;
      if (!set_field(hash, field, value, distance == 0 ? 0 : earliest + distance - 1)) return false;
      steps_.step(value.size());
    }
    return true;
  }

  // Field, value and deadline in turn.
  bool load_packed_deadlines(store::Hash& hash) {
    std::string blob_scratch;
    ListpackReader form(from_.string(blob_scratch));
    std::string value_scratch;
    std::int64_t wall_ms = 0;
    while (from_.ok() && !form.at_end()) {
      std::string_view field;
      std::string_view value;
      const bool read = form.next(field, scratch_) && form.next(value, value_scratch) && form.next_integer(wall_ms);
      if (!read || wall_ms < 0 || !set_field(hash, field, value, static_cast<std::uint64_t>(wall_ms))) return false;
      steps_.step(value.size());
    }
    return from_.ok() && form.ok();
  }

  bool load_hash_of_valkey(store::Hash& hash) {
    std::uint64_t left = from_.count(10);
    hash.expect(left);
    std::string value_scratch;
    for (; left > 0; --left) {
      const std::string_view field = from_.string(scratch_);
      const std::string_view value = from_.string(value_scratch);
      const auto wall_ms = from_.little<std::uint64_t>();
      const bool lasts = wall_ms == ~std::uint64_t{0};
      if (!from_.ok() || !set_field(hash, field, value, lasts ? 0 : std::max<std::uint64_t>(wall_ms, 1))) return false;
      steps_.step(value.size());
    }
    return true;
  }

  bool load_sorted_set(ValueType type, store::SortedSet& sorted) {
    const auto set = [&](std::string_view member, double score) {
      return !std::isnan(score) && spend_element() && sorted.set(member, score);
    };
    const auto set_text = [&set](std::string_view member, std::string_view score) {
      const std::optional<double> value = resp::parse_double(score);
      return value && set(member, *value);
    };
    if (type == ValueType::kSortedSetZiplist) return each_packed_pair<ZiplistReader>(set_text);
    if (type == ValueType::kSortedSetListpack) return each_packed_pair<ListpackReader>(set_text);
    std::uint64_t left = from_.count(2);
    sorted.expect(left);
    for (; left > 0; --left) {
      const std::string_view member = from_.string(scratch_);
      const double score = type == ValueType::kSortedSet ? from_.binary_double() : from_.text_double();
      if (!from_.ok() || !set(member, score)) return false;
      steps_.step();
    }
    return true;
  }

  store::Store& store_;
  Reader& from_;
  store::Steps steps_;
  std::uint8_t level_;
  std::string scratch_;
};

}  // namespace

Result<Loaded> load_value(store::Store& store, std::uint8_t type, Reader& from, store::Breather& breather,
                          std::uint8_t level) {
  if (has(Feature::kRedis8Payloads, level) && CompactHashes::is_type(type)) {
    const std::string hash = CompactHashes().read(type, from, breather).value_or("");
    Reader plain(hash, &breather);
    return load_value(store, static_cast<std::uint8_t>(ValueType::kHash), plain, breather, level);
  }
  Loaded loaded;
  if (has(Feature::kModules, level) && type == kModule2) {
    loaded.object = load_module_value(store, from, breather);
    if (loaded.object != nullptr) return loaded;
  }
  Loader loader(store, from, breather, level);
  if (loader.load(static_cast<ValueType>(type), loaded)) return loaded;
  from.fail();
  return Error{ErrorCode::kCorrupt, "Bad data format"};
}

}  // namespace redraft::rdb
