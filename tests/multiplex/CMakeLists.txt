redraft_test(multiplex_test multiplexer_test.cc LINK multiplex)
redraft_fuzzer(link_frame_fuzzer ../fuzz/link_frame_fuzzer.cc LINK multiplex)
