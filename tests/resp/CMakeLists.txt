redraft_test(resp_test parser_test.cc reply_test.cc reply_scanner_test.cc number_test.cc LINK resp allocations)

redraft_fuzzer(resp_request_fuzzer ../fuzz/resp_request_fuzzer.cc LINK resp)
redraft_fuzzer(resp_reply_fuzzer ../fuzz/resp_reply_fuzzer.cc LINK resp)
redraft_fuzzer(reply_scanner_fuzzer ../fuzz/reply_scanner_fuzzer.cc LINK resp)
