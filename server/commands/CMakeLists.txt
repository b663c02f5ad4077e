add_library(commands
  # the table and what is told about it
  command_command.cc docs.cc key_positions.cc table.cc table_at_level.cc
  acl.cc acl_selector.cc
  # what handlers share
  arguments.cc glob.cc keyspace.cc scan_options.cc set_options.cc string_condition.cc string_text.cc watch.cc
  memory/charged_execution.cc memory/memory_budget.cc memory/memory_claims.cc memory/memory_demand.cc
  memory/nominal_size.cc shards/key_transfer.cc shards/shard_access.cc
  # bits and serialized values
  bit_scan.cc bitfield.cc bitmaps.cc bitop.cc evict.cc hyperloglog.cc hyperloglogs.cc migrate.cc populate.cc
  rdb/crc64.cc rdb/dump_file.cc rdb/listpack.cc rdb/load.cc rdb/load_stream.cc rdb/lzf.cc rdb/old_forms.cc rdb/reader.cc rdb/save.cc
  rdb/save_stream.cc rdb/skip.cc serialization.cc source_lex_range.cc
  # hashes, sorted sets, places
  field_expiry.cc field_get_set.cc geo.cc geo_search.cc geohash.cc hashes.cc scores.cc sorted_set_algebra.cc
  sorted_set_pops.cc sorted_set_ranges.cc sorted_set_results.cc sorted_sets.cc sphere.cc
  # streams
  streams.cc streams_deletion.cc streams_groups.cc streams_info.cc streams_kit.cc streams_pending.cc
  streams_nack.cc streams_producers.cc streams_reading.cc
  # arrays
  arrays/access.cc arrays/aggregates.cc arrays/doubles.cc arrays/info.cc arrays/reads.cc arrays/search.cc
  arrays/writes.cc rdb/arrays.cc regex.cc regex_syntax.cc
  # scripts and functions
  function_dump.cc functions.cc script_calls.cc script_host.cc script_run.cc shards/script_trial.cc scripts.cc
  # the families
  blocking.cc cluster_scan.cc counters.cc effects.cc effects_fields.cc effects_streams.cc execute.cc expire.cc increx.cc
  keys.cc lcs.cc list_pops.cc lists.cc
  read_meter.cc
  short_reads.cc
  longest_common_subsequence.cc object.cc replicated.cc scan.cc set_algebra.cc sets.cc sort.cc string_ranges.cc
  strings.cc waiters.cc
  rdb/compact_hash.cc debug_protocol.cc shards/value_parts.cc
  shards/excerpt.cc shards/key_uses.cc shards/stream_parts.cc script_inputs.cc script_meter.cc)
target_link_libraries(commands PUBLIC store scripting resp PRIVATE ${ISAL_LIBRARY})
set_target_properties(commands PROPERTIES UNITY_BUILD_BATCH_SIZE 40)  # families have names in common

add_library(json_commands json/call.cc json/get.cc json/reads.cc json/set.cc json/writes.cc)
target_link_libraries(json_commands PRIVATE commands)
target_link_libraries(commands PRIVATE json_commands)

add_subdirectory(search)
target_link_libraries(commands PUBLIC search_commands)

add_library(bloom_commands bloom/access.cc bloom/chunks.cc bloom/reads.cc bloom/writes.cc)
add_library(rdb_modules rdb/cbor.cc rdb/module_data.cc rdb/module_values.cc rdb/search_indexes.cc)
target_link_libraries(bloom_commands PRIVATE commands)
target_link_libraries(rdb_modules PRIVATE commands)
target_link_libraries(commands PRIVATE bloom_commands rdb_modules)
