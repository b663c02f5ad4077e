# Push messages: pub/sub, client-side caching and MONITOR.
add_library(subscribers
  count_history.cc monitors.cc pubsub.cc pushes.cc
  recent_channels.cc sessions.cc switch_master.cc tracking.cc)
target_link_libraries(subscribers PUBLIC metrics)
