# tests/<module> tests the module of that name through its public headers.
foreach(module house base resp raft wal snapshot store json bloom search scripting commands replica generator http net proxy tools golden sim faults released fuzz system bench)
  if(EXISTS ${CMAKE_CURRENT_SOURCE_DIR}/${module}/CMakeLists.txt)
    add_subdirectory(${module})
  endif()
endforeach()
