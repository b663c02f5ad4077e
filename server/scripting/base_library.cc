#include <atomic>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <string>
#include <string_view>

#include <lua5.1/lua.hpp>

#include "base/check.h"
#include "base/hex.h"
#include "server/scripting/libraries.h"
#include "server/scripting/machine.h"
#include "server/scripting/portable.h"

// Lua's base library and coroutines, in parts replaced: what would show an address, go around the protection of tables,
// load byte code (which Lua 5.1 does not check) or catch the end of a script.

namespace redraft::scripting {

namespace {

constexpr std::uint64_t kCoroutineSteps = 300;
constexpr std::uint64_t kResumeSteps = 50;

// An object's place in the heap, which is the same on every node, stands where Lua shows its address.
int to_string(lua_State* lua) {
  luaL_checkany(lua, 1);
  if (luaL_callmeta(lua, 1, "__tostring") != 0) return 1;
  switch (lua_type(lua, 1)) {
    case LUA_TNUMBER:
      lua_pushstring(lua, lua_tostring(lua, 1));
      break;
    case LUA_TSTRING:
      lua_pushvalue(lua, 1);
      break;
    case LUA_TBOOLEAN:
      lua_pushstring(lua, lua_toboolean(lua, 1) != 0 ? "true" : "false");
      break;
    case LUA_TNIL:
      lua_pushliteral(lua, "nil");
      break;
    case LUA_TLIGHTUSERDATA:
      lua_pushliteral(lua, "userdata: (nil)");
      break;
    default: {
      auto place = static_cast<std::uint32_t>(reinterpret_cast<std::uintptr_t>(lua_topointer(lua, 1)));
      char digits[9] = {};
      for (int i = 7; i >= 0; --i, place /= 16) digits[i] = kHexDigits[place % 16];
      lua_pushfstring(lua, "%s: 0x%s", luaL_typename(lua, 1), digits);
    }
  }
  return 1;
}

// As Redis's: the text of an error object instead of the object.
int protected_call(lua_State* lua) {
  luaL_checkany(lua, 1);
  const int failed = lua_pcall(lua, lua_gettop(lua) - 1, LUA_MULTRET, 0);
  Machine::of(lua).check_ended(lua);
  if (failed != 0 && lua_istable(lua, -1)) {
    lua_getfield(lua, -1, "err");
    lua_isstring(lua, -1) != 0 ? lua_replace(lua, -2) : lua_pop(lua, 1);
  }
  lua_pushboolean(lua, failed == 0 ? 1 : 0);
  lua_insert(lua, 1);
  return lua_gettop(lua);
}

// The script's own handler, the upvalue; but not for the end of the script: that is raised in a hook, and what a
// handler does there Lua counts no more.
int guarded_handler(lua_State* lua) {
  if (Machine::of(lua).ended()) return 1;
  lua_settop(lua, 1);
  lua_pushvalue(lua, lua_upvalueindex(1));
  lua_insert(lua, 1);
  lua_call(lua, 1, 1);
  return 1;
}

int call_with_handler(lua_State* lua) {
  luaL_checkany(lua, 2);
  lua_settop(lua, 2);
  lua_pushcclosure(lua, guarded_handler, 1);
  lua_insert(lua, 1);
  const int failed = lua_pcall(lua, 0, LUA_MULTRET, 1);
  Machine::of(lua).check_ended(lua);
  lua_pushboolean(lua, failed == 0 ? 1 : 0);
  lua_replace(lua, 1);
  return lua_gettop(lua);
}

int load_text(lua_State* lua, std::string_view text, const char* name) {
  charge(lua, kStepsPerSourceByte * text.size());
  // Byte code begins with ESC; behind a blank it is a syntax error, as in Redis.
  std::string blanked;
  if (text.starts_with('\33')) {
    blanked.append(" ").append(text);
    text = blanked;
  }
  if (Machine::load(lua, text, name) == 0) return 1;
  lua_pushnil(lua);
  lua_insert(lua, -2);
  return 2;
}

int load_string(lua_State* lua) {
  std::size_t size = 0;
  const char* const text = luaL_checklstring(lua, 1, &size);
  return load_text(lua, {text, size}, luaL_optstring(lua, 2, text));
}

int load_pieces(lua_State* lua) {
  luaL_checktype(lua, 1, LUA_TFUNCTION);
  const char* const name = luaL_optstring(lua, 2, "=(load)");
  lua_settop(lua, 2);
  lua_pushliteral(lua, "");
  while (true) {
    lua_pushvalue(lua, 1);
    lua_call(lua, 0, 1);
    if (lua_isnil(lua, -1)) break;
    if (lua_isstring(lua, -1) == 0) return luaL_error(lua, "reader function must return a string");
    if (lua_objlen(lua, -1) == 0) break;
    lua_concat(lua, 2);
    // The count hook does not run while the reader is a C function.
    if (Machine::of(lua).strict()) Machine::of(lua).check_ended(lua);
  }
  lua_pop(lua, 1);
  std::size_t size = 0;
  const char* const text = lua_tolstring(lua, 3, &size);
  return load_text(lua, {text, size}, name);
}

// Lua's own `unpack` counts the range in an int, and the compiler removes its overflow check (CVE-2025-46817).
int unpack(lua_State* lua) {
  luaL_checktype(lua, 1, LUA_TTABLE);
  const std::int64_t first = luaL_optint(lua, 2, 1);
  const std::int64_t last = lua_isnoneornil(lua, 3) ? static_cast<int>(lua_objlen(lua, 1)) : luaL_checkint(lua, 3);
  const std::int64_t count = last - first + 1;
  if (count <= 0) return 0;
  if (count > LUAI_MAXCSTACK || lua_checkstack(lua, static_cast<int>(count)) == 0) {
    return luaL_error(lua, "too many results to unpack");
  }
  for (std::int64_t i = first; i <= last; ++i) lua_rawgeti(lua, 1, static_cast<int>(i));
  return static_cast<int>(count);
}

// Lua's own `tonumber` calls strtoul, which accepts "0b" before binary digits if Lua was built with glibc 2.38 or
// later.
std::atomic<lua_CFunction> library_to_number = nullptr;
int to_number(lua_State* lua) {
  const bool is_binary = lua_gettop(lua) >= 2 && static_cast<int>(lua_tointeger(lua, 2)) == 2;
  if (is_binary && PortableNumbers::uses_own_math() && lua_type(lua, 1) == LUA_TSTRING &&
      std::strpbrk(lua_tostring(lua, 1), "bB") != nullptr) {
    lua_pushnil(lua);
    return 1;
  }
  return library_to_number.load(std::memory_order_relaxed)(lua);
}

// `next` of what a stand-in stands for.
int next(lua_State* lua) {
  luaL_checktype(lua, 1, LUA_TTABLE);
  lua_settop(lua, 2);
  if (push_protected(lua, 1)) lua_replace(lua, 1);
  if (lua_next(lua, 1) != 0) return 2;
  lua_pushnil(lua);
  return 1;
}

int pairs(lua_State* lua) {
  luaL_checktype(lua, 1, LUA_TTABLE);
  lua_pushvalue(lua, lua_upvalueindex(1));
  lua_pushvalue(lua, 1);
  lua_pushnil(lua);
  return 3;
}

void refuse_protected(lua_State* lua, int index) {
  if (!push_protected(lua, index)) return;
  lua_pushliteral(lua, "Attempt to modify a readonly table");  // without a place, as Redis says it here
  lua_error(lua);
}

int raw_set(lua_State* lua) {
  luaL_checktype(lua, 1, LUA_TTABLE);
  luaL_checkany(lua, 2);
  luaL_checkany(lua, 3);
  refuse_protected(lua, 1);
  lua_settop(lua, 3);
  lua_rawset(lua, 1);
  return 1;
}

int raw_get(lua_State* lua) {
  luaL_checktype(lua, 1, LUA_TTABLE);
  luaL_checkany(lua, 2);
  lua_settop(lua, 2);
  if (push_protected(lua, 1)) lua_replace(lua, 1);
  lua_rawget(lua, 1);
  return 1;
}

int set_metatable(lua_State* lua) {
  luaL_checktype(lua, 1, LUA_TTABLE);
  const int type = lua_type(lua, 2);
  luaL_argcheck(lua, type == LUA_TNIL || type == LUA_TTABLE, 2, "nil or table expected");
  refuse_protected(lua, 1);
  if (luaL_getmetafield(lua, 1, "__metatable") != 0) return luaL_error(lua, "cannot change a protected metatable");
  lua_settop(lua, 2);
  lua_setmetatable(lua, 1);
  return 1;
}

int get_metatable(lua_State* lua) {
  luaL_checkany(lua, 1);
  if (push_protected(lua, 1)) {
    if (lua_getmetatable(lua, -1) == 0) {
      lua_pushnil(lua);
    } else {
      protect_table(lua);
    }
    return 1;
  }
  if (lua_getmetatable(lua, 1) == 0) {
    lua_pushnil(lua);
    return 1;
  }
  luaL_getmetafield(lua, 1, "__metatable");
  return 1;
}

// Collection is as repeatable as the rest; a full one costs what there is to look at.
int collect_garbage(lua_State* lua) {
  static const char* const kOptions[] = {"stop", "restart",  "collect",    "count",
                                         "step", "setpause", "setstepmul", nullptr};
  static const int kActions[] = {LUA_GCSTOP, LUA_GCRESTART,  LUA_GCCOLLECT,   LUA_GCCOUNT,
                                 LUA_GCSTEP, LUA_GCSETPAUSE, LUA_GCSETSTEPMUL};
  const int action = kActions[luaL_checkoption(lua, 1, "collect", kOptions)];
  const int extra = luaL_optint(lua, 2, 0);
  if (action == LUA_GCCOLLECT || action == LUA_GCSTEP) {
    Machine& machine = Machine::of(lua);
    machine.charge(lua, 100 + machine.heap_used() / 16);
  }
  const int result = lua_gc(lua, action, extra);
  if (action == LUA_GCCOUNT) {
    lua_pushnumber(lua, result + lua_gc(lua, LUA_GCCOUNTB, 0) / 1024.0);
  } else if (action == LUA_GCSTEP) {
    lua_pushboolean(lua, result);
  } else {
    lua_pushnumber(lua, result);
  }
  return 1;
}

// Grows the stack of `thread` for the arguments of a resumption. Lua would do that itself, but it reports a failed
// allocation to the handlers of `thread`, which are not the innermost ones if `thread` is waiting for another
// coroutine.
void reserve_arguments(lua_State* lua, lua_State* thread, int count) {
  if (thread == nullptr || thread == lua) return;
  try {
    lua_checkstack(thread, count);  // Lua's own function reports a count that is too large
  } catch (const void*) {           // Lua throws a pointer to its handler
    throw UnprotectedError{};
  }
}

// Tells the machine which coroutine runs while this object exists.
class RunningThread {
 public:
  RunningThread(lua_State* caller, lua_State* resumed) : caller_(caller) {
    if (resumed != nullptr) Machine::of(caller).thread = resumed;
  }
  ~RunningThread() { Machine::of(caller_).thread = caller_; }

 private:
  lua_State* caller_;
};

// A coroutine counts its instructions from zero, so its making and every resumption cost something by themselves. Lua's
// own function, an upvalue, runs in this one's frame, so that its messages name the caller.
int call_original(lua_State* lua, int upvalue, std::uint64_t steps, lua_State* resumed = nullptr, int arguments = 0) {
  charge(lua, steps);
  int results = 0;
  try {
    reserve_arguments(lua, resumed, arguments);
    const RunningThread running(lua, resumed);
    results = lua_tocfunction(lua, lua_upvalueindex(upvalue))(lua);
  } catch (const UnprotectedError&) {
    // Only a failed allocation raises an error in a coroutine that is not running.
    Machine::of(lua).end(Ending::kMemory);
  }
  Machine::of(lua).check_ended(lua);
  return results;
}
int coroutine_create(lua_State* lua) {
  return call_original(lua, 1, kCoroutineSteps);
}
int coroutine_resume(lua_State* lua) {
  return call_original(lua, 1, kResumeSteps, lua_tothread(lua, 1), lua_gettop(lua) - 1);
}
// What coroutine.wrap made: the first upvalue is the thread, where Lua's function expects it.
int coroutine_wrapped(lua_State* lua) {
  return call_original(lua, 2, kResumeSteps, lua_tothread(lua, lua_upvalueindex(1)), lua_gettop(lua));
}
int coroutine_wrap(lua_State* lua) {
  call_original(lua, 1, kCoroutineSteps);
  lua_getupvalue(lua, -1, 1);
  lua_pushcfunction(lua, lua_tocfunction(lua, -2));
  lua_pushcclosure(lua, coroutine_wrapped, 2);
  return 1;
}

// Makes the existing closure of a global run `replacement`. A new closure would move later objects in the heap, and
// their addresses decide the order of `pairs`, so old log entries would give other results. Lua has no call for this.
// Returns the original function.
lua_CFunction replace_in_place(lua_State* lua, const char* name, lua_CFunction replacement) {
  constexpr std::size_t kFunctionOffset = 4 * sizeof(void*);  // of `f` in Lua 5.1's CClosure
  lua_getglobal(lua, name);
  const lua_CFunction original = lua_tocfunction(lua, -1);
  ensure(original != nullptr, "only a C function is replaced in place");
  char* const slot = static_cast<char*>(const_cast<void*>(lua_topointer(lua, -1))) + kFunctionOffset;
  ensure(std::memcmp(slot, &original, sizeof original) == 0, "a C closure has the layout of Lua 5.1");
  std::memcpy(slot, &replacement, sizeof replacement);
  lua_pop(lua, 1);
  return original;
}

void wrap_field(lua_State* lua, const char* name, lua_CFunction function) {
  lua_getfield(lua, -1, name);
  lua_pushcclosure(lua, function, 1);
  lua_setfield(lua, -2, name);
}

}  // namespace

void open_base(lua_State* lua) {
  lua_pushcfunction(lua, luaopen_base);
  lua_pushliteral(lua, "");
  lua_call(lua, 1, 0);
  for (const char* name : {"dofile", "loadfile", "newproxy", "print", "getfenv", "setfenv"}) {
    lua_pushnil(lua);
    lua_setglobal(lua, name);
  }
  const luaL_Reg functions[] = {{"tostring", to_string},
                                {"pcall", protected_call},
                                {"xpcall", call_with_handler},
                                {"loadstring", load_string},
                                {"load", load_pieces},
                                {"next", next},
                                {"rawset", raw_set},
                                {"rawget", raw_get},
                                {"setmetatable", set_metatable},
                                {"getmetatable", get_metatable},
                                {"collectgarbage", collect_garbage}};
  for (const luaL_Reg& entry : functions) {
    lua_pushcfunction(lua, entry.func);
    lua_setglobal(lua, entry.name);
  }
  replace_in_place(lua, "unpack", unpack);
  library_to_number = replace_in_place(lua, "tonumber", to_number);
  lua_getglobal(lua, "next");
  lua_pushcclosure(lua, pairs, 1);
  lua_setglobal(lua, "pairs");

  lua_getglobal(lua, "coroutine");
  wrap_field(lua, "create", coroutine_create);
  wrap_field(lua, "resume", coroutine_resume);
  wrap_field(lua, "wrap", coroutine_wrap);
  lua_pop(lua, 1);
}

}  // namespace redraft::scripting
