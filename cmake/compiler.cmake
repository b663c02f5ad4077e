# Requires GCC 16, or clang 22 with the C++ library of GCC 16, and lets the programs find that library at run time.
#
# The cross build is only a test of arm64's results, and takes the newest cross compiler that it can get.
if(CMAKE_CXX_COMPILER_ID STREQUAL "Clang" AND CMAKE_CXX_COMPILER_VERSION VERSION_GREATER_EQUAL 22)
  # By itself, clang takes the system's GCC, which may be older than the g++ on the PATH.
  execute_process(COMMAND g++ -print-libgcc-file-name OUTPUT_VARIABLE libgcc COMMAND_ERROR_IS_FATAL ANY)
  cmake_path(GET libgcc PARENT_PATH gcc_directory)
  add_compile_options(--gcc-install-dir=${gcc_directory})
  add_link_options(--gcc-install-dir=${gcc_directory})
  set(gcc g++)
elseif(CMAKE_CXX_COMPILER_ID STREQUAL "GNU"
       AND (CMAKE_CXX_COMPILER_VERSION VERSION_GREATER_EQUAL 16 OR CMAKE_CROSSCOMPILING))
  set(gcc ${CMAKE_CXX_COMPILER})
  # These can index the objects of link-time optimization.
  set(CMAKE_AR ${CMAKE_CXX_COMPILER_AR})
  set(CMAKE_RANLIB ${CMAKE_CXX_COMPILER_RANLIB})
else()
  message(FATAL_ERROR "redraft needs GCC 16 or clang 22, but ${CMAKE_CXX_COMPILER} is ${CMAKE_CXX_COMPILER_VERSION}. "
                      "After an upgrade of the compiler, delete ${PROJECT_BINARY_DIR}.")
endif()

# Debian's libstdc++ is older than GCC 16 needs, so packaging/CMakeLists.txt installs the compiler's own. It is not
# linked statically, because Debian's C++ libraries would then load a second copy into the process.
foreach(name libstdc++.so.6 libgcc_s.so.1)
  execute_process(COMMAND ${gcc} -print-file-name=${name} OUTPUT_VARIABLE file OUTPUT_STRIP_TRAILING_WHITESPACE
                  COMMAND_ERROR_IS_FATAL ANY)
  file(REAL_PATH ${file} runtime_${name})
  cmake_path(GET runtime_${name} PARENT_PATH directory)
  list(APPEND CMAKE_BUILD_RPATH ${directory})
endforeach()
set(CMAKE_INSTALL_RPATH $ORIGIN/../lib/redraft)
