# A non-blocking client of this process's own node, for the threads of the HTTP port and the proxy port.
add_library(node_link node_link.cc)
target_link_libraries(node_link PUBLIC warnings basics PkgConfig::hiredis)
