redraft_test(search_node_test commands_test.cc drop_test.cc indexes_test.cc indexing_record_test.cc property_test.cc
  slices_test.cc LINK sim)
