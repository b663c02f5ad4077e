# The unit tests that ./runtests builds and runs without a flag. The tests of a whole node are left out: they need
# a precompiled header of their own, and the simulation runs the same code.
set(core_tests base_test commands_test golden_raft_test house_test proxy_test raft_test resp_test snapshot_test
  store_test wal_test)
add_custom_target(core_tests)
add_dependencies(core_tests ${core_tests})

# tests/<module> tests the module of that name through its public headers.
foreach(module house base resp raft wal snapshot store json bloom search scripting commands replica generator http multiplex net proxy tools golden sim faults released fuzz system bench)
  if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/${module}/CMakeLists.txt)
    add_subdirectory(${module})
  endif()
endforeach()
