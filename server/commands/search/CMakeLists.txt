# The FT.* commands. The command table names their handlers, so this library and `commands` link each other.
add_library(search_commands access.cc changes.cc prepared_search.cc reads.cc)
target_link_libraries(search_commands PUBLIC commands search_indexes search_aggregate)
