redraft_test(commands_test acl_test.cc command_command_test.cc commands_page_test.cc determinism_test.cc evict_test.cc geo_test.cc glob_test.cc limits_test.cc memory_budget_test.cc migrate_test.cc rdb_test.cc script_runner.cc script_test.cc table_test.cc
             LINK commands allocations)
target_compile_definitions(commands_test PRIVATE REDRAFT_SCRIPTS="${CMAKE_CURRENT_SOURCE_DIR}/scripts"
                           REDRAFT_COMMANDS_PAGE="${PROJECT_SOURCE_DIR}/docs/reference/commands.md")
redraft_fuzzer(rdb_payload_fuzzer ../fuzz/rdb_payload_fuzzer.cc LINK commands)
