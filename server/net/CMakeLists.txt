# TLS without sockets, for everybody who has one.
add_library(net_tls tls/context.cc tls/codec.cc)
target_link_libraries(net_tls PUBLIC warnings basics OpenSSL::SSL)

add_library(log log.cc log_line.cc)
target_link_libraries(log PUBLIC warnings basics fmt::fmt PRIVATE spdlog::spdlog)

# Sockets, loops and threads need no replica beyond its headers, so they are built and tested alone.
add_library(net_transport
  handle.cc doorbell.cc clock.cc entropy.cc wake_timer.cc listen_address.cc listener.cc frame_reader.cc link.cc name_lookup.cc connector.cc dialer.cc peer_network.cc
  client.cc client_eviction.cc clients.cc loop_relay.cc kept_sockets.cc server_calls.cc process.cc process_view.cc allocator.cc disk_use.cc config_file.cc
  client_away.cc clients_away.cc keepalive_thread.cc io/thread.cc io/threads.cc utc_time.cc)
target_link_libraries(net_transport PUBLIC warnings basics resp net_tls PkgConfig::libuv Threads::Threads log)

# What a client says and hears through a proxy port, without sockets; and the port, a client of all nodes.
add_library(conversation proxy/connection_state.cc proxy/conversation.cc proxy/failover.cc proxy/lending.cc
  proxy/reply_matcher.cc proxy/reply_scanner.cc proxy/shared_reads.cc)
target_link_libraries(conversation PUBLIC warnings basics commands resp)
add_library(proxy proxy/own_node.cc proxy/proxy_client.cc proxy/proxy_port.cc proxy/read_pool.cc proxy/stream.cc
  proxy/leader_probe.cc proxy/upstream.cc)
target_link_libraries(proxy PUBLIC conversation net_transport)

# The tool that loads an RDB file through the log of a running cluster.
# and what REPLICAOF has of it.
add_library(import import/append_only_file.cc import/batch.cc import/blocking_client.cc import/dump_request.cc import/follower.cc import/importer.cc
  import/items.cc import/manifest.cc import/mapped_file.cc import/node_door.cc import/rdb_file.cc import/replication.cc import/source.cc import/spool.cc import/tool_options.cc)
target_link_libraries(import PUBLIC basics resp commands net_tls Threads::Threads PRIVATE log ZLIB::ZLIB)

# The tools that bring a running node's data out.
add_library(export export/backup_tool.cc export/exporter.cc export/output_file.cc)
target_link_libraries(export PUBLIC import snapshot)

# The replica's host, and the executable.
add_library(net apply_record_file.cc archive_thread.cc crash_report.cc server.cc doors.cc following.cc busy_clients.cc disk_threads.cc offline_tools.cc restore_tool.cc
  archive_dump.cc directory_owner.cc tls/certificates.cc tls/directives.cc tls/handshakes.cc)
target_link_libraries(net PUBLIC net_transport replica import)
add_executable(redraft-server main.cc)
if(NOT REDRAFT_SANITIZE)  # the sanitizers bring their own operator new
  target_sources(redraft-server PRIVATE large_blocks.cc)
endif()
set_target_properties(redraft-server PROPERTIES ENABLE_EXPORTS ON)  # for the names in a crash report's stack trace
target_link_libraries(redraft-server PRIVATE net http proxy import export $<$<CONFIG:RelWithDebInfo>:${JEMALLOC_LIBRARY}>)
