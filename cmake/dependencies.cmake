# All from Debian's packages; the list of packages is in cmake/packages.txt.
find_package(PkgConfig REQUIRED)
find_package(Threads REQUIRED)
find_package(Protobuf REQUIRED)
if(BUILD_TESTING)
  find_package(GTest REQUIRED)
  find_library(SIMDJSON_LIBRARY simdjson REQUIRED)  # the oracle for the JSON parser
endif()
find_package(CLI11 REQUIRED)
find_package(spdlog REQUIRED)
find_package(OpenSSL REQUIRED)
find_package(ZLIB REQUIRED)
pkg_check_modules(libuv REQUIRED IMPORTED_TARGET libuv)
pkg_check_modules(hiredis REQUIRED IMPORTED_TARGET hiredis)
# Its _FILE_OFFSET_BITS changes nothing on 64 bits, and no precompiled header would fit.
set_property(TARGET PkgConfig::hiredis PROPERTY INTERFACE_COMPILE_OPTIONS "")
pkg_check_modules(libmicrohttpd REQUIRED IMPORTED_TARGET libmicrohttpd)
pkg_check_modules(xxhash REQUIRED IMPORTED_TARGET libxxhash>=0.8.0)  # earlier versions compute another XXH3
pkg_check_modules(lz4 REQUIRED IMPORTED_TARGET liblz4)
find_library(ISAL_LIBRARY isal REQUIRED)
find_library(RE2_LIBRARY re2 REQUIRED)
find_library(STEMMER_LIBRARY stemmer REQUIRED)
find_library(UTF8PROC_LIBRARY utf8proc REQUIRED)
find_library(JEMALLOC_LIBRARY jemalloc REQUIRED)
