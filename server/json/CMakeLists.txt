# JSON values, their text and their paths; see README.md.
add_library(json builder.cc edits.cc merge.cc pages.cc parse.cc path.cc path_syntax.cc pattern.cc print.cc
  child_finder.cc draft.cc quick_check.cc value.cc)
target_link_libraries(json PUBLIC basics regex resp)
# These files include fast_float or intrinsics.
set_source_files_properties(parse.cc quick_check.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
