# From a client's bytes to the group or to the node's own commands, and back.
add_library(clients
  administration.cc all_shards.cc applied_replies.cc backpressure.cc backup_locks.cc blocked_clients.cc blocked_reads.cc
  blocking_request.cc client_input.cc client_output.cc client_pause.cc client_layer.cc closer.cc command_names.cc
  config_sync.cc cross_shard_commands.cc cross_shard_plan.cc cross_shard_waits.cc dispatcher.cc rdb_saver.cc events.cc
  forwarded_changes.cc idempotency.cc inner_runs.cc key_router.cc leader_wait.cc local_commands.cc lost_writes.cc
  memory_admission.cc migrations.cc min_replicas.cc prefetching.cc proposer.cc proxied_clients.cc read_runner.cc
  read_waits.cc reads.cc redirects.cc redis_replicas.cc refusals.cc relay.cc reply_order.cc request_encoding.cc
  search_cursors.cc search_dispatch.cc searches.cc snapshot_barrier.cc
  scripts.cc shard_gate.cc split_plan.cc startup_wait.cc transactions.cc unblocking.cc users.cc watched_keys.cc
  watches.cc writes.cc)
target_link_libraries(clients PUBLIC group shards subscribers local PRIVATE fmt::fmt)
