#include <lua5.1/lua.hpp>

// Lua catches every C++ exception, such as std::bad_alloc from a command. lua_resume then returns the status -1, and
// its error value is an uninitialized stack slot. The linker redirects the coroutine library's calls of lua_resume to
// this file (--wrap, CMakeLists.txt), so that a script cannot read that value.
extern "C" int __real_lua_resume(lua_State* thread, int arguments);
extern "C" int __wrap_lua_resume(lua_State* thread, int arguments);

int __wrap_lua_resume(lua_State* thread, int arguments) {
  const int status = __real_lua_resume(thread, arguments);
  if (status >= 0) return status;
  lua_pop(thread, 1);
  lua_pushliteral(thread, "not enough memory");
  return LUA_ERRMEM;
}
