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
  scan/best_hits.cc scan/candidates.cc definition.cc index/dictionary.cc index/document.cc scan/evaluator.cc scan/explain.cc index/field_indexes.cc geo.cc
  index/index.cc index/index_data.cc scan/info.cc index/key_rules.cc loader.cc scan/matcher.cc index/number_tree.cc scan/plan.cc index/postings.cc query/query_options.cc
  query/query_parser.cc query/query_text.cc scan/search_merge.cc scan/search_request.cc scan/search_scan.cc scan/tag_values.cc text.cc index/text_table.cc
  schema_check.cc query/value_clauses.cc scan/vector_sources.cc
  phonetic.cc query/query_weights.cc scan/scoring.cc scan/sieve.cc index/sorted_terms.cc scan/statistics.cc scan/term_walk.cc index/word_index.cc)
target_link_libraries(search
  PUBLIC json search_expressions search_rows search_vector store
  PRIVATE ${STEMMER_LIBRARY} ${UTF8PROC_LIBRARY})

# The replicated registry of definitions, and the indexes that a node derives from it.
add_library(search_indexes registry.cc indexes.cc)
target_link_libraries(search_indexes PUBLIC search store)
