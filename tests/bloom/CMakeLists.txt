redraft_test(bloom_test bloom_commands_test.cc bloom_model_test.cc module_values_test.cc search_indexes_test.cc
             LINK commands)
