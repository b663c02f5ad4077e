add_library(raft_cluster STATIC cluster.cc describe.cc)
target_link_libraries(raft_cluster PUBLIC raft PRIVATE warnings)
redraft_test(raft_test
  bench.cc chaos_test.cc copies_test.cc early_election_test.cc follower_read_test.cc keepalive_test.cc
  paper_receivers_test.cc paper_servers_test.cc parts_test.cc silent_leader_test.cc thesis_elections_test.cc
  thesis_log_test.cc thesis_reads_test.cc thrift_test.cc
  LINK raft raft_cluster)
redraft_fuzzer(raft_wire_fuzzer wire_fuzzer.cc LINK raft)
