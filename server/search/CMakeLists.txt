# Search indexes over hashes and JSON documents; see README.md.
add_subdirectory(rows)
add_subdirectory(vector)
add_subdirectory(aggregate)

add_library(search
  best_hits.cc candidates.cc definition.cc dictionary.cc document.cc evaluator.cc field_indexes.cc geo.cc index.cc
  index_data.cc info.cc loader.cc matcher.cc number_tree.cc plan.cc postings.cc query_options.cc query_parser.cc
  query_text.cc search_merge.cc search_request.cc search_scan.cc syntax.cc tag_values.cc text.cc text_table.cc
  value_clauses.cc)
target_link_libraries(search
  PUBLIC json search_rows search_vector store
  PRIVATE ${STEMMER_LIBRARY} ${UTF8PROC_LIBRARY})

# The replicated catalog of definitions, and the indexes that a node derives from it.
add_library(search_indexes catalog.cc indexes.cc)
target_link_libraries(search_indexes PUBLIC search store)
