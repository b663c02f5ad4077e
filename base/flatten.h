#pragma once

// Inlines all calls of a function that its own unit defines. At link time GCC would follow the calls through the whole
// program and exhaust the memory, so the build of cmake/profile.cmake leaves that choice to the profile.
#if defined(REDRAFT_PROFILED)
#define REDRAFT_FLATTEN
#else
#define REDRAFT_FLATTEN [[gnu::flatten]]
#endif
