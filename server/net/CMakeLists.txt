# TLS without sockets, which the proxy and the tools use too.
add_library(net_tls tls/context.cc tls/codec.cc tls/roles.cc)
target_link_libraries(net_tls PUBLIC warnings basics OpenSSL::SSL PRIVATE fmt::fmt)

add_library(log log.cc log_line.cc)
target_link_libraries(log PUBLIC warnings basics fmt::fmt PRIVATE spdlog::spdlog)

# Sockets, loops and threads need no replica beyond its headers, so they are built and tested alone.
add_library(net_transport
  handle.cc doorbell.cc clock.cc entropy.cc wake_timer.cc listen_address.cc listener.cc frame_reader.cc link.cc
  name_lookup.cc connector.cc dialer.cc peer_network.cc loop_relay.cc kept_sockets.cc server_calls.cc process.cc
  process_view.cc allocator.cc cgroup.cc disk_use.cc config_file.cc keepalive_thread.cc io/thread.cc io/threads.cc
  clients/client.cc clients/client_address.cc clients/clients.cc clients/io_dispatcher.cc
  peer_close.cc polled_socket.cc lingering_sockets.cc cpu_monitor.cc tcp_counters.cc mounts.cc)
target_link_libraries(net_transport PUBLIC warnings basics resp multiplex net_tls PkgConfig::libuv Threads::Threads log)
# The kernel's TCP header conflicts with that of the C library.
set_source_files_properties(tcp_counters.cc PROPERTIES SKIP_UNITY_BUILD_INCLUSION ON SKIP_PRECOMPILE_HEADERS ON)

# The replica's host.
add_library(net apply_record_file.cc archive_thread.cc crash_report.cc server.cc ports.cc replica_of.cc disk_threads.cc
  archive_units.cc redis_files.cc startup.cc tls/certificates.cc tls/directives.cc
  clients/busy_clients.cc clients/tls_handshakes.cc)
target_link_libraries(net PUBLIC net_transport replica)
