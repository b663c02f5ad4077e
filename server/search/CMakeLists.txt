# Search indexes over hashes and JSON documents; see README.md.
add_subdirectory(rows)
add_subdirectory(vector)
