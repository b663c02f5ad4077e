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
  cached_by_source_text(${name})
  foreach(target ${arg_FOR})
    if(TARGET ${target})  # some exist only with BUILD_TESTING
      target_precompile_headers(${target} REUSE_FROM ${name})
    endif()
  endforeach()
endfunction()

set(standard <algorithm> <array> <charconv> <chrono> <cmath> <deque> <functional> <map> <memory> <optional> <set> <span>
  <string> <variant> <vector>)
# With the quotes, CMake does not make these paths absolute, so a cached result names no other clone.
set(node ${standard} [["server/replica/group/group.h"]] [["server/replica/local/actions.h"]]
  [["server/replica/replica.h"]])

precompiled(standard_headers HEADERS ${standard}
  FOR commands fault_file_system log modules_unit raft_cluster scripting search_unit settings storage_unit store_unit)
precompiled(node_headers HEADERS ${node}
  FOR alter_snapshot generator group_unit net_unit node_unit redraft-server redraft-sim sim sim_runner sim_shards)

set_source_files_properties(server/net/large_blocks.cc DIRECTORY server PROPERTIES SKIP_PRECOMPILE_HEADERS ON)

if(NOT BUILD_TESTING)
  return()
endif()
# A node's headers add seconds to each unit, so only the tests of a node get them.
get_property(tests GLOBAL PROPERTY unit_tests)
set(node_tests allocation_test archive_test local_test lone_node_test net_server_test released_test replica_test
  search_node_test shard_services_test sim_test storage_faults_test membership_test repair_test)
list(REMOVE_ITEM tests ${node_tests})
precompiled(test_headers HEADERS ${standard} <gtest/gtest.h> FOR ${tests})
precompiled(node_test_headers HEADERS ${node} <gtest/gtest.h> FOR ${node_tests})
foreach(headers test_headers node_test_headers)
  compiled_as_test(${headers})
  target_link_libraries(${headers} PRIVATE GTest::gtest)
endforeach()
