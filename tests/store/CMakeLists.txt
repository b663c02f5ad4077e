redraft_test(store_test
  idempotency_table_test.cc audit_test.cc deadlines_test.cc encodings_test.cc expiring_fields_test.cc expiry_test.cc hash_trie_test.cc
  sampling_test.cc session_table_test.cc scored_test.cc slot_test.cc staged_test.cc store_test.cc stream_kit.cc stream_test.cc values_test.cc watch_table_test.cc
  change_history_test.cc shard_state_test.cc idle_entries_test.cc used_slots_test.cc
  LINK store basics)
# Not a test: prints what a key costs in memory and time.
add_executable(store_memory_bench EXCLUDE_FROM_ALL memory_bench.cc)
target_link_libraries(store_memory_bench PRIVATE store basics ${JEMALLOC_LIBRARY})
# As above, for hashes and sorted sets.
add_executable(store_containers_bench EXCLUDE_FROM_ALL containers_bench.cc)
target_link_libraries(store_containers_bench PRIVATE store basics ${JEMALLOC_LIBRARY})
