if(REDRAFT_SANITIZE)  # the benchmarks do not run under sanitizers
  return()
endif()

add_executable(bench_client bench_client.cc)
target_link_libraries(bench_client PRIVATE warnings)

add_executable(cluster_client EXCLUDE_FROM_ALL cluster_client.cc)
target_link_libraries(cluster_client PRIVATE warnings basics resp store)

add_executable(faulty_wire faulty_wire.cc)
target_link_libraries(faulty_wire PRIVATE warnings basics)

add_executable(delay_relay delay_relay.cc)
target_link_libraries(delay_relay PRIVATE warnings basics Threads::Threads)

# Preloaded into a server by the benchmark `threads`.
add_library(quick_clients SHARED quick_clients.c)
target_link_libraries(quick_clients PRIVATE ${CMAKE_DL_LIBS})
set_target_properties(quick_clients PROPERTIES LIBRARY_OUTPUT_DIRECTORY ${CMAKE_BINARY_DIR})

find_path(HNSWLIB_INCLUDE_DIR hnswlib/hnswlib.h)
if(HNSWLIB_INCLUDE_DIR AND NOT CMAKE_CROSSCOMPILING)
  add_library(knn_reference STATIC EXCLUDE_FROM_ALL knn/reference.cc)
  target_include_directories(knn_reference SYSTEM PRIVATE ${HNSWLIB_INCLUDE_DIR})
  target_include_directories(knn_reference PRIVATE ${PROJECT_SOURCE_DIR})
  target_compile_options(knn_reference PRIVATE -O3 -march=native)
  add_executable(knn_bench EXCLUDE_FROM_ALL knn/knn_bench.cc)
  target_link_libraries(knn_bench PRIVATE warnings knn_reference search)
endif()
