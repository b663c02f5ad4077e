#include "server/regex/matcher.h"

#include <algorithm>
#include <tuple>
#include <utility>

namespace redraft::regex {
namespace {

Neighbor neighbor_of(std::uint32_t code) {
  if (code == '\n') return Neighbor::kNewline;
  const bool is_letter = (code >= 'a' && code <= 'z') || (code >= 'A' && code <= 'Z');
  return is_letter || (code >= '0' && code <= '9') || code == '_' ? Neighbor::kWord : Neighbor::kOther;
}

}  // namespace

bool Matcher::Paths::operator<(const Paths& other) const {
  if (hash != other.hash) return hash < other.hash;
  return std::tie(before, instructions) < std::tie(other.before, other.instructions);
}

Matcher::Matcher(const Program& program, std::size_t cache_bytes, Spend spend)
    : program_(&program),
      cache_bytes_max_(cache_bytes),
      spend_(std::move(spend)),
      steps_(50 + program.instructions.size() / 8),
      columns_(program.class_starts.size() + 1),
      visited_in_(program.instructions.size()) {
  clear_cache();
}

bool Matcher::occurs_in(std::string_view text) {
  constexpr std::size_t kSliceBytes = 16 << 10;
  constexpr std::uint64_t kUnreportedMax = 4096;
  std::uint32_t state = 0;
  while (state < kFound) {
    std::string_view slice = text.substr(0, kSliceBytes);
    const std::size_t offered = slice.size();
    state = follow_cached(state, slice);
    text.remove_prefix(offered - slice.size());
    steps_ += 1 + (offered - slice.size()) / 4;
    const std::size_t column = text.empty() ? columns_ - 1 : take_class(text);
    state = table_[state + column] != kUnknown ? table_[state + column] : transition(state, column);
    if ((state >= kFound || steps_ >= kUnreportedMax) && !spend_(std::exchange(steps_, 0))) return false;
  }
  return state == kFound;
}

std::uint32_t Matcher::follow_cached(std::uint32_t state, std::string_view& text) const {
  const unsigned single_byte_max = program_->dialect == Dialect::kBytes ? 0xff : 0x7f;
  const std::uint8_t* const classes = program_->class_of_small_code.data();
  std::size_t at = 0;
  for (; at < text.size(); ++at) {
    const std::uint32_t* const row = table_.data() + state;
    const auto next_state = [&] {
      const auto byte = static_cast<unsigned char>(text[at]);
      return byte <= single_byte_max ? row[classes[byte]] : kUnknown;
    };
    // Most characters leave the state as it is. In this loop, a lookup need not wait for the one before it.
    std::uint32_t next = next_state();
    while (next == state && at + 1 < text.size()) {
      ++at;
      next = next_state();
    }
    if (next >= kFound) break;
    state = next;
  }
  text.remove_prefix(at);
  return state;
}

std::size_t Matcher::take_class(std::string_view& text) const {
  if (program_->dialect == Dialect::kBytes) {
    const auto byte = static_cast<unsigned char>(text.front());
    text.remove_prefix(1);
    return program_->class_of_small_code[byte];
  }
  const std::vector<std::uint32_t>& starts = program_->class_starts;
  return static_cast<std::size_t>(std::ranges::upper_bound(starts, take_utf8(text)) - starts.begin()) - 1;
}

std::uint32_t Matcher::transition(std::uint32_t state, std::size_t column) {
  constexpr std::size_t kSortedMax = 64;
  const bool at_end = column == columns_ - 1;
  const std::uint32_t code = at_end ? 0 : program_->class_starts[column];
  if (advance(*paths_of_row_[state / columns_], code, at_end ? Neighbor::kEdge : neighbor_of(code))) {
    return table_[state + column] = kFound;
  }
  if (at_end || (program_->is_anchored && next_.instructions.empty())) return table_[state + column] = kNotFound;
  // Sorting gives equal sets the same state. For a large set it would cost more than it saves.
  if (next_.instructions.size() <= kSortedMax) std::ranges::sort(next_.instructions);
  next_.hash = 0;
  for (const std::uint32_t at : next_.instructions) next_.hash = next_.hash * 33 + at;
  if (cache_bytes_ > cache_bytes_max_) {
    clear_cache();
    return state_of(next_);
  }
  const std::uint32_t next = state_of(next_);
  return table_[state + column] = next;
}

bool Matcher::advance(const Paths& paths, std::uint32_t code, Neighbor after) {
  using Type = Instruction::Type;
  const std::int32_t position = position_bit(paths.before, after);
  ++round_;
  next_.before = program_->looks_behind ? after : Neighbor::kOther;  // saves states
  next_.instructions.clear();
  open_ = paths.instructions;
  open_.push_back(0);  // a match can begin at every position
  steps_ += 20;
  while (!open_.empty()) {
    std::uint32_t at = open_.back();
    open_.pop_back();
    while (std::exchange(visited_in_[at], round_) != round_) {
      ++steps_;
      const auto [type, operand] = program_->instructions[at];
      if (type == Type::kMatch) return true;
      if (type == Type::kConsume) {
        if (program_->sets[static_cast<std::size_t>(operand)].contains(code)) next_.instructions.push_back(at + 1);
        break;
      }
      if (type == Type::kAssert && (operand & position) == 0) break;
      if (type == Type::kFork) open_.push_back(at + 1);
      at += type == Type::kAssert ? 1 : static_cast<std::uint32_t>(operand);
    }
  }
  return false;
}

std::uint32_t Matcher::state_of(const Paths& paths) {
  constexpr std::size_t kNominalStateBytes = 128;
  const auto [known, is_new] = states_.try_emplace(paths, static_cast<std::uint32_t>(table_.size()));
  if (is_new) {
    paths_of_row_.push_back(&known->first);
    table_.resize(table_.size() + columns_, kUnknown);
    cache_bytes_ += kNominalStateBytes + 4 * (columns_ + paths.instructions.size());
    steps_ += columns_ / 16;
  }
  return known->second;
}

// The first row is always the state at the start of a text.
void Matcher::clear_cache() {
  table_.clear();
  states_.clear();
  paths_of_row_.clear();
  cache_bytes_ = 0;
  state_of({});
}

}  // namespace redraft::regex
