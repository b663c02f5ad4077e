#pragma once

#include <cstddef>
#include <cstdint>
#include <forward_list>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "server/commands/context.h"
#include "server/commands/read_meter.h"
#include "server/json/edits.h"
#include "server/json/parse.h"
#include "server/json/path.h"
#include "server/store/json.h"

namespace redraft::commands {

inline constexpr std::string_view kNoSuchDocument = "ERR could not perform this operation on a key that doesn't exist";
inline constexpr std::string_view kOnlyAtRoot = "ERR new objects must be created at the root";

using OptionalDocument = std::optional<store::JsonView>;

// A path argument.
struct JsonPath : json::Path {
  std::string_view text;
  // Returns the error for a path without a match. `detail` follows the words "does not exist".
  [[nodiscard]] std::string missing(std::string_view detail = {}) const;
};

// Returns the type as JSON.TYPE names it.
[[nodiscard]] std::string_view json_type_name(const json::Value& value);
[[nodiscard]] std::string wrong_json_type(std::string_view expected, const json::Value& found);

// One run of a JSON command: its arguments, its budget of steps, and its access to keys. A function that returns false
// or nothing has replied with an error.
class JsonCall {
 public:
  static constexpr std::uint64_t kWorkPerStep = 2 * kScanWork;
  // A measured read that uses up its steps has enough work to count as long, so no client gets that error.
  [[nodiscard]] static std::uint64_t steps_max(const Context& context) {
    return context.meter == nullptr ? json::Path::kStepsMax : ReadMeter::kSteps / kWorkPerStep;
  }

  explicit JsonCall(Context& of) : context(of), budget(steps_max(of), [&of] { of.breather.breathe(); }) {}
  ~JsonCall() { context.work += kWorkPerStep * budget.spent(); }

  // Parses argument `i`, or returns the legacy root if there are fewer arguments.
  [[nodiscard]] std::optional<JsonPath> path(std::size_t i);
  // Parses argument `i`. The text lives as long as this object.
  [[nodiscard]] std::optional<json::Parsed> value(std::size_t i);
  // Replies with the arity error if there are more than `count` arguments.
  [[nodiscard]] bool has_at_most(std::size_t count);
  // Replies with the status's error, if it has one.
  [[nodiscard]] bool check(const Status& status);

  // These functions leave `document` empty if the key does not exist.
  [[nodiscard]] bool find(std::string_view key, OptionalDocument& document);
  [[nodiscard]] bool find_for_change(std::string_view key, OptionalDocument& document);

  // Returns the limit of the command's working memory.
  [[nodiscard]] std::uint64_t memory_max() const;
  [[nodiscard]] bool select(const JsonPath& path, store::JsonView document, std::vector<json::Value>& matches);

  // Replies with a bulk string, and yields while it copies a long one.
  void reply_bulk(std::string_view bytes);
  // Returns the largest text that a reply may have.
  [[nodiscard]] std::size_t reply_max() const;
  // Replies with the error for a larger one.
  void refuse_reply();

  // Finishes the edits, claims their memory and applies them to the key's document, unless there are none. With
  // `deletes_empty`, it deletes the key instead of leaving an empty array or object.
  [[nodiscard]] bool commit(std::string_view key, store::JsonView document, const JsonPath& path, json::Edits& edits,
                            bool deletes_empty = false);
  // The next two functions change a key for which memory has been claimed. They keep its expiry time and raise the
  // command's event. `document` is empty for a key that does not exist, and is invalid afterwards.
  void assign(std::string_view key, const OptionalDocument& document, std::string_view canonical);
  void apply(std::string_view key, store::JsonView document, const json::Edits& edits);
  void notify_change(std::string_view key);
  // Has a Redis replica receive the key's new value, because it might run this command differently.
  void send_value(std::string_view key);

  Context& context;
  json::Budget budget;

 private:
  std::forward_list<std::string> texts_;
  std::uint64_t grown_bytes_ = 0;  // by which `texts_` are longer than their arguments
};

// Replies to JSON.GET with FORMAT EXPAND, or without `all_levels` to FORMAT EXPAND1. Requires RESP3.
void answer_expanded_json(Context& context, store::JsonView document, std::span<const JsonPath> paths, bool all_levels);

// Returns an error if a value of that depth does not fit inside so many containers.
[[nodiscard]] Status check_json_depth(std::size_t containers, std::size_t depth);

}  // namespace redraft::commands
