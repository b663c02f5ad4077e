/* Preloaded into a server (LD_PRELOAD): once the file that FAILING_LOOKUPS names exists, each lookup of a host name
 * takes 1.2 s and fails.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <netdb.h>
#include <stdlib.h>
#include <unistd.h>

int getaddrinfo(const char* name, const char* service, const struct addrinfo* hints, struct addrinfo** found) {
  const char* path = getenv("FAILING_LOOKUPS");
  if (path != NULL && access(path, F_OK) == 0) {
    usleep(1200000);
    return EAI_AGAIN;
  }
  return ((__typeof__(&getaddrinfo))dlsym(RTLD_NEXT, "getaddrinfo"))(name, service, hints, found);
}
