redraft_test(released_test changed_defaults_test.cc entry_format.cc formats_test.cc frames_format.cc log_format.cc snapshot_format.cc
             ../commands/script_runner.cc LINK replica raft_cluster fault_file_system)
