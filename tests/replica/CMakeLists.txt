redraft_test(settings_test settings_test.cc LINK settings)
redraft_test(shard_services_test rebalance_test.cc shard_publisher_test.cc LINK shard_services)
redraft_test(local_test local_test.cc local_views_test.cc LINK local)
redraft_test(replica_test audit_test.cc events_test.cc founding_test.cc lazy_expiry_test.cc leaderless_test.cc lease_test.cc logical_clock_test.cc lookahead_test.cc maxmemory_test.cc node_commands_test.cc pipeline_test.cc poison_test.cc replica_test.cc retry_test.cc snapshot_pace_test.cc step_down_test.cc transfer_test.cc users_test.cc LINK sim)
if(NOT REDRAFT_SANITIZE)  # whose operators are not counted
  redraft_test(allocation_test allocation_test.cc LINK replica allocations fault_file_system)
endif()
redraft_test(lone_node_test early_clients_test.cc feature_level_test.cc replicaof_test.cc proposing_test.cc once_test.cc turn_bounds_test.cc LINK replica fault_file_system)
redraft_test(membership_test map_changes_test.cc membership_test.cc transfer_window_test.cc LINK replica)
