# Regular expressions whose results and costs are the same on every system (docs/internals/libraries.md).
add_library(regex code_set.cc compiler.cc legacy.cc matcher.cc)
target_link_libraries(regex PUBLIC basics PRIVATE ${RE2_LIBRARY})
set_source_files_properties(legacy.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)  # the only file with RE2's headers
