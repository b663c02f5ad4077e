# From a client's bytes to the group or to the node's own commands, and back.
add_library(clients
  administration.cc backpressure.cc client_input.cc client_layer.cc client_output.cc client_pause.cc closer.cc
  command_names.cc config_sync.cc dismissal.cc dispatcher.cc events.cc identity_gate.cc inner_runs.cc leader_wait.cc
  local_commands.cc rdb_saver.cc redirects.cc redis_replicas.cc refusals.cc relay.cc request_checks.cc scripts.cc
  client_budget.cc client_kills.cc own_changes.cc script_input_source.cc shared_settings.cc startup_wait.cc users.cc
  replica_abilities.cc
  blocking/blocked_clients.cc blocking/blocked_reads.cc blocking/read_waits.cc blocking/unblocking.cc
  cross_shard/all_shards.cc cross_shard/backup_locks.cc cross_shard/blocking_request.cc
  cross_shard/cache_invalidation.cc cross_shard/cross_shard_commands.cc cross_shard/cross_shard_plan.cc
  cross_shard/cross_shard_queries.cc cross_shard/cross_shard_reads.cc cross_shard/cross_shard_waits.cc
  cross_shard/key_router.cc cross_shard/member_filter.cc cross_shard/mixed_planner.cc cross_shard/proxy_limits.cc
  cross_shard/request_conditions.cc cross_shard/script_shares.cc cross_shard/shard_gate.cc cross_shard/split_plan.cc
  cross_shard/flow_control.cc cross_shard/info_totals.cc cross_shard/withheld_replies.cc
  proxy/cluster_view.cc proxy/proxied_clients.cc proxy/proxied_publishers.cc proxy/proxied_subscribers.cc
  proxy/login_tickets.cc proxy/proxy_proofs.cc proxy/proxy_reports.cc proxy/proxy_sessions.cc
  reads/prefetching.cc reads/reads.cc reads/reply_order.cc reads/snapshot_barrier.cc
  search/search_cursors.cc search/search_dispatch.cc search/searches.cc
  writes/applied_replies.cc writes/forwarded_changes.cc writes/idempotency.cc writes/lost_writes.cc
  writes/memory_admission.cc writes/migrations.cc writes/min_replicas.cc writes/proposer.cc writes/request_encoding.cc
  writes/transactions.cc writes/watched_keys.cc writes/writes.cc)
target_link_libraries(clients PUBLIC group shards subscribers local PRIVATE fmt::fmt)
