add_library(search_aggregate
  calendar.cc clauses.cc columns.cc expression.cc first_rows.cc functions.cc merge.cc partial_result.cc plan.cc reducer.cc
  reply_rows.cc request.cc scan.cc sort_key.cc sorter.cc source.cc stage.cc string_functions.cc time_functions.cc)
target_link_libraries(search_aggregate PUBLIC search search_rows store)
