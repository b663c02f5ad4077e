# The node, which owns the clients and the group.
add_library(replica
  belonging.cc lifecycle.cc maintenance.cc messages.cc node_actions.cc node_view.cc populating.cc
  replica.cc skip_requests.cc)
target_link_libraries(replica PUBLIC clients group)
