add_library(search_vector
  graph.cc graph_cache.cc graph_linker.cc graph_nodes.cc graph_search.cc graph_tuner.cc half.cc kernels.cc
  kernels_simd.cc planes.cc vector.cc vector_store.cc)
target_link_libraries(search_vector PUBLIC basics)
# Only this file reads the large headers of the intrinsics.
set_source_files_properties(kernels_simd.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)
