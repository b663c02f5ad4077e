include(GoogleTest)
enable_testing()

# The product's code is optimized; a test's own takes longer to compile than to run.
function(compiled_as_test name)
  if(REDRAFT_SANITIZE)
    target_compile_options(${name} PRIVATE -O0)
  else()
    target_compile_options(${name} PRIVATE $<$<CONFIG:RelWithDebInfo>:-Og -g0>)
  endif()
endfunction()

# redraft_test(NAME sources... LINK libraries...): one GoogleTest binary per module, run as one ctest entry.
function(redraft_test name)
  cmake_parse_arguments(arg "" "" "LINK" ${ARGN})
  add_executable(${name} ${arg_UNPARSED_ARGUMENTS})
  target_link_libraries(${name} PRIVATE ${arg_LINK} source_path warnings GTest::gtest GTest::gmock GTest::gtest_main)
  compiled_as_test(${name})
  set_property(GLOBAL APPEND PROPERTY unit_tests ${name})
  add_test(NAME ${name} COMMAND ${name} --gtest_brief=1)
  if(name IN_LIST core_tests)
    set_tests_properties(${name} PROPERTIES LABELS core)
  endif()
endfunction()

# What runs under no sanitizer is built there only when it is asked for by its name.
function(not_sanitized)
  if(REDRAFT_SANITIZE)
    set_target_properties(${ARGN} PROPERTIES EXCLUDE_FROM_ALL ON)
  endif()
endfunction()

# redraft_fuzzer(NAME sources... LINK libraries...): a libFuzzer binary in the fuzz preset, nothing elsewhere.
function(redraft_fuzzer name)
  if(NOT REDRAFT_FUZZERS)
    return()
  endif()
  cmake_parse_arguments(arg "" "" "LINK" ${ARGN})
  add_executable(${name} ${arg_UNPARSED_ARGUMENTS})
  target_compile_options(${name} PRIVATE -fsanitize=fuzzer)
  target_link_options(${name} PRIVATE -fsanitize=fuzzer)
  target_link_libraries(${name} PRIVATE ${arg_LINK} warnings)
endfunction()
