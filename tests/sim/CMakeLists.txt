# The production Replica under virtual time; built as soon as its parts are.
if(NOT TARGET replica)
  return()
endif()

add_library(sim
  choreography.cc client.cc faults.cc history.cc members.cc mix.cc model.cc model_collections.cc network.cc node.cc
  node_disk.cc node_threads.cc observer.cc plan.cc poisoner.cc present_copy.cc progress.cc proxy.cc reference.cc replay.cc rot.cc schedule.cc trace.cc true_time.cc types.cc workload.cc
  workloads.cc world.cc archive_check.cc archive_volume.cc node_clients.cc node_links.cc session_check.cc)
target_link_libraries(sim PUBLIC replica proxy_core fault_file_system PRIVATE warnings)
set_target_properties(sim PROPERTIES UNITY_BUILD_BATCH_SIZE 21)  # some have names in common

add_library(sim_shards
  shards/atomicity.cc shards/cluster.cc shards/cluster_client.cc shards/faults.cc shards/history.cc shards/load.cc
  shards/message_load.cc shards/model.cc shards/operator.cc shards/plan.cc shards/proxy_port.cc shards/proxy_sockets.cc shards/requests.cc
  shards/run.cc shards/scenarios.cc shards/scenarios_atomicity.cc shards/scenarios_failover.cc
  shards/scenarios_identity.cc shards/scenarios_outage.cc shards/search_load.cc shards/settle.cc shards/stage.cc
  shards/scenarios_stopping.cc shards/scenarios_zones.cc shards/strict_client.cc
  shards/node_relays.cc shards/scenarios_degraded.cc)
target_link_libraries(sim_shards PUBLIC sim PRIVATE warnings)

add_library(sim_runner planted_table.cc runner.cc)
target_link_libraries(sim_runner PUBLIC sim sim_shards PRIVATE warnings)

add_executable(redraft-sim main.cc)
target_link_libraries(redraft-sim PRIVATE sim_runner warnings $<$<CONFIG:RelWithDebInfo>:${JEMALLOC_LIBRARY}>)
if(REDRAFT_PLANTED)
  set_target_properties(redraft-sim PROPERTIES OUTPUT_NAME redraft-sim-planted)
endif()

redraft_test(sim_test history_test.cc replay_test.cc sim_test.cc crash_test.cc deadline_test.cc shards/history_test.cc
  shards/clock_jump_test.cc shards/flow_control_test.cc shards/long_reply_test.cc shards/lost_link_test.cc LINK sim_runner)
not_sanitized(sim_test)  # it would take six minutes; redraft-sim itself runs under ASan
