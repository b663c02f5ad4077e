# Search indexes over hashes and JSON documents; see README.md.
add_subdirectory(rows)
add_subdirectory(vector)
add_subdirectory(aggregate)

# The expression language, which FT.AGGREGATE and the FILTER of FT.CREATE share.
add_library(search_expressions
  syntax.cc aggregate/calendar.cc aggregate/expression.cc aggregate/functions.cc aggregate/string_functions.cc
  aggregate/time_functions.cc)
target_link_libraries(search_expressions PUBLIC search_rows)

add_library(search
  definition.cc geo.cc loader.cc phonetic.cc schema_check.cc text.cc
  index/dictionary.cc index/document.cc index/field_indexes.cc index/index.cc index/index_data.cc index/key_rules.cc
  index/number_tree.cc index/postings.cc index/sorted_terms.cc index/text_table.cc index/word_index.cc
  query/query_options.cc query/query_parser.cc query/query_text.cc query/query_weights.cc query/value_clauses.cc
  scan/best_hits.cc scan/candidates.cc scan/evaluator.cc scan/explain.cc scan/info.cc scan/matcher.cc scan/plan.cc
  scan/scoring.cc scan/search_merge.cc scan/search_request.cc scan/search_scan.cc scan/sieve.cc scan/statistics.cc
  scan/tag_values.cc scan/term_walk.cc scan/vector_sources.cc)
target_link_libraries(search
  PUBLIC json search_expressions search_rows search_vector store
  PRIVATE ${STEMMER_LIBRARY} ${UTF8PROC_LIBRARY})

# The replicated registry of definitions, and the indexes that a node derives from it.
add_library(search_indexes registry.cc indexes.cc)
target_link_libraries(search_indexes PUBLIC search store)
