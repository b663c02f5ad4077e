# Precompiles the headers that most units include: the standard library's, a node's, and those with GoogleTest. The
# preset `dev` does not use precompiled headers, so it detects a missing #include.
if(NOT REDRAFT_UNITY)
  return()
endif()

# precompiled(NAME HEADERS headers... FOR targets...)
function(precompiled name)
  cmake_parse_arguments(arg "" "" "HEADERS;FOR" ${ARGN})
  file(CONFIGURE OUTPUT ${name}.cc CONTENT "")
  add_library(${name} OBJECT EXCLUDE_FROM_ALL ${PROJECT_BINARY_DIR}/${name}.cc)
  target_link_libraries(${name} PRIVATE warnings)
  target_precompile_headers(${name} PRIVATE ${arg_HEADERS})
  foreach(target ${arg_FOR})
    if(TARGET ${target})  # some exist only with BUILD_TESTING
      target_precompile_headers(${target} REUSE_FROM ${name})
    endif()
  endforeach()
endfunction()

set(standard <algorithm> <array> <charconv> <chrono> <cmath> <deque> <functional> <map> <memory> <optional> <set> <span>
  <string> <variant> <vector>)
set(node ${standard} server/replica/group/group.h server/replica/local/actions.h server/replica/replica.h)

precompiled(standard_headers HEADERS ${standard}
  FOR basics commands proxied_connection proxy_routing regex fault_file_system http http_answers log net_tls node_link proxy raft
      raft_cluster redis_link resp scripting settings snapshot store wal
      json json_commands bloom_commands rdb_modules regex search search_aggregate search_commands search_expressions
      search_indexes search_rows search_vector)
precompiled(node_headers HEADERS ${node}
  FOR alter_snapshot clients disk generator group subscribers local metrics net net_transport peers redraft-server redraft-sim
      replica shard_map shards sim sim_runner sim_shards state tools)

if(NOT BUILD_TESTING)
  return()
endif()
get_property(tests GLOBAL PROPERTY unit_tests)
precompiled(test_headers HEADERS ${node} <gtest/gtest.h> FOR ${tests})
compiled_as_test(test_headers)
target_link_libraries(test_headers PRIVATE GTest::gtest)
