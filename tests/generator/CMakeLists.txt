# Generated commands against the production state machine (docs/internals/generator.md).
add_library(generator
  checked_node.cc documents.cc episode.cc generator.cc grammar.cc invariants.cc redis_mirror.cc values.cc workload.cc
  comparison.cc equivalence.cc known_differences.cc reference_server.cc reply_tree.cc server_process.cc
  step.cc step_runner.cc)
target_link_libraries(generator PUBLIC state PRIVATE warnings)
set_source_files_properties(invariants.cc PROPERTIES COMPILE_OPTIONS -fno-access-control SKIP_UNITY_BUILD_INCLUSION ON)
if(REDRAFT_FUZZERS)
  # Only the product's branches guide the fuzzer.
  target_compile_options(generator PRIVATE -fno-sanitize=fuzzer-no-link)
endif()

add_executable(redraft-generate main.cc)
target_link_libraries(redraft-generate PRIVATE generator warnings)
compiled_as_test(redraft-generate)

add_library(fake_clock MODULE fake_clock.cc)
set_target_properties(fake_clock PROPERTIES LIBRARY_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR})
target_link_libraries(fake_clock PRIVATE warnings)
add_dependencies(redraft-generate fake_clock)

redraft_test(generator_test generator_test.cc journal_test.cc recording_test.cc regression_test.cc
             LINK generator ZLIB::ZLIB)
redraft_fuzzer(state_machine_fuzzer ../fuzz/state_machine_fuzzer.cc LINK generator)
