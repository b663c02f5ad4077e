redraft_test(search_vector_test graph_test.cc kernels_test.cc vector_store_test.cc LINK search_vector)
