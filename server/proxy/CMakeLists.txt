# The state of one proxied connection, without sockets. The simulator runs it too.
add_library(proxied_connection
  connection_state.cc proxied_connection.cc handshake.cc reply_matcher.cc reply_scanner.cc request_kinds.cc shared_reads.cc)
target_link_libraries(proxied_connection PUBLIC warnings basics commands resp)

# The proxy port: its thread, its listeners, and its connections to the nodes.
add_library(proxy leader_probe.cc leader_watch.cc proxy_client.cc proxy_port.cc read_pool.cc stream.cc upstream.cc)
target_link_libraries(proxy PUBLIC proxied_connection net_transport node_link)
