# The messages between a proxy and a node. Both ends use these definitions.
add_library(proxy_protocol refusals.cc replies.cc requests.cc)
target_link_libraries(proxy_protocol PUBLIC warnings basics resp)
