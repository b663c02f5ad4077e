# Programs that need running servers; redis-compat/run starts those, so none of these is a ctest entry, and the
# sanitizers' builds can do without them.
if(REDRAFT_SANITIZE)
  return()
endif()

add_executable(hiredis_test hiredis-tests/hiredis_test.cc)
target_link_libraries(hiredis_test PRIVATE PkgConfig::hiredis PkgConfig::libuv warnings GTest::gtest GTest::gtest_main)

# Builds the helper programs that the suites in redis-compat, tests/system and tests/faults need.
add_custom_target(suite_programs)
add_dependencies(suite_programs alter_snapshot bench_client crashing_stemmer delay_relay failing_calls
  failing_lookups faulty_wire hiredis_test redraft-generate small_machine stall sync_gate wrong_strtod)
