add_library(basics check.cc crc32c.cc json.cc out_of_memory.cc plain_text.cc posix_file_system.cc shared_bytes.cc
  format_utc.cc grow_buffer.cc)
target_link_libraries(basics PUBLIC warnings PRIVATE ${ISAL_LIBRARY})
