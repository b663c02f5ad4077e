# redraft-admin, the operator's tool.
add_library(admin
  backups.cc certificates.cc cluster.cc command.cc commands.cc comparison.cc configuration.cc console.cc
  drill.cc endpoint.cc help.cc log_search.cc members.cc migration.cc read_progress.cc report.cc
  newcomer.cc status.cc upgrade.cc)
target_sources(admin PRIVATE rebalance.cc shard_check.cc shard_commands.cc shards.cc traffic.cc)
target_sources(admin PRIVATE bootstrap.cc named_nodes.cc node_group.cc restore_cluster.cc lazy_source.cc)
target_sources(admin PRIVATE full_group.cc recover.cc shard_restore.cc waiting_node.cc)
target_link_libraries(admin PUBLIC tools http_answers version fmt::fmt PRIVATE OpenSSL::Crypto)

add_executable(redraft-admin main.cc)
target_link_libraries(redraft-admin PRIVATE admin CLI11::CLI11)

# This code waits for servers and disks, so optimizing it would only make the build slower.
target_compile_options(admin PRIVATE -O0)
target_compile_options(redraft-admin PRIVATE -O0)
