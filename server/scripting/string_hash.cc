#include "server/scripting/string_hash.h"

#include <cstddef>
#include <cstdint>
#include <string_view>
#include <utility>

#include <lua5.1/lua.hpp>

#include "base/crc32c.h"

namespace redraft::scripting {

// Lua has no interface to its string table. These structures describe the beginnings of its private ones.
static_assert(std::string_view(LUA_RELEASE) == "Lua 5.1.5" && sizeof(void*) == 8);

struct [[gnu::may_alias]] LuaString {
  LuaString* next;
  std::uint8_t type;
  std::uint8_t gc_marks;
  std::uint32_t hash;
  std::size_t size;

  [[nodiscard]] std::string_view text() const { return {reinterpret_cast<const char*>(this + 1), size}; }
};

struct [[gnu::may_alias]] LuaStringTable {
  LuaString** buckets;
  std::uint32_t string_count;
  std::uint32_t bucket_count;
  void* allocator[2];
  std::uint8_t current_white;

  [[nodiscard]] LuaString*& bucket(std::uint32_t hash) const { return buckets[hash & (bucket_count - 1)]; }
};

struct [[gnu::may_alias]] LuaThread {
  void* header[4];
  LuaStringTable* strings;
};

// The linker redirects Lua's calls of luaS_newlstr to `intern` (--wrap, CMakeLists.txt).
LuaString* intern(LuaThread*, const char*, std::size_t) asm("__wrap__Z12luaS_newlstrP9lua_StatePKcm");
LuaString* intern_sampled(LuaThread*, const char*, std::size_t) asm("__real__Z12luaS_newlstrP9lua_StatePKcm");

namespace {

thread_local bool hashes_whole_strings = false;

[[gnu::noinline]] LuaString* intern_whole(LuaThread* thread, std::string_view text) {
  constexpr std::uint8_t kWhiteMarks = 3;
  const LuaStringTable& table = *thread->strings;
  const std::uint32_t hash = crc32c(text);
  for (LuaString* string = table.bucket(hash); string != nullptr; string = string->next) {
    if (string->hash != hash || string->text() != text) continue;
    const bool awaits_sweep = (string->gc_marks & ~table.current_white & kWhiteMarks) != 0;
    if (awaits_sweep) string->gc_marks ^= kWhiteMarks;
    return string;
  }
  // A string of the compiled code is found under Lua's own hash. A new one moves to its other bucket.
  const std::uint32_t count_before = table.string_count;
  LuaString* const string = intern_sampled(thread, text.data(), text.size());
  if (table.string_count == count_before) return string;
  LuaString** link = &table.bucket(string->hash);
  while (*link != string) link = &(*link)->next;
  *link = string->next;
  string->hash = hash;
  string->next = std::exchange(table.bucket(hash), string);
  return string;
}

}  // namespace

void hash_whole_strings(bool enabled) {
  hashes_whole_strings = enabled;
}

LuaString* intern(LuaThread* thread, const char* text, std::size_t size) {
  return size >= 32 && hashes_whole_strings ? intern_whole(thread, {text, size}) : intern_sampled(thread, text, size);
}

}  // namespace redraft::scripting
