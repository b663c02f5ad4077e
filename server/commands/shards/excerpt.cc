#include "server/commands/shards/excerpt.h"

#include <bit>
#include <optional>

#include "resp/reply_reader.h"
#include "server/commands/memory/nominal_size.h"
#include "server/commands/shards/key_transfer.h"
#include "server/store/stream.h"

// A stand-in is the real key's nominal size, its type, and the elements or group names. Each member of a sorted set is
// followed by its score's bits.

namespace redraft::commands {

namespace {

const Command* selecting_command(const std::vector<std::string>& selection) {
  const std::vector<std::string_view> words(selection.begin(), selection.end());
  const Command* const command = find_command(words);
  const bool fits = command != nullptr && command->is(kReadonly) && (command->categories & (kSortedSet | kGeo)) != 0;
  return fits ? command : nullptr;
}

class StandInWriter {
 public:
  StandInWriter(Context& context, const Excerpt& excerpt, std::uint64_t max_bytes)
      : context_(context), excerpt_(excerpt), max_bytes_(max_bytes), steps_(context.breather) {}

  // Returns nothing if a missing key stands in for this one.
  std::optional<std::string> write(const store::Key& key) {
    to_.number(nominal_size(context_, key)).number(static_cast<std::uint64_t>(key.type()));
    if (key.type() == store::Type::kList) add_ends(static_cast<const store::List&>(*key.object()));
    if (key.type() == store::Type::kSet) add_members(static_cast<const store::Set&>(*key.object()));
    if (key.type() == store::Type::kStream) add_groups(static_cast<const store::Stream&>(*key.object()));
    if (key.type() == store::Type::kSortedSet) {
      const auto& set = static_cast<const store::SortedSet&>(*key.object());
      const bool selects = !excerpt_.selection.empty() && context_.db == excerpt_.selection_db;
      selects ? add_selected(set) : add_made_up(true);
      for (const std::string& name : excerpt_.names) add_scored(set, name);
      if (count_ == 0) return std::nullopt;
    }
    return to_.take();
  }

 private:
  [[nodiscard]] bool has_room() const { return to_.size() <= max_bytes_; }
  void add(std::string_view element) {
    to_.bytes(element);
    ++count_;
    steps_.step(element.size());
  }
  void add_scored(const store::SortedSet& set, std::string_view member) {
    const std::optional<double> score = set.score(member);
    if (!score) return;
    add(member);
    to_.number(std::bit_cast<std::uint64_t>(*score));
  }

  void add_ends(const store::List& list) {
    const auto add_range = [&](std::uint64_t first, std::uint64_t count) {
      if (count == 0) return;
      for (auto at = list.cursor(first); count-- > 0 && has_room(); at.next()) add(at.value());
    };
    add_range(0, excerpt_.head);
    add({});
    add_range(list.size() - excerpt_.tail, excerpt_.tail);
  }

  // Adds more members than the pops can take, with names that the request does not ask about.
  void add_made_up(bool with_scores) {
    for (std::uint64_t number = 0; count_ <= excerpt_.head + excerpt_.tail && has_room(); ++number) {
      const std::string member = std::to_string(number);
      if (excerpt_.names.contains(member)) continue;
      add(member);
      if (with_scores) to_.number(0);
    }
  }

  void add_members(const store::Set& set) {
    add_made_up(false);
    for (const std::string& name : excerpt_.names) {
      if (set.contains(name)) add(name);
    }
  }

  void add_groups(const store::Stream& stream) {
    for (const std::string& name : excerpt_.names) {
      if (stream.find_group(name) != nullptr) add(name);
    }
  }

  // If the read fails, so does the command on the stand-in. FROMMEMBER fails only if the key exists.
  void add_selected(const store::SortedSet& set) {
    const std::vector<std::string_view> words(excerpt_.selection.begin(), excerpt_.selection.end());
    context_.command = selecting_command(excerpt_.selection);
    context_.arguments = words;
    if (arity_fits(*context_.command, words.size())) context_.command->handler(context_);
    const std::string reply = std::exchange(context_.reply.out(), {});
    context_.arguments = {};
    std::string_view rest = std::string_view(reply).substr(reply.find('\n') + 1);
    for (resp::ReplyRead read; has_room(); rest.remove_prefix(read.consumed)) {
      read = resp::read_reply(rest);
      if (read.outcome != resp::ReplyRead::Outcome::kReply) break;
      add_scored(set, read.reply.text);
    }
    if (count_ != 0 || excerpt_.names.empty()) return;
    set.visit(0, 1, false, [&](std::string_view member, double /*score*/) { return add_scored(set, member), true; });
  }

  Context& context_;
  const Excerpt& excerpt_;
  std::uint64_t max_bytes_;
  store::Steps steps_;
  store::Encoder to_;
  std::uint64_t count_ = 0;
};

}  // namespace

bool Excerpt::covers(const store::Key& key) const {
  const store::Type type = key.type();
  if ((whole_types & type_bit(type)) != 0) return true;
  // The request may empty a value that has no more elements than it can remove.
  if (type == store::Type::kList) return key.size() <= head || key.size() - head <= tail;
  const bool has_members = type == store::Type::kSet || (type == store::Type::kSortedSet && selection.empty());
  return has_members && key.size() <= head + tail + names.size();
}

bool Excerpt::well_formed() const {
  return selection.empty() || selecting_command(selection) != nullptr;
}

void encode_excerpt(Context& context, const store::Key& key, const Excerpt& excerpt, std::uint64_t max_bytes,
                    store::Encoder& to) {
  const std::optional<std::string> stand_in = StandInWriter(context, excerpt, max_bytes).write(key);
  if (stand_in) encode_stand_in(context.db, key, *stand_in, to);
}

}  // namespace redraft::commands
