#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "resp/writer.h"
#include "server/scripting/environment.h"
#include "server/scripting/heap.h"
#include "server/scripting/lua_random.h"

struct lua_State;
struct lua_Debug;

namespace redraft::scripting {

inline constexpr std::uint64_t kStepsPerSourceByte = 4;  // of what a compilation costs

// How much a script may do. Both are counted the same way on every node: bytes requested by its Lua state, and steps:
// VM instructions, and in library functions about one for each sixteen bytes touched.
struct Budget {
  std::uint64_t memory_bytes = std::uint64_t{128} << 20;
  std::uint64_t steps = 300'000'000;
  // Also count memory that the libraries hold outside the Lua heap, and loops that call only C functions. False for
  // entries before feature level 3, whose results must not change.
  bool strict = true;

  // The following fields are for calls from feature level 6 on. With `exact`, garbage does not count toward
  // `memory_bytes`, and the Ending tells on every node alike whether a limit was reached.
  bool exact = false;
  std::uint64_t heap_bytes = Heap::kBlockLimit;    // the extent of the heap, with garbage and free blocks
  std::uint64_t buffer_bytes = Heap::kRegionSize;  // a further limit for a reply or a text that a library builds
  std::uint64_t effort = ~std::uint64_t{0};        // the steps plus the work that they leave out (Machine::add_work)
};

inline constexpr std::string_view kOutOfSteps = "Script ended: its budget of steps is used up (script-steps-max)";
inline constexpr std::string_view kOutOfMemory = "Script ended: its budget of memory is used up (script-memory-max)";

// What a script reaches outside its machine. Nothing here may call the machine.
class Outside {
 public:
  virtual ~Outside() = default;
  // What became of a command: it wrote its reply; it was refused, with the text of Redis's error; or the script ends
  // here, because what it wants cannot be done in this run.
  struct Called {
    enum class Kind : std::uint8_t { kReplied, kRefused, kStop } kind = Kind::kReplied;
    std::string_view error = {};  // kRefused: without code "ERR" is meant, "-CODE text" names another
    std::uint64_t work = 0;       // of the command, in steps
    const Budget* budget = nullptr;  // if not null, the script's budget from now on
  };
  virtual Called call(std::span<const std::string_view> arguments, resp::Writer& reply) = 0;
  // redis.acl_check_cmd: whether the user may; false in `known` when there is no such command.
  virtual bool may_call(std::span<const std::string_view> arguments, bool& known) = 0;
  // Whether the command exists, whatever its number of arguments.
  virtual bool has_command(std::span<const std::string_view> /*arguments*/) { return false; }
  virtual void log(int level, std::string_view line) = 0;
  // About every ten thousand steps: peers are served. False: somebody wants the script to end.
  [[nodiscard]] virtual bool go_on() = 0;
};

// A function that a library registered.
struct FunctionInfo {
  std::string name;
  std::string description;
  bool described = false;
  std::uint32_t flags = 0;  // script_flags.h
};

// Compiled code in its environment, ready to be called any number of times: a function of the code alone. Belongs to
// the machine that made it.
using Image = std::string;

// What is called with what.
struct Invocation {
  std::string_view name;  // the script's digest or the function's name, for error texts
  std::span<const std::string_view> keys;
  std::span<const std::string_view> arguments;
  Budget budget;
  std::uint64_t seed = 0;  // of math.random
  // How numbers become arguments of commands: 19.99, or 19.989999999999998.
  bool shortest_numbers = true;
  Numbers numbers = Numbers::kOwnMath;
};

// How a run ended, besides its reply.
enum class Ending : std::uint8_t {
  kNone,    // by itself, also with an error
  kSteps,   // the budget of steps is used up
  kMemory,  // so is that of memory
  kKilled,  // Outside::go_on said so
  kStopped  // Outside::call said so; nothing was replied
};

// Thrown where Lua would end the process: an error was raised in a Lua thread that has no protected call.
struct UnprotectedError {};

// Lua 5.1 in Redis's sandbox (redis.io/docs/interact/programmability/lua-api), made deterministic: what a call does is
// a function of code, arguments, the replies it gets, seed and budget. Each call begins in a fresh copy of its image,
// so no call sees another's. One per replica; not thread-safe, does not nest.
class Machine {
 public:
  // `serve_peers` is called in work that steps do not count well; nothing depends on when.
  explicit Machine(std::function<void()> serve_peers = [] {});
  ~Machine();
  Machine(const Machine&) = delete;
  Machine& operator=(const Machine&) = delete;

  // The body of an EVAL, its shebang line removed. False with Lua's message. No image: only to see whether it compiles.
  [[nodiscard]] bool compile_script(std::string_view body, Image* image, std::string& error,
                                    Environment environment = Environment::kRedis8);
  // Runs a library's code, which registers its functions. False with Redis's message.
  [[nodiscard]] bool load_library(std::string_view code, const Budget& budget, Outside& outside, Image& image,
                                  std::vector<FunctionInfo>& functions, std::string& error,
                                  Environment environment = Environment::kRedis8);

  // Writes exactly one reply, none if the ending is kStopped.
  Ending run_script(const Image& image, const Invocation& invocation, Outside& outside, resp::Writer& reply);
  Ending run_function(const Image& image, const Invocation& invocation, Outside& outside, resp::Writer& reply);

  // Of the last run.
  [[nodiscard]] std::uint64_t steps() const { return steps_; }

  // ---- For the libraries, while a script runs
  [[nodiscard]] static Machine& of(lua_State* lua);
  // As luaL_loadbuffer.
  [[nodiscard]] static int load(lua_State* lua, std::string_view source, const char* name);
  // Counts work; ends the script when it was too much. Does not return then.
  void charge(lua_State* lua, std::uint64_t steps) {
    steps_ += steps;
    if (steps_ >= breathe_at_) settle(lua);
  }
  void charge_bytes(lua_State* lua, std::size_t bytes) { charge(lua, bytes / 16); }
  // Counts work that `script-steps-max` has never counted, in steps of about 10 ns. Only Budget::effort limits it.
  void add_work(std::uint64_t steps) { work_ += steps; }
  // Accounts for a command that has run. Does not return if that ends the script.
  void command_ran(lua_State* lua, const Outside::Called& called);
  // Raises the error for a text that would exceed `memory_max`.
  [[noreturn]] void refuse_size(lua_State* lua);
  [[nodiscard]] bool exact() const { return budget_.exact; }
  // Counts memory outside the Lua heap that stays allocated while Lua code runs. Ends the script when the sum exceeds a
  // strict budget, and does not return then; the bytes are counted in any case.
  void hold_bytes(lua_State* lua, std::size_t bytes);
  void release_bytes(std::size_t bytes) { held_bytes_ -= bytes; }
  [[nodiscard]] bool strict() const { return budget_.strict; }
  // The script must end whatever it catches: raises if so.
  void check_ended(lua_State* lua);
  [[nodiscard]] bool ended() const { return ending_ != Ending::kNone; }
  void end(Ending ending) { ending_ = ending; }
  [[nodiscard]] Outside* outside() { return outside_; }  // nullptr outside of a call
  [[nodiscard]] bool loading() const { return registered_ != nullptr; }
  [[nodiscard]] std::vector<FunctionInfo>* registered() { return registered_; }
  [[nodiscard]] LuaRandom& random() { return random_; }
  [[nodiscard]] std::size_t heap_used() const { return heap_.used(); }
  [[nodiscard]] bool shortest_numbers() const { return invocation_ == nullptr || invocation_->shortest_numbers; }
  [[nodiscard]] std::size_t memory_max() const { return std::min(budget_.memory_bytes, budget_.buffer_bytes); }
  lua_State* thread = nullptr;                                       // the coroutine that is running
  resp::Writer::Protocol protocol = resp::Writer::Protocol::kResp2;  // redis.setresp
  // Of redis.call, kept over calls so that they allocate nothing.
  std::string reply_buffer;
  std::string argument_buffer;
  std::vector<std::string_view> call_arguments;

 private:
  static void* allocate(void* machine, void* block, std::size_t old_size, std::size_t size);
  static void count_hook(lua_State* lua, lua_Debug* where);
  static int handle_error(lua_State* lua);
  static int call_main(lua_State* lua);
  static int compile_main(lua_State* lua);
  static int load_main(lua_State* lua);
  static int build(lua_State* lua);
  [[nodiscard]] Image build_image(Environment environment);
  [[nodiscard]] const Image& pristine(Environment environment) const {
    return environment >= Environment::kRedis8 ? pristine_redis8_ : pristine_redis7_;
  }
  void begin(const Image& image, const Budget& budget, Outside* outside, std::uint64_t seed);
  void end_run();
  void limit_heap();
  void collect_garbage(lua_State* lua);
  [[nodiscard]] int call_protected(int (*function)(lua_State*), void* argument);
  void settle(lua_State* lua);
  void breathe();
  Ending run(const Image& image, const Invocation& invocation, Outside& outside, bool function, resp::Writer& reply);
  void answer_late_failure(std::string_view name, resp::Writer& reply);

  std::function<void()> serve_peers_;
  Heap heap_;
  lua_State* lua_ = nullptr;
  Image pristine_redis7_;
  Image pristine_redis8_;
  LuaRandom random_{0};
  Budget budget_;
  Outside* outside_ = nullptr;
  Ending ending_ = Ending::kNone;
  std::uint64_t steps_ = 0;
  std::uint64_t breathe_at_ = 0;  // when `settle` has something to do
  std::size_t held_bytes_ = 0;
  std::uint64_t work_ = 0;
  std::uint64_t breathed_work_ = 0;  // `work_` when `breathe` last ran
  std::size_t image_bytes_ = 0;      // the heap's use before the script began
  std::size_t live_bytes_ = 0;       // what the script had beyond that after the last `collect_garbage`
  std::size_t collect_above_ = Heap::kRegionSize;
  std::vector<FunctionInfo>* registered_ = nullptr;
  // What a protected call is about.
  std::string_view code_;
  bool code_is_kept_ = false;
  const Invocation* invocation_ = nullptr;
};

// For the library functions that Lua calls.
inline void charge(lua_State* lua, std::uint64_t steps) {
  Machine::of(lua).charge(lua, steps);
}

}  // namespace redraft::scripting
