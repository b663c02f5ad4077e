# The blocking client through which the tools talk to a cluster.
add_library(client blocking_client.cc client.cc cluster_identity.cc errors.cc router.cc topology.cc wait.cc)
target_link_libraries(client PUBLIC basics resp store net_tls http_answers PRIVATE fmt::fmt)
