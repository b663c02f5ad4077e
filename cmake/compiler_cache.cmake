# Compiles through ccache, so that all clones on a machine share their object files. The build also works if ccache is
# missing or cannot write its cache.
option(REDRAFT_CCACHE "compile through ccache, with g++" OFF)

# Makes ccache compare the target's source files instead of the preprocessor's output. A precompiled header needs that,
# because g++ implements #pragma once with the checksums of its files, which also cover comments and spaces.
function(cached_by_source_text target)
  if(REDRAFT_CCACHE)
    set_property(TARGET ${target} PROPERTY CXX_COMPILER_LAUNCHER env CCACHE_DEPEND=1 ${CMAKE_CXX_COMPILER_LAUNCHER})
  endif()
endfunction()

if(NOT REDRAFT_CCACHE)
  return()
endif()

# ccache makes the paths below its base directory relative, and needs these two exceptions for precompiled headers.
set(launcher env CCACHE_BASEDIR=${PROJECT_SOURCE_DIR} CCACHE_SLOPPINESS=pch_defines,time_macros ccache)
file(CONFIGURE OUTPUT ccache_probe.cc CONTENT "")
execute_process(COMMAND ${launcher} ${CMAKE_CXX_COMPILER} -c ccache_probe.cc WORKING_DIRECTORY ${PROJECT_BINARY_DIR}
                RESULT_VARIABLE status ERROR_VARIABLE reason)
if(NOT status EQUAL 0)
  message(STATUS "Compiling without ccache: ${reason}")
  return()
endif()
set(CMAKE_CXX_COMPILER_LAUNCHER ${launcher})

# Messages and debug information show those relative paths as they show the absolute ones (warnings.cmake).
cmake_path(RELATIVE_PATH PROJECT_SOURCE_DIR BASE_DIRECTORY ${PROJECT_BINARY_DIR} OUTPUT_VARIABLE relative_source)
add_compile_options(-ffile-prefix-map=${relative_source}=.)
