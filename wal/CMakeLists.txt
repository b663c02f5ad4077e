add_library(wal block_writer.cc codec.cc data_directory.cc dump.cc file_window.cc inspect.cc log.cc piece.cc recover.cc segment_maker.cc segment_scan.cc
  two_slot_file.cc)
target_link_libraries(wal PUBLIC basics PRIVATE warnings fmt::fmt)
