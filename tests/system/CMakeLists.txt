if(REDRAFT_SANITIZE)  # the suites that preload these libraries do not run under sanitizers
  return()
endif()

# Preloaded into a server: counts its fdatasyncs and can hold them (durability/sync_gate.c says how).
add_library(sync_gate SHARED durability/sync_gate.c)
target_link_libraries(sync_gate PRIVATE ${CMAKE_DL_LIBS})
set_target_properties(sync_gate PROPERTIES LIBRARY_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR})

# Preloaded into a server: kills it when it exceeds the memory of a small machine.
add_library(small_machine SHARED memory/small_machine.c)
target_link_libraries(small_machine PRIVATE Threads::Threads)
set_target_properties(small_machine PROPERTIES LIBRARY_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR})

# Preloaded into a server: stalls its event loop (stalls/stall.c says how).
add_library(stall SHARED stalls/stall.c)
set_target_properties(stall PROPERTIES LIBRARY_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR})

# Preloaded into a server: makes its lookups of host names fail (proxy/failing_lookups.c says how).
add_library(failing_lookups SHARED proxy/failing_lookups.c)
target_link_libraries(failing_lookups PRIVATE ${CMAKE_DL_LIBS})
set_target_properties(failing_lookups PROPERTIES LIBRARY_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR})
