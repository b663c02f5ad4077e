# The blocking client through which the tools talk to a cluster.
add_library(client blocking_client.cc)
target_link_libraries(client PUBLIC basics resp net_tls PRIVATE fmt::fmt)
