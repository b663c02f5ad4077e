/* Preloaded into a server (LD_PRELOAD): stalls the event loop at a point where the server cannot yield.
 *
 * A client that sends the argument "stall-busy" or "stall-blocked" stalls the thread that reads it, for as long as the
 * FIFO named by STALL_FIFO is open for writing. The first kind uses CPU time meanwhile, the second none.
 *
 * With STALL_LARGE_BLOCKS_MS, each allocation of 32 MB or more keeps its thread busy for that long, as slow first-touch
 * page faults do. The server announces such a block by madvise(MADV_HUGEPAGE).
 *
 * With STALL_WRITE_MS_PER_MB, each pwritev takes that long for each megabyte of the letter 'y' in it, as on a slow
 * disk.
 */
#define _GNU_SOURCE
#include <fcntl.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

/* Waking up every millisecond is enough to count as busy, and leaves the CPU to other suites. */
enum { kBusyPeriodMs = 1, kForever = -1 };

static void stall_until_fifo_closes(int period_ms) {
  const char* path = getenv("STALL_FIFO");
  struct pollfd fifo = {.fd = path == NULL ? -1 : open(path, O_RDONLY | O_CLOEXEC), .events = POLLIN};
  if (fifo.fd < 0) abort();
  while (poll(&fifo, 1, period_ms) <= 0) {
  }
  close(fifo.fd);
}

static int ends_with(const char* bytes, ssize_t size, const char* suffix) {
  const ssize_t length = (ssize_t)strlen(suffix);
  return size >= length && memcmp(bytes + size - length, suffix, (size_t)length) == 0;
}

ssize_t read(int file, void* into, size_t capacity) {
  const ssize_t size = syscall(SYS_read, file, into, capacity);
  if (ends_with(into, size, "stall-busy\r\n")) stall_until_fifo_closes(kBusyPeriodMs);
  if (ends_with(into, size, "stall-blocked\r\n")) stall_until_fifo_closes(kForever);
  return size;
}

static long monotonic_ms(void) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

int madvise(void* address, size_t size, int advice) {
  const char* duration_ms = advice == MADV_HUGEPAGE && size >= (32 << 20) ? getenv("STALL_LARGE_BLOCKS_MS") : NULL;
  if (duration_ms != NULL) {
    for (const long end = monotonic_ms() + atol(duration_ms); monotonic_ms() < end;) poll(NULL, 0, kBusyPeriodMs);
  }
  return (int)syscall(SYS_madvise, address, size, advice);
}

ssize_t pwritev(int file, const struct iovec* parts, int count, off_t offset) {
  const char* ms_per_mb = getenv("STALL_WRITE_MS_PER_MB");
  long bytes = 0;
  for (int i = 0; ms_per_mb != NULL && i < count; ++i) {
    const size_t size = parts[i].iov_len;
    if (size > 0 && ((const char*)parts[i].iov_base)[size / 2] == 'y') bytes += (long)size;
  }
  if (bytes > 0) poll(NULL, 0, (int)(bytes * atol(ms_per_mb) >> 20));
  return syscall(SYS_pwritev, file, parts, count, offset, 0);
}
