// Gives a process a machine of MACHINE_MB megabytes. sysinfo reports that size, and the process is killed when its
// anonymous memory exceeds it, as in a container. Unlike under ulimit, no allocation ever fails.
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <sys/sysinfo.h>
#include <unistd.h>

static unsigned long machine_bytes;

int sysinfo(struct sysinfo* info) {
  if (syscall(SYS_sysinfo, info) != 0) return -1;
  info->totalram = machine_bytes / info->mem_unit;
  return 0;
}

static void* watch(void* unused) {
  sigset_t all;
  sigfillset(&all);
  pthread_sigmask(SIG_BLOCK, &all, NULL);
  const int statm = open("/proc/self/statm", O_RDONLY | O_CLOEXEC);
  unsigned long resident = 0;
  unsigned long of_files = 0;
  while ((resident - of_files) * (unsigned long)getpagesize() <= machine_bytes) {
    usleep(2000);
    char text[128] = "";
    if (pread(statm, text, sizeof text - 1, 0) <= 0 || sscanf(text, "%*s %lu %lu", &resident, &of_files) != 2) abort();
  }
  kill(getpid(), SIGKILL);
  return unused;
}

__attribute__((constructor)) static void begin(void) {
  machine_bytes = strtoul(getenv("MACHINE_MB"), NULL, 10) << 20;
  pthread_t thread;
  if (pthread_create(&thread, NULL, watch, NULL) != 0) abort();
}
