add_library(search_rows encoding.cc value.cc)
target_link_libraries(search_rows PUBLIC resp)
