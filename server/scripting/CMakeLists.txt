# Lua as a deterministic machine. Knows RESP, and neither commands nor the keyspace.
include(lua)
add_library(scripting
  base_library.cc bit_library.cc heap.cc json_decoder.cc json_library.cc library_registration.cc machine.cc
  math_library.cc msgpack_library.cc os_library.cc pattern.cc portable.cc protection.cc quad_math.cc redis_library.cc
  replies.cc resume.cc rounded_math.cc sha1.cc shebang.cc string_hash.cc string_library.cc struct_library.cc
  table_library.cc)
target_include_directories(scripting SYSTEM PRIVATE ${LUA_INCLUDE} ${LUA_INCLUDE}/lua5.1)
target_link_libraries(scripting PUBLIC basics resp PRIVATE lua OpenSSL::Crypto ${CMAKE_DL_LIBS} m)
# Every target that links Lua uses these functions from portable.cc, resume.cc and string_hash.cc.
target_link_options(scripting INTERFACE
  LINKER:--wrap=pow,--wrap=strtod,--wrap=lua_tointeger,--wrap=__sprintf_chk,--wrap=lua_resume
  LINKER:--wrap=_Z12luaS_newlstrP9lua_StatePKcm)
