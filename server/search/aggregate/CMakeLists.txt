add_library(search_aggregate
  clauses.cc columns.cc first_rows.cc merge.cc partial_result.cc plan.cc reducer.cc reply_rows.cc request.cc scan.cc
  sort_key.cc sorter.cc source.cc stage.cc)
target_link_libraries(search_aggregate PUBLIC search search_rows store)
