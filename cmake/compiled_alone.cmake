# The sources that a unity build leaves alone, where nothing else is said since another file has a name of theirs too.
compiled_alone(server/replica state/entry_payload.cc)  # where a group is too large to inline what each command needs
compiled_alone(server/net log_line.cc)
compiled_alone(server/net large_blocks.cc)  # what new has made is given to free only there
compiled_alone(tests/store expiry_test.cc stream_kit.cc stream_test.cc values_test.cc)
