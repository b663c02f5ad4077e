redraft_test(search_aggregate_test
  expression_test.cc fuzz_test.cc model_test.cc pipeline_test.cc rows_test.cc LINK search_aggregate)
redraft_fuzzer(aggregate_fuzzer ${PROJECT_SOURCE_DIR}/tests/fuzz/aggregate_fuzzer.cc LINK search_aggregate)
