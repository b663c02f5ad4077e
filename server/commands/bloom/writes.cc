// BF.RESERVE, BF.ADD, BF.MADD and BF.INSERT.

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

#include "resp/number.h"
#include "server/commands/arguments.h"
#include "server/commands/bloom/access.h"
#include "server/commands/effects.h"
#include "server/commands/keyspace.h"
#include "server/commands/refusal.h"
#include "server/commands/table/bloom.h"

namespace redraft::commands {
namespace {

constexpr std::int64_t kBloomCapacityMax = std::int64_t{1} << 30;
constexpr std::int64_t kBloomExpansionMax = 32768;
constexpr double kBloomErrorRateMax = 0.25;  // Redis accepts a higher rate, and then uses this one

struct BloomOptions {
  [[nodiscard]] std::optional<store::BloomShape> shape() const {
    return store::BloomShape::sized_for(static_cast<std::uint64_t>(capacity), std::min(error_rate, kBloomErrorRateMax),
                                        scales ? static_cast<std::uint64_t>(expansion) : 0);
  }

  double error_rate = 0.01;
  std::int64_t capacity = 100;
  std::int64_t expansion = 2;
  bool scales = true;
  bool creates = true;
};

// The errors for an argument that is not a number, and for a number that is out of range.
struct BloomArgumentErrors {
  std::string_view malformed;
  std::string_view out_of_range = malformed;
};

bool refuse_bloom_argument(Context& context, std::string_view error) {
  context.reply.error(error);
  return false;
}

bool read_error_rate(Context& context, std::size_t at, const BloomArgumentErrors& errors, double& into) {
  const std::optional<double> rate = resp::parse_double(context.argument(at));
  if (!rate) return refuse_bloom_argument(context, errors.malformed);
  into = *rate;
  return (into > 0 && into < 1) || refuse_bloom_argument(context, errors.out_of_range);
}

bool read_bloom_integer(Context& context, std::size_t at, std::int64_t low, std::int64_t high,
                        const BloomArgumentErrors& errors, std::int64_t& into) {
  const std::optional<std::int64_t> number = integer_argument(context, at, errors.malformed);
  if (!number) return false;
  into = *number;
  return (into >= low && into <= high) || refuse_bloom_argument(context, errors.out_of_range);
}

bool parse_reserve_options(Context& context, BloomOptions& options) {
  constexpr BloomArgumentErrors kRate{"ERR bad error rate", "ERR error rate must be in the range (0.000000, 1.000000)"};
  constexpr BloomArgumentErrors kCapacity{"ERR bad capacity", "ERR capacity must be in the range [1, 1073741824]"};
  constexpr BloomArgumentErrors kExpansion{"ERR bad expansion", "ERR expansion must be in the range [0, 32768]"};
  if (!read_error_rate(context, 2, kRate, options.error_rate)) return false;
  if (!read_bloom_integer(context, 3, 1, kBloomCapacityMax, kCapacity, options.capacity)) return false;
  bool expands = false;
  for (std::size_t at = 4; at < context.argument_count(); ++at) {
    if (option_is(context, at, "nonscaling")) {
      options.scales = false;
    } else if (option_is(context, at, "expansion")) {
      if (++at == context.argument_count()) return refuse_bloom_argument(context, "ERR no expansion");
      if (!read_bloom_integer(context, at, 0, kBloomExpansionMax, kExpansion, options.expansion)) return false;
      expands = options.expansion != 0;
    } else if (!context.from_source) {  // Redis ignores unknown words here
      refuse_command(context, kSyntaxError);
      return false;
    }
  }
  return options.scales || !expands || refuse_bloom_argument(context, "Nonscaling filters cannot expand");
}

// Returns the position of the first item, or nothing after replying with an error.
std::optional<std::size_t> parse_insert_options(Context& context, BloomOptions& options) {
  for (std::size_t at = 2; at + 1 < context.argument_count(); ++at) {
    bool is_valid = true;
    if (option_is(context, at, "items")) return at + 1;
    if (option_is(context, at, "error")) {
      is_valid = read_error_rate(context, ++at, {"Bad error rate"}, options.error_rate);
    } else if (option_is(context, at, "capacity")) {
      is_valid = read_bloom_integer(context, ++at, 1, kBloomCapacityMax, {"Bad capacity"}, options.capacity);
    } else if (option_is(context, at, "expansion")) {
      is_valid = read_bloom_integer(context, ++at, 0, kBloomExpansionMax, {"Bad expansion"}, options.expansion);
    } else if (option_is(context, at, "nocreate")) {
      options.creates = false;
    } else if (option_is(context, at, "nonscaling")) {
      options.scales = false;
    } else if (context.argument(at).substr(0, 1).find_first_of("cCeEiInN") == 0) {  // Redis accepts abbreviations
      refuse_command(context, "Unknown argument received");
      is_valid = false;
    } else {
      is_valid = refuse_bloom_argument(context, "Unknown argument received");
    }
    if (!is_valid) return std::nullopt;
  }
  answer_wrong_arity(context);
  return std::nullopt;
}

enum class BloomReply : bool { kSingle, kArray };

// Adds the arguments from `first` on. If the filter cannot grow, the error is the reply for that item, and the
// remaining items get no reply.
void add_bloom_items(Context& context, const BloomOptions& options, std::size_t first, BloomReply form) {
  store::Bloom* filter = nullptr;
  if (!find_bloom_for_write(context, filter)) return;
  bool has_changed = filter == nullptr;
  if (filter == nullptr) {
    if (!options.creates) return context.reply.error(kBloomNotFound);
    filter = create_bloom(context, options.shape());
    if (filter == nullptr) return;
  }
  const resp::Writer::Deferred replies = context.reply.defer();
  Breaths breaths(context);
  std::size_t at = first;
  bool is_refused = false;
  for (; at < context.argument_count() && !is_refused; ++at) {
    breaths.step(context.argument(at).size() + bloom_lookup_cost(*filter));
    const store::BloomHash hash = store::BloomHash::of(context.argument(at));
    const bool is_new = !filter->contains(hash);
    is_refused = is_new && filter->is_full() && !grow_bloom(context, *filter);
    if (is_refused) continue;
    if (is_new) filter->add(hash);
    has_changed = has_changed || is_new;
    context.reply.boolean(is_new);
  }
  if (form == BloomReply::kArray) context.reply.end_array(replies, at - first);
  if (has_changed) bloom_changed(context, "bf.add");
  // A Redis replica has other limits, so it might have added the refused items.
  Effects* const effects = context.surroundings.effects();
  if (has_changed && is_refused && effects != nullptr) effects->send_value(context.db, context.argument(1));
}

}  // namespace

void bf_reserve(Context& context) {
  if (context.argument_count() > 7) return answer_wrong_arity(context);
  BloomOptions options;
  store::Bloom* filter = nullptr;
  if (!parse_reserve_options(context, options) || !find_bloom_for_write(context, filter)) return;
  if (filter != nullptr) return context.reply.error("ERR item exists");
  if (create_bloom(context, options.shape()) == nullptr) return;
  bloom_changed(context, "bf.reserve");
  context.reply.ok();
}

void bf_add(Context& context) {
  add_bloom_items(context, {}, 2, BloomReply::kSingle);
}

void bf_madd(Context& context) {
  add_bloom_items(context, {}, 2, BloomReply::kArray);
}

void bf_insert(Context& context) {
  BloomOptions options;
  const std::optional<std::size_t> first = parse_insert_options(context, options);
  if (first) add_bloom_items(context, options, *first, BloomReply::kArray);
}

}  // namespace redraft::commands
