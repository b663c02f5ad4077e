# Also used by the tests of every module that writes files, and by the simulator.
add_library(fault_file_system fault_disk.cc fault_file_system.cc)
target_link_libraries(fault_file_system PUBLIC basics PRIVATE warnings)

add_library(allocations allocations.cc)
target_link_libraries(allocations PRIVATE warnings)

add_library(source_path source_path.cc)
target_link_libraries(source_path PRIVATE warnings)
target_compile_definitions(source_path PRIVATE REDRAFT_SOURCE_DIR="${PROJECT_SOURCE_DIR}")

redraft_test(base_test file_system_test.cc text_test.cc LINK fault_file_system basics)
# By itself: it stands before some functions of libc.
redraft_test(system_calls_test system_calls_test.cc LINK basics)
