# Push messages: pub/sub, client-side caching and MONITOR.
add_library(subscribers
  master_news.cc monitors.cc pubsub.cc pushes.cc
  recent_channels.cc sessions.cc tracking.cc)
target_link_libraries(subscribers PUBLIC metrics)
