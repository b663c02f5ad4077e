# Many streams on one connection, without sockets. The proxy, the node and the simulator use it.
add_library(multiplex accepted_links.cc frames.cc multiplexer.cc)
target_link_libraries(multiplex PUBLIC warnings basics)
