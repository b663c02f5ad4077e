redraft_test(golden_raft_test golden_test.cc script.cc LINK raft raft_cluster)
