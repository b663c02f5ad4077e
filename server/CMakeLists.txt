add_subdirectory(regex)
add_subdirectory(json)
add_subdirectory(store)
add_subdirectory(search)
add_subdirectory(scripting)
add_subdirectory(commands)
add_subdirectory(replica)
add_subdirectory(multiplex)
add_subdirectory(node_link)
add_subdirectory(http)
add_subdirectory(net)
add_subdirectory(proxy)
add_subdirectory(client)
add_subdirectory(redis_link)
add_subdirectory(tools)
add_subdirectory(admin)

add_executable(redraft-server main.cc)
if(NOT REDRAFT_SANITIZE)  # the sanitizers bring their own operator new
  target_sources(redraft-server PRIVATE net/large_blocks.cc)
endif()
set_target_properties(redraft-server PROPERTIES ENABLE_EXPORTS ON)  # for the names in a crash report's stack trace
target_link_libraries(redraft-server
  PRIVATE net http proxy standalone_proxy redis_link tools $<$<NOT:$<CONFIG:Debug>>:${JEMALLOC_LIBRARY}>)
