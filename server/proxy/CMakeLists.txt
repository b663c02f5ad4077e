# The proxy without sockets and clocks. The simulator runs it too.
add_library(proxy_core
  leader_connection.cc proxy.cc proxy_client.cc upstream.cc
  client/attachment.cc client/connection_state.cc client/connection_state_shards.cc client/handshake.cc
  client/id_resends.cc client/outcomes.cc client/proxied_connection.cc client/replier.cc client/reply_matcher.cc
  client/reply_reader.cc client/request_kinds.cc client/request_queue.cc client/request_writer.cc
  client/restorable_state.cc client/write_session.cc
  link/dial.cc link/link.cc link/link_proof.cc link/links.cc link/opening.cc
  memory/client_memory.cc memory/connection_memory.cc memory/message_turns.cc
  relay/detour.cc relay/port_check.cc relay/relay.cc relay/route_race.cc
  routing/every_leader_request.cc routing/ordered_replies.cc routing/pipeline_batch.cc routing/request_groups.cc
  routing/request_router.cc routing/routed_connection.cc routing/script_texts.cc routing/shard_connections.cc
  routing/shard_directory.cc
  watch/group_history.cc watch/leader_watch.cc watch/member_checks.cc watch/near_follower.cc watch/node_query.cc
  watch/shard_log.cc)
target_link_libraries(proxy_core PUBLIC warnings basics commands multiplex proxy_protocol resp PRIVATE fmt::fmt)

# The threads and sockets of the proxy port and of the relays.
add_library(proxy proxy_port.cc socket_host.cc relay/relay_thread.cc)
target_link_libraries(proxy PUBLIC proxy_core net_transport node_link settings)

# `redraft-server proxy`: the same port in a process without a node.
add_library(standalone_proxy standalone/options.cc standalone/probes.cc standalone/process_report.cc
  standalone/standalone.cc)
target_link_libraries(standalone_proxy PUBLIC proxy net http)
