/* Preloaded into a server (LD_PRELOAD): once the file that FAILING_LOOKUPS names exists, each lookup of a host name
 * takes 1.2 s and fails. The name two.test has the addresses 127.0.0.2 and 127.0.0.1, in that order.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <netdb.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

int getaddrinfo(const char* name, const char* service, const struct addrinfo* hints, struct addrinfo** found) {
  const char* path = getenv("FAILING_LOOKUPS");
  if (path != NULL && access(path, F_OK) == 0) {
    usleep(1200000);
    return EAI_AGAIN;
  }
  const __typeof__(&getaddrinfo) look_up = (__typeof__(&getaddrinfo))dlsym(RTLD_NEXT, "getaddrinfo");
  if (name == NULL || strcmp(name, "two.test") != 0) return look_up(name, service, hints, found);
  const int result = look_up("127.0.0.2", service, hints, found);
  return result != 0 ? result : look_up("127.0.0.1", service, hints, &(*found)->ai_next);
}
