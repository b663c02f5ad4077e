# The state of one proxied connection, without sockets. The simulator runs it too.
add_library(proxied_connection
  client/connection_state.cc client/connection_state_shards.cc client/handshake.cc legacy/id_resends.cc client/proxied_connection.cc
  client/proxied_connection_failover.cc link/link_proof.cc
  client/reply_matcher.cc client/request_kinds.cc client/write_session.cc)
target_link_libraries(proxied_connection PUBLIC warnings basics commands resp)

# The routing of one client's requests to several shards, without sockets.
add_library(proxy_routing
  routing/every_leader_request.cc routing/ordered_replies.cc routing/pipeline_batch.cc routing/request_groups.cc routing/script_texts.cc routing/shard_connections.cc
  routing/request_router.cc routing/shard_directory.cc legacy/write_ids.cc)
target_link_libraries(proxy_routing PUBLIC proxied_connection)

# The proxy port: its thread, its listeners, and its connections to the nodes.
add_library(proxy
  leader_connection.cc leader_probe.cc leader_watch.cc proxy_client.cc proxy_port.cc stream.cc upstream.cc)
target_link_libraries(proxy PUBLIC proxy_routing net_transport node_link)
