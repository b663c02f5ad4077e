redraft_test(commands_test acl_test.cc bulk_routines_test.cc command_command_test.cc commands_page_test.cc determinism_test.cc evict_test.cc geo_test.cc glob_test.cc limits_test.cc memory_budget_test.cc migrate_test.cc rdb_test.cc read_meter_test.cc script_runner.cc script_test.cc table_test.cc
             LINK commands allocations)
redraft_fuzzer(rdb_payload_fuzzer ../fuzz/rdb_payload_fuzzer.cc LINK commands)
