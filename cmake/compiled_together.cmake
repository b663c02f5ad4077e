# Libraries that are compiled as one unit, because each unit instantiates and optimizes the same templates again. The
# libraries remain as names to link, and the preset `dev` compiles and links each by itself.
if(NOT REDRAFT_UNITY)
  return()
endif()

# The compiler needs up to 2 GB for one of these units, so the machine's memory limits how many run at once.
cmake_host_system_information(RESULT memory_mb QUERY TOTAL_PHYSICAL_MEMORY)
math(EXPR large_jobs "${memory_mb} / 4500 + 1")
set_property(GLOBAL APPEND PROPERTY JOB_POOLS large_units=${large_jobs})

# compiled_together(NAME libraries... [CALLS_SCRIPTS]) moves the libraries' sources into a new library, which each of
# them then links. A source that is compiled alone stays where it is. CALLS_SCRIPTS gives each library the link options
# of `scripting`, which do not pass through the unit's private links.
function(compiled_together name)
  cmake_parse_arguments(arg CALLS_SCRIPTS "" "" ${ARGN})
  get_target_property(script_options scripting INTERFACE_LINK_OPTIONS)
  add_library(${name})
  set_target_properties(${name} PROPERTIES UNITY_BUILD_BATCH_SIZE 0 JOB_POOL_COMPILE large_units)
  foreach(library ${arg_UNPARSED_ARGUMENTS})
    get_target_property(directory ${library} SOURCE_DIR)
    get_target_property(sources ${library} SOURCES)
    foreach(source ${sources})
      cmake_path(ABSOLUTE_PATH source BASE_DIRECTORY ${directory})
      get_source_file_property(alone ${source} TARGET_DIRECTORY ${library} SKIP_UNITY_BUILD_INCLUSION)
      if(NOT alone)
        target_sources(${name} PRIVATE ${source})
        set_source_files_properties(${source} TARGET_DIRECTORY ${library} PROPERTIES HEADER_FILE_ONLY ON)
      endif()
    endforeach()
    get_target_property(links ${library} LINK_LIBRARIES)
    target_link_libraries(${name} PRIVATE ${library} ${links})
    target_link_libraries(${library} PUBLIC ${name})
    set_target_properties(${library} PROPERTIES LINKER_LANGUAGE CXX)
    if(arg_CALLS_SCRIPTS)
      target_link_options(${library} INTERFACE ${script_options})
    endif()
  endforeach()
endfunction()

compiled_together(storage_unit basics resp raft wal snapshot)
compiled_together(store_unit regex json store)
compiled_together(search_unit search_rows search_vector search_expressions search search_indexes search_aggregate
                  search_commands CALLS_SCRIPTS)
compiled_together(modules_unit json_commands bloom_commands rdb_modules)
compiled_together(group_unit proxy_protocol metrics state disk peers group)
compiled_together(node_unit subscribers local shards clients replica)
compiled_together(net_unit multiplex net_tls net_transport net node_link proxy_core proxy CALLS_SCRIPTS)

# This code is not on the path of a command, so it is optimized less. It has no precompiled header, because with g++
# that would set the optimization level.
compiled_together(cold_unit shard_map http_answers http client redis_link tools CALLS_SCRIPTS)
target_compile_options(cold_unit PRIVATE $<$<CONFIG:RelWithDebInfo>:-Og>)
