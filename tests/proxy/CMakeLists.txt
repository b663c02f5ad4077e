redraft_test(proxy_test proxied_connection_test.cc reply_scanner_test.cc LINK proxied_connection)
redraft_fuzzer(reply_scanner_fuzzer ../fuzz/reply_scanner_fuzzer.cc ${PROJECT_SOURCE_DIR}/server/proxy/reply_scanner.cc
               LINK basics resp)
