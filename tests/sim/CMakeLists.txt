# The production Replica under virtual time; built as soon as its parts are.
if(NOT TARGET replica)
  return()
endif()

add_library(sim
  choreography.cc client.cc faults.cc history.cc members.cc mix.cc model.cc model_collections.cc network.cc node.cc
  node_disk.cc node_threads.cc observer.cc plan.cc planted_table.cc poisoner.cc present_copy.cc progress.cc proxy.cc reference.cc replay.cc rot.cc runner.cc schedule.cc trace.cc true_time.cc types.cc workload.cc
  workloads.cc world.cc archive_check.cc archive_volume.cc)
target_link_libraries(sim PUBLIC replica proxied_connection fault_file_system PRIVATE warnings)
set_target_properties(sim PROPERTIES UNITY_BUILD_BATCH_SIZE 22)  # some have names in common

add_executable(redraft-sim main.cc)
target_link_libraries(redraft-sim PRIVATE sim warnings $<$<CONFIG:RelWithDebInfo>:${JEMALLOC_LIBRARY}>)

redraft_test(sim_test history_test.cc replay_test.cc sim_test.cc crash_test.cc deadline_test.cc LINK sim)
not_sanitized(redraft-sim sim_test)
