add_library(snapshot codec.cc digest_state.cc snapshot_directory.cc snapshot_reader.cc snapshot_receiver.cc
  snapshot_writer.cc stream_check.cc)
target_link_libraries(snapshot PUBLIC basics PRIVATE warnings fmt::fmt PkgConfig::xxhash PkgConfig::lz4)
