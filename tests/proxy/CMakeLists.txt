redraft_test(proxy_test
  attachment_test.cc connection_memory_test.cc group_history_test.cc link_proof_test.cc message_turns_test.cc
  outcomes_test.cc protocol_test.cc proxied_connection_test.cc relay_test.cc replier_test.cc reply_reader_test.cc
  request_queue_test.cc request_writer_test.cc restorable_state_test.cc routed_connection_test.cc write_session_test.cc
  LINK proxy_core fmt::fmt)
