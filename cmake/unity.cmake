# Sources of a module are compiled many at a time: most of what a compiler does here is reading headers. The preset `dev`
# compiles them one by one. A file stands alone whose names another one of its module uses too.
option(REDRAFT_UNITY "compile the sources of a module several at a time" ON)
set(CMAKE_UNITY_BUILD ${REDRAFT_UNITY})
set(CMAKE_UNITY_BUILD_BATCH_SIZE 48)

function(compiled_alone directory)
  list(TRANSFORM ARGN PREPEND ${PROJECT_SOURCE_DIR}/${directory}/)
  set_source_files_properties(${ARGN} DIRECTORY ${PROJECT_SOURCE_DIR}/${directory}
                              PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
endfunction()
