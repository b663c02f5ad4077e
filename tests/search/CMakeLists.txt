add_subdirectory(aggregate)
add_subdirectory(vector)

redraft_test(search_test
  definition_test.cc explain_test.cc fuzz_body.cc graph_query_test.cc key_rules_test.cc model.cc mutation_test.cc
  property_test.cc query_test.cc ranking_test.cc reply_test.cc rig.cc schema_check_test.cc slices_test.cc stemmer_test.cc
  LINK search)
redraft_fuzzer(search_fuzzer ../fuzz/search_fuzzer.cc fuzz_body.cc rig.cc LINK search)
