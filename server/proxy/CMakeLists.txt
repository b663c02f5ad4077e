# The state of one proxied connection, without sockets. The simulator runs it too.
add_library(proxied_connection
  connection_state.cc connection_state_shards.cc handshake.cc id_resends.cc proxied_connection.cc
  proxied_connection_failover.cc proxied_connection_sessionless.cc link_proof.cc
  reply_matcher.cc request_kinds.cc write_session.cc)
target_link_libraries(proxied_connection PUBLIC warnings basics commands resp)

# The routing of one client's requests to several shards, without sockets.
add_library(proxy_routing
  every_leader_request.cc ordered_replies.cc pipeline_batch.cc request_groups.cc script_texts.cc shard_connections.cc
  request_router.cc shard_directory.cc write_ids.cc)
target_link_libraries(proxy_routing PUBLIC proxied_connection)

# The proxy port: its thread, its listeners, and its connections to the nodes.
add_library(proxy
  leader_link.cc leader_probe.cc leader_watch.cc proxy_client.cc proxy_port.cc stream.cc upstream.cc)
target_link_libraries(proxy PUBLIC proxy_routing net_transport node_link)
