# JSON values, their text and their paths; see README.md.
add_library(json INTERFACE)
