# The replicated keyspace. Sees the basics and, for numbers, resp; docs in README.md.
add_library(store
  bloom.cc bloom_layer.cc
  access_clock.cc idempotency_table.cc consumer_group.cc deadlines.cc digest.cc expiring_fields.cc hash.cc key.cc integers.cc list.cc
  list_chunk.cc listpack_size.cc long_string.cc packed.cc part.cc ranking.cc record_splitter.cc restorer.cc scripts.cc set.cc slot.cc
  sorted_set.cc store.cc store_expiry.cc store_fields.cc store_keys.cc store_sampling.cc store_search.cc store_strings.cc stream.cc
  stream_node.cc stream_producers.cc stream_walk.cc
  waiters.cc walk.cc snapshot_key_reader.cc watch_table.cc array.cc array_chunk.cc
  change_history.cc journal.cc json.cc session_table.cc value_types.cc
  lock_table.cc shard_state.cc slot_set.cc slot_table.cc store_slots.cc store_watch.cc)
target_link_libraries(store PUBLIC basics json resp PkgConfig::xxhash)
