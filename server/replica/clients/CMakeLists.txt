# From a client's bytes to the group or to the node's own commands, and back.
add_library(clients
  administration.cc blocked_clients.cc client_output.cc clients.cc command_names.cc dump_file.cc
  config_sync.cc early_clients.cc events.cc memory_admission.cc min_replicas.cc
  inner_runs.cc migrations.cc once.cc outcomes.cc prefetching.cc read_waits.cc reading.cc
  proxied_clients.cc redis_replicas.cc
  relay.cc replying.cc requests.cc resuming.cc scripting.cc
  transactions.cc users.cc waiting_reads.cc watches.cc writing.cc)
target_link_libraries(clients PUBLIC group subscribers local)
