redraft_test(json_test fuzz_test.cc model.cc model_test.cc limits_test.cc mset_test.cc numbers_test.cc parse_test.cc
  regex_test.cc LINK commands ${SIMDJSON_LIBRARY})
set_source_files_properties(parse_test.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON)  # includes simdjson
redraft_fuzzer(json_text_fuzzer ../fuzz/json_text_fuzzer.cc LINK json)
redraft_fuzzer(json_path_fuzzer ../fuzz/json_path_fuzzer.cc LINK json)
