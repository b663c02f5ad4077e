# Push messages: pub/sub, client-side caching and MONITOR.
add_library(subscribers
  count_history.cc message_backlog.cc monitors.cc pubsub.cc pushes.cc sessions.cc switch_master.cc tracking.cc
  missed_messages.cc)
target_link_libraries(subscribers PUBLIC metrics)
