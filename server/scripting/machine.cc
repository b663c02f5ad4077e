#include "server/scripting/machine.h"

#include <algorithm>
#include <limits>
#include <utility>

#include <lua5.1/lua.hpp>

#include "base/check.h"
#include "server/scripting/libraries.h"
#include "server/scripting/portable.h"
#include "server/scripting/replies.h"
#include "server/scripting/string_hash.h"

namespace redraft::scripting {

namespace {

constexpr int kHookInterval = 256;
constexpr std::uint64_t kBreathInterval = 10'000;
constexpr std::uint64_t kWorkBetweenBreaths = 100'000;
constexpr std::uint64_t kAllocationWork = 15;
// Parsing a byte of source takes longer than touching it.
constexpr std::uint64_t kLibraryMemoryMax = std::uint64_t{32} << 20;
constexpr std::size_t kTouchedAtOnce = std::size_t{1} << 20;
constexpr std::size_t kParsedAtOnce = 1024;
// With more memory one instruction can take long: it may compare long strings, or look through an emptied table.
constexpr std::size_t kSmallHeap = std::size_t{1} << 20;

// Lua fills a large string in one go, and most of that time would go into the first touch of each page.
template <class Breathe>
void touch_pages(void* block, std::size_t size, Breathe breathe) {
  constexpr std::size_t kPage = 4096;
  auto* const bytes = static_cast<volatile char*>(block);
  for (std::size_t at = 0; at < size; at += kPage) {
    bytes[at] = 0;
    if (at % kTouchedAtOnce == 0) breathe();
  }
}

struct Run {
  Machine* machine;
  const Invocation* invocation;
  Outside* outside;
  bool function;
  resp::Writer* reply;
};

// From {err, source, line} as `handle_error` left it, or a bare message.
void answer_failure(lua_State* lua, std::string_view name, resp::Writer& reply) {
  std::string text;
  if (!lua_istable(lua, -1)) {
    const char* const message = lua_isstring(lua, -1) != 0 ? lua_tostring(lua, -1) : "execution failure";
    text.append("ERR Error running script ").append(name).append(", ");
    text.append(std::string_view(message).substr(0, 100));
    reply.error(text);
    return;
  }
  const auto field = [lua](const char* key, std::string_view otherwise = {}) {
    lua_getfield(lua, -1, key);
    std::size_t size = 0;
    const char* const bytes = lua_isstring(lua, -1) != 0 ? lua_tolstring(lua, -1, &size) : nullptr;
    std::string value = bytes != nullptr ? std::string(bytes) : std::string(otherwise);
    lua_pop(lua, 1);
    return value;
  };
  text = field("err", Machine::of(lua).strict() ? "ERR unknown error" : "");
  const std::string source = field("source");
  const std::string line = field("line");
  if (!source.empty() && !line.empty()) {
    text.append(" script: ").append(name).append(", on ").append(source).append(":").append(line).append(".");
  }
  reply.error(text);
}

void push_array(lua_State* lua, std::span<const std::string_view> values) {
  lua_createtable(lua, static_cast<int>(values.size()), 0);
  for (std::size_t i = 0; i < values.size(); ++i) {
    lua_pushlstring(lua, values[i].data(), values[i].size());
    lua_rawseti(lua, -2, static_cast<int>(i + 1));
  }
}

void set_global(lua_State* lua, const char* name) {
  lua_getfield(lua, LUA_REGISTRYINDEX, kGlobalsKey);
  lua_insert(lua, -2);
  lua_pushstring(lua, name);
  lua_insert(lua, -2);
  lua_rawset(lua, -3);
  lua_pop(lua, 1);
}

// Lua calls this before it would exit the process. It has already unwound the Lua thread and left the error on its
// stack.
int throw_unprotected(lua_State* /*lua*/) {
  throw UnprotectedError{};
}

// Lua's lexer counts lines in an int, and reads an uninitialized token when it reports the overflow.
bool has_too_many_lines(std::string_view source) {
  constexpr std::size_t kLineEndsMax = std::numeric_limits<int>::max() - 3;
  if (source.size() < kLineEndsMax) return false;
  std::size_t line_ends = 0;
  for (const char c : source) line_ends += c == '\n' || c == '\r' ? 1 : 0;
  return line_ends >= kLineEndsMax;
}

}  // namespace

Machine::Machine(std::function<void()> serve_peers) : serve_peers_(std::move(serve_peers)) {
  const Image empty = heap_.save();
  pristine_redis7_ = build_image(Environment::kRedis7);
  heap_.restore(empty);
  pristine_redis8_ = build_image(Environment::kRedis8);
}

// Requires an empty heap.
Image Machine::build_image(Environment environment) {
  lua_State* const lua = lua_newstate(&Machine::allocate, this);
  ensure(lua != nullptr, "an empty Lua state fits into its heap");
  ensure(lua_ == nullptr || lua_ == lua, "the Lua state has the same address in every image");
  lua_ = lua;
  lua_atpanic(lua_, throw_unprotected);
  const int built = call_protected(&Machine::build, &environment);
  ensure(built == 0, "the sandbox can be built");
  return heap_.save();
}

// Nothing to close: whatever the state owns lies in its heap.
Machine::~Machine() = default;

int Machine::build(lua_State* lua) {
  const Environment environment = *static_cast<const Environment*>(lua_touserdata(lua, 1));
  lua_pushcfunction(lua, &Machine::handle_error);
  lua_setglobal(lua, "__redis__err__handler");  // a global in Redis too
  open_base(lua);
  open_tables(lua);
  open_strings(lua);
  open_math(lua);
  open_bit(lua);
  open_struct(lua);
  open_json(lua, environment);
  open_msgpack(lua);
  open_redis(lua, environment);
  if (environment >= Environment::kRedis8) {
    open_os(lua);
    lua_getglobal(lua, "__redis__err__handler");
    lua_setglobal(lua, "__server__err__handler");
  }
  protect_globals(lua, environment);
  lua_sethook(lua, &Machine::count_hook, LUA_MASKCOUNT, kHookInterval);
  lua_settop(lua, 0);
  lua_gc(lua, LUA_GCCOLLECT, 0);
  return 0;
}

Machine& Machine::of(lua_State* lua) {
  void* machine = nullptr;
  lua_getallocf(lua, &machine);
  return *static_cast<Machine*>(machine);
}

// Work that grows with memory, such as joining strings and growing tables, is counted here. It cannot raise, so the
// next hook does.
void* Machine::allocate(void* machine, void* block, std::size_t old_size, std::size_t size) {
  auto& self = *static_cast<Machine*>(machine);
  void* const to = self.heap_.resize(block, old_size, size);
  if (to == nullptr && size != 0) {
    self.end(Ending::kMemory);
    return nullptr;
  }
  if (size > old_size) {
    self.steps_ += size / 32;
    self.work_ += kAllocationWork;
    // Lua 5.1 cannot collect garbage inside an allocation, so the hook does that before the next instruction.
    if (self.heap_.used() > self.collect_above_) lua_sethook(self.thread, &Machine::count_hook, LUA_MASKCOUNT, 1);
    if (self.steps_ >= self.breathe_at_) self.breathe();
  }
  if (block == nullptr && size > kTouchedAtOnce) touch_pages(to, size, [&] { self.breathe(); });
  return to;
}

void Machine::breathe() {
  breathe_at_ = steps_ + kBreathInterval;
  work_ += take_formatting_work();
  breathed_work_ = work_;
  if ((steps_ > budget_.steps || steps_ + work_ > budget_.effort) && ending_ == Ending::kNone) ending_ = Ending::kSteps;
  if (outside_ != nullptr && !outside_->go_on() && ending_ == Ending::kNone) ending_ = Ending::kKilled;
}

void Machine::settle(lua_State* lua) {
  breathe();
  check_ended(lua);
}

void Machine::command_ran(lua_State* lua, const Outside::Called& called) {
  if (called.budget == nullptr) return;
  budget_ = *called.budget;
  limit_heap();
  work_ += called.work;
  if (work_ > breathed_work_ + kWorkBetweenBreaths) settle(lua);
}

// With an exact budget, the heap has room for garbage, and is collected halfway between its live size and the limit.
// The last term keeps a script near the limit from collecting all the time.
void Machine::limit_heap() {
  const std::size_t limit = budget_.memory_bytes;
  heap_.set_limit(image_bytes_ + (budget_.exact ? 2 * limit : limit), budget_.heap_bytes);
  if (budget_.exact) collect_above_ = image_bytes_ + std::max((live_bytes_ + limit) / 2, live_bytes_ + limit / 32);
}

void Machine::collect_garbage(lua_State* lua) {
  work_ += heap_.used() / 16;
  lua_gc(lua, LUA_GCCOLLECT, 0);
  live_bytes_ = heap_.used() - std::min(heap_.used(), image_bytes_);
  if (live_bytes_ > budget_.memory_bytes) end(Ending::kMemory);
  limit_heap();
}

void Machine::refuse_size(lua_State* lua) {
  if (budget_.exact) end(Ending::kMemory);
  luaL_error(lua, "not enough memory");
  fail("a Lua error does not return");
}

void Machine::hold_bytes(lua_State* lua, std::size_t bytes) {
  held_bytes_ += bytes;
  if (!budget_.strict || held_bytes_ <= budget_.memory_bytes) return;
  end(Ending::kMemory);
  check_ended(lua);
}

void Machine::check_ended(lua_State* lua) {
  switch (ending_) {
    case Ending::kNone:
      return;
    case Ending::kSteps:
      raise_error(lua, kOutOfSteps);
    case Ending::kMemory:
      raise_error(lua, kOutOfMemory);
    case Ending::kKilled:
      // Redis names SCRIPT KILL even for a function. A library written for Valkey gets Valkey's text.
      lua_getfield(lua, LUA_REGISTRYINDEX, kValkeyLibraryKey);
      raise_error(lua, lua_toboolean(lua, -1) != 0 ? "Script killed by user with FUNCTION KILL."
                                                   : "Script killed by user with SCRIPT KILL...");
    case Ending::kStopped:
      raise_error(lua, "Script stopped");
  }
}

void Machine::count_hook(lua_State* lua, lua_Debug* /*where*/) {
  Machine& machine = of(lua);
  if (machine.heap_.used() > kSmallHeap) machine.serve_peers_();
  if (lua_gethookcount(lua) != kHookInterval) lua_sethook(lua, &Machine::count_hook, LUA_MASKCOUNT, kHookInterval);
  if (machine.heap_.used() > machine.collect_above_ && !machine.ended()) machine.collect_garbage(lua);
  machine.charge(lua, kHookInterval);
  machine.check_ended(lua);
}

// Gives every error Redis's form: a table with the text and the place of the Lua code that failed; a C function's
// caller counts as that place.
int Machine::handle_error(lua_State* lua) {
  lua_Debug where{};
  bool known = lua_getstack(lua, 1, &where) != 0 && lua_getinfo(lua, "nSl", &where) != 0;
  if (known && std::string_view(where.what) == "C") {
    known = lua_getstack(lua, 2, &where) != 0 && lua_getinfo(lua, "nSl", &where) != 0;
  }
  if (!lua_istable(lua, 1)) {
    std::size_t size = 0;
    const char* message = lua_isstring(lua, 1) != 0 ? lua_tolstring(lua, 1, &size) : luaL_typename(lua, 1);
    if (lua_isboolean(lua, 1)) message = lua_toboolean(lua, 1) != 0 ? "true" : "false";
    lua_newtable(lua);
    lua_pushfstring(lua, "ERR %s", message);
    lua_setfield(lua, -2, "err");
    lua_replace(lua, 1);
  }
  lua_settop(lua, 1);
  if (known) {
    lua_pushstring(lua, where.source);
    lua_setfield(lua, 1, "source");
    lua_pushinteger(lua, where.currentline);
    lua_setfield(lua, 1, "line");
  }
  return 1;
}

void Machine::begin(const Image& image, const Budget& budget, Outside* outside, std::uint64_t seed) {
  ensure(outside_ == nullptr, "a script runs no other script");
  heap_.restore(image);
  budget_ = budget;
  hash_whole_strings(budget.exact);
  image_bytes_ = heap_.used();
  take_formatting_work();
  live_bytes_ = work_ = breathed_work_ = 0;
  limit_heap();
  thread = lua_;
  outside_ = outside;
  random_ = LuaRandom(seed);
  ending_ = Ending::kNone;
  steps_ = 0;
  held_bytes_ = 0;
  breathe_at_ = kBreathInterval;
  protocol = resp::Writer::Protocol::kResp2;
}

void Machine::end_run() {
  outside_ = nullptr;
  registered_ = nullptr;
  collect_above_ = Heap::kRegionSize;
  hash_whole_strings(false);
  heap_.trim();
  constexpr std::size_t kKept = std::size_t{64} << 10;
  if (reply_buffer.capacity() > kKept) std::string().swap(reply_buffer);
  if (argument_buffer.capacity() > kKept) std::string().swap(argument_buffer);
}

// As lua_cpcall, which can itself fail to allocate its error message.
int Machine::call_protected(lua_CFunction function, void* argument) {
  try {
    return lua_cpcall(lua_, function, argument);
  } catch (const UnprotectedError&) {
    return LUA_ERRMEM;
  }
}

int Machine::load(lua_State* lua, std::string_view source, const char* name) {
  if (has_too_many_lines(source)) {
    lua_pushliteral(lua, "chunk has too many lines");
    return LUA_ERRSYNTAX;
  }
  const auto next_piece = [](lua_State* state, void* unread, std::size_t* size) {
    auto& rest = *static_cast<std::string_view*>(unread);
    if (rest.size() > kParsedAtOnce) of(state).serve_peers_();
    const std::string_view piece = rest.substr(0, kParsedAtOnce);
    rest.remove_prefix(*size = piece.size());
    return piece.data();
  };
  return lua_load(lua, next_piece, &source, name);
}

int Machine::compile_main(lua_State* lua) {
  auto& self = *static_cast<Machine*>(lua_touserdata(lua, 1));
  const std::string_view source = self.code_;
  // Byte code begins with ESC; Lua does not check it, so it gets no further than the parser.
  const bool byte_code = source.starts_with('\33');
  if (byte_code) return luaL_error(lua, "user_script:1: unexpected symbol near char(27)");
  if (load(lua, source, "@user_script") != 0) return lua_error(lua);
  if (!self.code_is_kept_) return 0;
  lua_setfield(lua, LUA_REGISTRYINDEX, kMainKey);
  lua_settop(lua, 0);
  lua_gc(lua, LUA_GCCOLLECT, 0);
  return 0;
}

bool Machine::compile_script(std::string_view body, Image* image, std::string& error, Environment environment) {
  begin(pristine(environment), {}, nullptr, 0);
  const PortableNumbers portable(environment);
  code_ = body;
  code_is_kept_ = image != nullptr;
  const int status = call_protected(&Machine::compile_main, this);
  code_ = {};
  if (status != 0) {
    error = lua_isstring(lua_, -1) != 0 ? lua_tostring(lua_, -1) : "unknown";
  } else if (image != nullptr) {
    *image = heap_.save();
  }
  end_run();
  return status == 0;
}

int Machine::load_main(lua_State* lua) {
  auto& self = *static_cast<Machine*>(lua_touserdata(lua, 1));
  lua_newtable(lua);
  lua_setfield(lua, LUA_REGISTRYINDEX, kFunctionsKey);
  if (self.code_.starts_with('\33') || load(lua, self.code_, "@user_function") != 0) {
    if (lua_gettop(lua) == 1) lua_pushliteral(lua, "user_function:1: unexpected symbol near char(27)");
    lua_pushfstring(lua, "Error compiling function: %s", lua_tostring(lua, -1));
    return lua_error(lua);
  }
  show_globals(lua, kLoadGlobalsKey);
  lua_pushcfunction(lua, &Machine::handle_error);
  lua_insert(lua, -2);
  if (lua_pcall(lua, 0, 0, -2) != 0) {
    const bool table = lua_istable(lua, -1);
    if (table) lua_getfield(lua, -1, "err");
    lua_pushfstring(lua, "Error registering functions: %s",
                    lua_isstring(lua, -1) != 0 ? lua_tostring(lua, -1) : "unknown");
    return lua_error(lua);
  }
  show_globals(lua, kGlobalsKey);
  lua_settop(lua, 0);
  lua_gc(lua, LUA_GCCOLLECT, 0);
  return 0;
}

bool Machine::load_library(std::string_view code, const Budget& budget, Outside& outside, Image& image,
                           std::vector<FunctionInfo>& functions, std::string& error, Environment environment) {
  // Its image is kept and copied at each call, so it stays well below what a call may use.
  begin(pristine(environment), {std::min(budget.memory_bytes, kLibraryMemoryMax), budget.steps, budget.strict},
        &outside, 0);
  const PortableNumbers portable(environment);
  code_ = code;
  registered_ = &functions;
  steps_ = code.size() * kStepsPerSourceByte;
  const int status = call_protected(&Machine::load_main, this);
  code_ = {};
  if (status == 0) {
    image = heap_.save();
  } else {
    error = lua_isstring(lua_, -1) != 0 ? lua_tostring(lua_, -1) : "unknown";
  }
  end_run();
  return status == 0;
}

int Machine::call_main(lua_State* lua) {
  const Run run = *static_cast<const Run*>(lua_touserdata(lua, 1));
  const Invocation& invocation = *run.invocation;
  lua_pushcfunction(lua, &Machine::handle_error);
  const int handler = lua_gettop(lua);
  int arguments = 0;
  if (run.function) {
    lua_getfield(lua, LUA_REGISTRYINDEX, kFunctionsKey);
    lua_pushlstring(lua, invocation.name.data(), invocation.name.size());
    lua_rawget(lua, -2);
    lua_remove(lua, -2);
    push_array(lua, invocation.keys);
    push_array(lua, invocation.arguments);
    arguments = 2;
  } else {
    push_array(lua, invocation.keys);
    set_global(lua, "KEYS");
    push_array(lua, invocation.arguments);
    set_global(lua, "ARGV");
    lua_getfield(lua, LUA_REGISTRYINDEX, kMainKey);
  }
  const int status = lua_pcall(lua, arguments, 1, handler);
  if (run.machine->ending_ == Ending::kStopped) return 0;
  if (status != 0) {
    answer_failure(lua, invocation.name, *run.reply);
  } else {
    write_reply(lua, *run.reply);
  }
  return 0;
}

// For an error outside the script's own call: the arguments or the reply did not fit into the budget, or a metamethod
// of the script's error object failed. The memory limit is lifted so that the error can be read.
void Machine::answer_late_failure(std::string_view name, resp::Writer& reply) {
  heap_.set_limit(Heap::kRegionSize, budget_.heap_bytes);
  const auto give_up = [&] {
    reply.error(std::string("ERR Error running script ").append(name).append(", its error object cannot be read"));
  };
  // Reading an object with a metatable can run the script's code, which would have no memory limit now.
  if (budget_.strict && lua_istable(lua_, -1) && lua_getmetatable(lua_, -1) != 0) return give_up();
  try {
    answer_failure(lua_, name, reply);
  } catch (const UnprotectedError&) {
    give_up();
  }
}

Ending Machine::run(const Image& image, const Invocation& invocation, Outside& outside, bool function,
                    resp::Writer& reply) {
  begin(image, invocation.budget, &outside, invocation.seed);
  invocation_ = &invocation;
  const PortableNumbers portable(invocation.numbers);
  Run run{this, &invocation, &outside, function, &reply};
  const auto start = reply.defer();
  const std::size_t reply_begin = reply.out().size();
  if (call_protected(&Machine::call_main, &run) != 0) {
    reply.rollback(start);
    answer_late_failure(invocation.name, reply);
  }
  if (ending_ == Ending::kStopped) reply.rollback(start);
  if (budget_.exact && (ending_ == Ending::kSteps || ending_ == Ending::kMemory)) {
    // The error must name the setting, although Lua reports a failed allocation in its own words.
    const std::string error = "ERR " + std::string(ending_ == Ending::kSteps ? kOutOfSteps : kOutOfMemory);
    if (!std::string_view(reply.out()).substr(reply_begin).starts_with('-' + error)) {
      reply.rollback(start);
      reply.error(error + " script: " + std::string(invocation.name));
    }
  }
  const Ending ending = ending_;
  invocation_ = nullptr;
  end_run();
  return ending;
}

Ending Machine::run_script(const Image& image, const Invocation& invocation, Outside& outside, resp::Writer& reply) {
  return run(image, invocation, outside, false, reply);
}

Ending Machine::run_function(const Image& image, const Invocation& invocation, Outside& outside, resp::Writer& reply) {
  return run(image, invocation, outside, true, reply);
}

}  // namespace redraft::scripting
