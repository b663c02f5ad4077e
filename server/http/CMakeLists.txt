# http_answers builds the HTTP responses from the node's replies, and http is the port itself. The status page is
# compiled into the program.
file(READ page.html PAGE)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS page.html)
configure_file(page.cc.in page.cc @ONLY)

add_library(http_answers
  diagnosis.cc events.cc exposition.cc field_metrics.cc health.cc health_metrics.cc history.cc info.cc members.cc
  metrics.cc proxies.cc raft_metrics.cc redis_metrics.cc shard_metrics.cc shards.cc slow_command.cc status.cc units.cc)
target_link_libraries(http_answers PUBLIC node_link PRIVATE fmt::fmt)

add_library(http http_port.cc http_server.cc ${CMAKE_CURRENT_BINARY_DIR}/page.cc)
target_link_libraries(http PUBLIC http_answers PRIVATE PkgConfig::libmicrohttpd Threads::Threads fmt::fmt)
