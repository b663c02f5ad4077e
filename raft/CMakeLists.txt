# The consensus core: no clock, disk, socket or thread. Protobuf stays behind wire.h.
set(generated ${PROJECT_BINARY_DIR}/generated)
add_custom_command(
  OUTPUT ${generated}/raft/messages.pb.cc ${generated}/raft/messages.pb.h
  COMMAND ${CMAKE_COMMAND} -E make_directory ${generated}
  COMMAND protobuf::protoc --cpp_out=${generated} -I ${PROJECT_SOURCE_DIR} raft/messages.proto
  DEPENDS messages.proto VERBATIM)
add_library(raft_messages ${generated}/raft/messages.pb.cc)
target_include_directories(raft_messages SYSTEM PUBLIC ${generated})
target_link_libraries(raft_messages PUBLIC protobuf::libprotobuf-lite)

add_library(raft
  configuration.cc copies.cc election.cc follower.cc handshake.cc invariants.cc log.cc members.cc membership.cc
  output.cc progress.cc drain.cc raft.cc reads.cc replication.cc snapshots.cc stored.cc thrift.cc wire.cc)
target_link_libraries(raft PUBLIC basics raft_messages PRIVATE warnings fmt::fmt)
