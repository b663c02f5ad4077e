redraft_test(tools_test client_test.cc connection_test.cc consistent_cut_test.cc import_test.cc
  slot_coverage_test.cc utc_time_test.cc LINK tools)

redraft_fuzzer(rdb_file_fuzzer ../fuzz/rdb_file_fuzzer.cc LINK redis_link)
redraft_fuzzer(aof_file_fuzzer ../fuzz/aof_file_fuzzer.cc LINK redis_link)
