redraft_test(proxy_test link_proof_test.cc proxied_connection_test.cc LINK proxy_core)
