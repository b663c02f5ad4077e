# Profile-guided and link-time optimization of the code on the path of a command. packaging/build_optimized builds with
# `generate`, runs a workload, and builds again with `use`. Both builds need the same directory, because g++ keeps each
# profile beside its object file. The other units are compiled only once.
set(REDRAFT_PROFILE "" CACHE STRING "generate: instrument the hot units; use: optimize them with the recorded profile")
if(NOT REDRAFT_PROFILE)
  return()
endif()
if(NOT CMAKE_CXX_COMPILER_ID STREQUAL "GNU" OR NOT REDRAFT_UNITY OR BUILD_TESTING)
  message(FATAL_ERROR "REDRAFT_PROFILE needs g++, REDRAFT_UNITY=ON and BUILD_TESTING=OFF")
endif()

if(REDRAFT_PROFILE STREQUAL "generate")
  set(compile_options -fprofile-generate)
  set(link_options -fprofile-generate)
elseif(REDRAFT_PROFILE STREQUAL "use")
  # Without partial training, commands that the workload does not run would be optimized for size. The correction is for
  # counters that several threads have updated at once.
  set(compile_options -fprofile-use -fprofile-partial-training -fprofile-correction)
else()
  message(FATAL_ERROR "REDRAFT_PROFILE must be empty, generate or use")
endif()
# Both builds need -flto, because it changes the control flow that a profile describes. The linker generates the code,
# so it needs the options of warnings.cmake that affect results too.
list(APPEND compile_options -flto -DREDRAFT_PROFILED)
list(APPEND link_options -flto=auto -ffp-contract=off -fno-math-errno -fsigned-char)

foreach(unit storage_unit store_unit commands state group_unit node_unit net_unit)
  target_compile_options(${unit} PRIVATE ${compile_options})
  # With g++, a precompiled header brings the optimization options with which it was compiled.
  set_target_properties(${unit} PROPERTIES DISABLE_PRECOMPILE_HEADERS ON)
endforeach()
foreach(program redraft-server redraft-admin)
  target_link_options(${program} PRIVATE ${link_options})
endforeach()
