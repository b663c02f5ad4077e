# The blocking client through which the tools talk to a cluster.
add_library(client blocking_client.cc client.cc cluster_identity.cc errors.cc login.cc wait.cc)
target_link_libraries(client PUBLIC basics resp net_tls http_answers PRIVATE fmt::fmt)
