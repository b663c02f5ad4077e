# Faults of the disk, whole directories and whole nodes. The tests with real processes are in ./run.
redraft_test(storage_faults_test io_faults_test.cc damage_test.cc group_change_test.cc log_bounds_test.cc lost_log_test.cc unsynced_test.cc
  restart_reads_test.cc LINK replica fault_file_system)
redraft_test(archive_test archive_test.cc incoming_directory_test.cc LINK disk fault_file_system)
redraft_test(repair_test repair_test.cc LINK sim)
add_executable(alter_snapshot alter_snapshot.cc)  # for test_audit.py
target_link_libraries(alter_snapshot PRIVATE replica warnings)
not_sanitized(alter_snapshot)
redraft_fuzzer(entry_payload_fuzzer ${PROJECT_SOURCE_DIR}/tests/fuzz/entry_payload_fuzzer.cc LINK replica)
redraft_fuzzer(config_fuzzer ${PROJECT_SOURCE_DIR}/tests/fuzz/config_fuzzer.cc LINK settings)
# Preloaded into a server: lets one of its calls about files fail (failing_calls.c says how).
add_library(failing_calls SHARED failing_calls.c)
target_link_libraries(failing_calls PRIVATE ${CMAKE_DL_LIBS})
set_target_properties(failing_calls PROPERTIES LIBRARY_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR})
add_library(crashing_stemmer SHARED crashing_stemmer.c)
target_link_libraries(crashing_stemmer PRIVATE ${CMAKE_DL_LIBS})
set_target_properties(crashing_stemmer PROPERTIES LIBRARY_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR})
add_library(wrong_strtod SHARED wrong_strtod.c)
target_link_libraries(wrong_strtod PRIVATE ${CMAKE_DL_LIBS})
set_target_properties(wrong_strtod PROPERTIES LIBRARY_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR})
