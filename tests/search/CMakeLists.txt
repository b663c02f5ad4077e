add_subdirectory(aggregate)
add_subdirectory(vector)
