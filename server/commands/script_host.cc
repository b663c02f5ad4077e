#include "server/commands/script_host.h"

#include <xxhash.h>

#include <limits>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/out_of_memory.h"
#include "server/scripting/shebang.h"
#include "server/store/breather.h"
#include "server/store/scripts.h"

namespace redraft::commands {

namespace {

// While a library is loaded more than once: what it says is heard the first time.
class Quiet final : public scripting::Outside {
 public:
  explicit Quiet(store::Breather& breather) : breather_(breather) {}
  Called call(std::span<const std::string_view> /*arguments*/, resp::Writer& /*reply*/) override { return {}; }
  bool may_call(std::span<const std::string_view> /*arguments*/, bool& /*known*/) override { return false; }
  void log(int /*level*/, std::string_view /*line*/) override {}
  [[nodiscard]] bool go_on() override {
    breather_.breathe();
    return true;
  }

 private:
  store::Breather& breather_;
};

constexpr std::string_view kNotCompiled = "ERR Error compiling script (new function): ";

bool read_first_line(std::string_view body, scripting::Shebang& shebang, scripting::ShebangWords words,
                     std::string& error) {
  if (scripting::read_script_shebang(body, shebang, error, words)) return true;
  error.insert(0, "ERR ");
  return false;
}

}  // namespace

ScriptHost::ScriptHost(store::Breather* breather) : breather_(breather) {}
ScriptHost::~ScriptHost() = default;

std::string_view ScriptHost::Running::busy_error() const {
  return function ? "BUSY Redis is busy running a script. You can only call FUNCTION KILL or SHUTDOWN NOSAVE."
                  : "BUSY Redis is busy running a script. You can only call SCRIPT KILL or SHUTDOWN NOSAVE.";
}

scripting::Machine& ScriptHost::machine() {
  if (machine_ != nullptr) return *machine_;
  machine_ = std::make_unique<scripting::Machine>([this] {
    if (breather_ != nullptr) breather_->breathe();
  });
  return *machine_;
}

std::string_view ScriptHost::digest_of(std::string_view body) {
  Digested& known = digests_[XXH3_64bits(body.data(), body.size()) % kDigests];
  if (known.body != body || body.empty()) {
    known.digest = scripting::sha1_hex(body);
    known.body.assign(body.size() <= kDigestedMax ? body : std::string_view());
  }
  return {known.digest.data(), known.digest.size()};
}

ScriptHost::Script* ScriptHost::find(std::string_view sha) {
  const auto found = scripts_.find(sha);
  if (found == scripts_.end()) return nullptr;
  by_use_.splice(by_use_.end(), by_use_, found->second.use);
  return &found->second;
}

ScriptHost::Script* ScriptHost::prepare(std::string_view sha, std::string_view body, scripting::ShebangWords words,
                                        scripting::Environment environment, std::string& error) {
  Script* known = find(sha);
  if (known != nullptr && known->environment != environment) known = nullptr;
  // What one way of reading the first line accepts the other may not.
  if (known != nullptr && !body.starts_with("#!")) return known;
  scripting::Shebang shebang;
  if (!read_first_line(body, shebang, words, error)) return nullptr;
  if (known != nullptr) return known;
  scripting::Image image;
  if (!machine().compile_script(shebang.body, &image, error, environment)) {
    error.insert(0, kNotCompiled);
    return nullptr;
  }
  const auto [made, is_new] = scripts_.try_emplace(std::string(sha));
  Script& script = made->second;
  bytes_ -= script.body.size() + script.image.size();
  script.body = body;
  script.image = std::move(image);
  script.environment = environment;
  script.flags = shebang.flags;
  if (is_new) script.use = by_use_.insert(by_use_.end(), made->first);
  bytes_ += script.body.size() + script.image.size();
  while (bytes_ > kImagesMax && by_use_.size() > 1) forget_oldest();
  return &script;
}

bool ScriptHost::check(std::string_view sha, std::string_view body, scripting::ShebangWords words, std::string& error) {
  scripting::Shebang shebang;
  if (!read_first_line(body, shebang, words, error)) return false;
  if (find(sha) != nullptr || machine().compile_script(shebang.body, nullptr, error)) return true;
  error.insert(0, kNotCompiled);
  return false;
}

void ScriptHost::forget_oldest() {
  const auto oldest = scripts_.find(by_use_.front());
  bytes_ -= oldest->second.body.size() + oldest->second.image.size();
  by_use_.pop_front();
  scripts_.erase(oldest);
}

void ScriptHost::forget_scripts() {
  by_use_.clear();
  scripts_.clear();
  bytes_ = 0;
}

// Those that were deleted or replaced must not pile up, so others go when it is too much: they can be loaded again.
void ScriptHost::keep_library(std::string_view name, std::string_view code, scripting::Environment environment,
                              scripting::Image image) {
  const auto drop = [this](auto library) {
    library_bytes_ -= library->second.image.size();
    libraries_.erase(library);
  };
  if (const auto replaced = libraries_.find(name); replaced != libraries_.end()) drop(replaced);
  library_bytes_ += image.size();
  while (library_bytes_ > kImagesMax && !libraries_.empty()) drop(libraries_.begin());
  writing_functions_.clear();
  libraries_.emplace(name, LoadedLibrary{std::string(code), std::move(image), environment});
}

void ScriptHost::forget_deleted_libraries(const store::Scripts& scripts) {
  std::erase_if(libraries_, [&](const auto& library) {
    if (scripts.library(library.first) != nullptr) return false;
    library_bytes_ -= library.second.image.size();
    return true;
  });
}

void ScriptHost::note_function(std::string_view name, bool writes) {
  if (writes == function_writes(name)) return;
  writes ? static_cast<void>(writing_functions_.emplace(name))
         : static_cast<void>(writing_functions_.erase(std::string(name)));
}

bool ScriptHost::loads_in_time(std::string_view code, scripting::Environment environment, store::Breather& breather) {
  // Half a second or less, which is what Redis gives.
  constexpr std::uint64_t kSteps = 50'000'000;
  scripting::Shebang shebang;
  std::string error;
  if (!scripting::read_library_shebang(code, shebang, error)) return true;
  scripting::Image image;
  std::vector<scripting::FunctionInfo> functions;
  Quiet quiet(breather);
  static_cast<void>(
      machine().load_library(shebang.body, {.steps = kSteps}, quiet, image, functions, error, environment));
  return machine().steps() <= kSteps;
}

const scripting::Image& ScriptHost::prepare_library(std::string_view name, const store::Library& library,
                                                    store::Breather& breather) {
  const auto found = libraries_.find(name);
  const std::uint32_t flags = library.functions.empty() ? 0 : library.functions.front().flags;
  const auto environment = (flags & scripting::kLoadedWithOwnMath) != 0 ? scripting::Environment::kRedis8OwnMath
                           : (flags & scripting::kLoadedAsRedis8) != 0  ? scripting::Environment::kRedis8
                                                                        : scripting::Environment::kRedis7;
  if (found != libraries_.end() && found->second.environment == environment && found->second.code == library.code) {
    return found->second.image;
  }
  scripting::Shebang shebang;
  std::string error;
  scripting::Image image;
  std::vector<scripting::FunctionInfo> functions;
  // Whatever the budget was then: it fitted.
  constexpr scripting::Budget kUnlimited{.memory_bytes = scripting::Heap::kBlockLimit / 2,
                                         .steps = std::numeric_limits<std::uint64_t>::max(),
                                         .strict = false};
  // Entries will run this image, so Lua must not swallow a failed allocation, even when a read loads the library.
  const OnOutOfMemory no_recovery(OnOutOfMemory::kAbort);
  Quiet quiet(breather);
  const bool loaded = scripting::read_library_shebang(library.code, shebang, error) &&
                      machine().load_library(shebang.body, kUnlimited, quiet, image, functions, error, environment);
  ensure(loaded, "a library that was loaded once can be loaded again");
  keep_library(name, library.code, environment, std::move(image));
  return libraries_.find(name)->second.image;
}

}  // namespace redraft::commands
