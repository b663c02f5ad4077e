# The command line of redraft-admin: its parser and help, and a handler for each command.
add_library(admin
  archive_access.cc
  backups.cc bootstrap.cc certificates.cc command.cc commands.cc configuration.cc endpoint.cc full_group.cc help.cc
  import.cc init.cc install.cc log_search.cc machine_files.cc members.cc migration.cc named_nodes.cc proxies.cc
  rebalance.cc recover.cc report.cc restore_cluster.cc secrets.cc service_user.cc shard_check.cc shard_commands.cc
  shard_restore.cc shards.cc status.cc trust.cc upgrade.cc)
target_link_libraries(admin PUBLIC admin_tools version PRIVATE OpenSSL::Crypto PkgConfig::libacl)

add_executable(redraft-admin main.cc)
target_link_libraries(redraft-admin PRIVATE admin CLI11::CLI11)

# This code waits for servers and disks, so optimizing it would only make the build slower.
target_compile_options(admin PRIVATE -O0)
target_compile_options(redraft-admin PRIVATE -O0)
