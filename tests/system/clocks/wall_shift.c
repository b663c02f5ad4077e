/* Preloaded into a server (LD_PRELOAD) to shift its wall clock. The file that WALL_SHIFT names holds the shift in
 * milliseconds, as an int64 that the test also maps. The monotonic clocks are not affected.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static const int64_t kSecond_ns = 1000000000;
static _Atomic int64_t none;
static _Atomic int64_t* shift_ms = &none;
static int (*real_gettime)(clockid_t, struct timespec*);

__attribute__((constructor)) static void open_shift(void) {
  real_gettime = (int (*)(clockid_t, struct timespec*))dlsym(RTLD_NEXT, "clock_gettime");
  const char* path = getenv("WALL_SHIFT");
  const int file = path == NULL ? -1 : open(path, O_RDWR | O_CLOEXEC);
  if (file < 0) {
    return;
  }
  void* map = mmap(NULL, sizeof *shift_ms, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
  if (map != MAP_FAILED) {
    shift_ms = map;
  }
  close(file);
}

int clock_gettime(clockid_t clock, struct timespec* time) {
  /* ASan's allocator reads the clock before the constructors run, and dlsym would enter that allocator again. */
  const int result = real_gettime != NULL ? real_gettime(clock, time) : (int)syscall(SYS_clock_gettime, clock, time);
  if (clock == CLOCK_REALTIME) {
    const int64_t ns = time->tv_sec * kSecond_ns + time->tv_nsec + atomic_load(shift_ms) * 1000000;
    time->tv_sec = ns / kSecond_ns;
    time->tv_nsec = ns % kSecond_ns;
  }
  return result;
}
