/* Preloaded into a server (LD_PRELOAD) to simulate clients that cost its I/O threads no kernel time, so that one core
 * can supply as many requests as the main loop can handle. The main loop's own work is unchanged.
 *
 * If a client's input is short and has a key "key:<12 digits>", it is repeated REPEATS times, each time with one of
 * KEYS keys and only after the previous repetition was answered. The client gets the last reply, or the first error.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/prctl.h>
#include <sys/socket.h>

enum { kDescriptors = 1024, kRequestMax = 256, kDigits = 12 };

struct client {
  char request[kRequestMax];
  size_t size;
  char* digits; /* the key's digits within `request` */
  long left;    /* remaining repetitions */
};

static struct client clients[kDescriptors];
static long repeats;
static long keys;
static ssize_t (*real_recv)(int, void*, size_t, int);
static ssize_t (*real_send)(int, const void*, size_t, int);
static int (*real_epoll_wait)(int, struct epoll_event*, int, int);

static _Thread_local int answered[kDescriptors];
static _Thread_local int answered_count;
static _Thread_local uint64_t chance;

__attribute__((constructor)) static void begin(void) {
  real_recv = (ssize_t(*)(int, void*, size_t, int))dlsym(RTLD_NEXT, "recv");
  real_send = (ssize_t(*)(int, const void*, size_t, int))dlsym(RTLD_NEXT, "send");
  real_epoll_wait = (int (*)(int, struct epoll_event*, int, int))dlsym(RTLD_NEXT, "epoll_wait");
  repeats = strtol(getenv("REPEATS"), NULL, 10);
  keys = strtol(getenv("KEYS"), NULL, 10);
}

static bool on_io_thread(void) {
  char name[16] = "";
  return prctl(PR_GET_NAME, name) == 0 && strncmp(name, "io-", 3) == 0;
}

static void remember(struct client* client, const char* request, size_t size) {
  const char* key = memmem(request, size, "key:", 4);
  if (key == NULL || key + 4 + kDigits > request + size || !on_io_thread()) {
    return;
  }
  memcpy(client->request, request, size);
  client->size = size;
  client->digits = client->request + (key + 4 - request);
  client->left = repeats;
}

static ssize_t repeat(struct client* client, void* into) {
  chance = chance * 6364136223846793005u + (uintptr_t)&chance + 1;
  uint64_t key = (chance >> 33) % (uint64_t)keys;
  for (int place = kDigits - 1; place >= 0; --place, key /= 10) {
    client->digits[place] = (char)('0' + key % 10);
  }
  memcpy(into, client->request, client->size);
  return (ssize_t)client->size;
}

ssize_t recv(int fd, void* into, size_t size, int flags) {
  if (fd < 0 || fd >= kDescriptors) {
    return real_recv(fd, into, size, flags);
  }
  if (clients[fd].left > 0) {
    return repeat(&clients[fd], into);
  }
  const ssize_t got = real_recv(fd, into, size, flags);
  if (got > 0 && got <= kRequestMax) {
    remember(&clients[fd], into, (size_t)got);
  }
  return got;
}

ssize_t send(int fd, const void* reply, size_t size, int flags) {
  if (fd < 0 || fd >= kDescriptors || clients[fd].left == 0) {
    return real_send(fd, reply, size, flags);
  }
  if (--clients[fd].left == 0 || *(const char*)reply == '-') {
    clients[fd].left = 0;
    return real_send(fd, reply, size, flags);
  }
  answered[answered_count++] = fd;
  return (ssize_t)size;
}

int epoll_wait(int poll, struct epoll_event* events, int room, int timeout_ms) {
  if (answered_count == 0) {
    return real_epoll_wait(poll, events, room, timeout_ms);
  }
  int count = 0;
  while (count < room && answered_count > 0) {
    events[count++] = (struct epoll_event){.events = EPOLLIN, .data.fd = answered[--answered_count]};
  }
  return count;
}
