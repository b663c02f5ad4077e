redraft_test(net_test doorbell_test.cc log_line_test.cc peer_network_test.cc worker_test.cc loop_relay_test.cc
             clients_test.cc io_dispatcher_test.cc parts_test.cc tls_test.cc stall_detector_test.cc cgroup_test.cc
             polled_socket_test.cc LINK net_transport)
redraft_test(net_server_test server_test.cc LINK net)

if(REDRAFT_SANITIZE STREQUAL "thread")
  add_library(tsan_close OBJECT tsan_close.c)
  target_sources(redraft-server PRIVATE $<TARGET_OBJECTS:tsan_close>)
  target_sources(net_server_test PRIVATE $<TARGET_OBJECTS:tsan_close>)
endif()

redraft_fuzzer(net_frame_fuzzer ../fuzz/net_frame_fuzzer.cc LINK net_transport)
