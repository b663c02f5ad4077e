add_library(resp extended.cc number.cc parser.cc reply_reader.cc reply_scanner.cc request.cc subnormal.cc writer.cc)
target_link_libraries(resp PUBLIC basics)
