redraft_test(proxy_test conversation_test.cc reply_scanner_test.cc LINK conversation)
redraft_fuzzer(reply_scanner_fuzzer ../fuzz/reply_scanner_fuzzer.cc ${PROJECT_SOURCE_DIR}/server/proxy/reply_scanner.cc
               LINK basics resp)
