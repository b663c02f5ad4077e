/* Preloaded into a server (LD_PRELOAD) to make one of its system calls on files below a directory fail, once.
 *
 * FAILING_DIRECTORY  the directory, as an absolute path without symbolic links
 * FAILING_TRACE      a file that gets a line "call path" for each call, with the path relative to that directory;
 *                    used to find out which calls the server makes
 * FAILING_CALL       "call path number errno": the nth such call (from 1) on that path fails. An errno of 0 means a
 *                    short write or read. FAILING_TRACE then records only that call on that path
 *
 * In a path, each run of digits and letters that only distinguishes one of many similar files is replaced by a star
 * (kind_of). failing_calls.py is the test's side.
 */
#define _GNU_SOURCE
#include <dirent.h>
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/uio.h>
#include <unistd.h>

#define REAL(name) ((__typeof__(&name))dlsym(RTLD_NEXT, #name))

static char directory[PATH_MAX];
static size_t directory_size;
static int trace = -1;
static char wanted_call[32];
static char wanted_path[PATH_MAX];
static int wanted_number;
static int wanted_error;
static atomic_int seen;

__attribute__((constructor)) static void read_environment(void) {
  const char* from = getenv("FAILING_DIRECTORY");
  if (from == NULL) {
    return;
  }
  directory_size = (size_t)snprintf(directory, sizeof directory, "%s", from);
  const char* log = getenv("FAILING_TRACE");
  if (log != NULL) {
    trace = REAL(open)(log, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
  }
  const char* call = getenv("FAILING_CALL");
  if (call != NULL) {
    sscanf(call, "%31s %4095s %d %d", wanted_call, wanted_path, &wanted_number, &wanted_error);
  }
}

/* "wal/0000000000000003.wal.new" is mapped to "wal/*.wal.new". Other paths keep their own names. */
static int kind_of(const char* path, char* kind, size_t size) {
  if (directory_size == 0 || strncmp(path, directory, directory_size) != 0) {
    return 0;
  }
  path += directory_size;
  if (*path != '/' && *path != '\0') {
    return 0;
  }
  const char* last = strrchr(path, '/');
  const char* end = last == NULL ? NULL : strchr(last, '.');
  if (end == NULL) {
    snprintf(kind, size, ".%s", path);
  } else {
    snprintf(kind, size, ".%.*s/*%s", (int)(last - path), path, end);
  }
  return 1;
}

/* Returns whether this call must fail, and sets errno. An errno of 0 means a short read or write. */
static int fails(const char* call, const char* path) {
  char kind[PATH_MAX];
  char line[PATH_MAX + 64];
  const int before = errno;
  if (!kind_of(path, kind, sizeof kind)) {
    return 0;
  }
  const int wanted = strcmp(call, wanted_call) == 0 && strcmp(kind, wanted_path) == 0;
  const int chosen = wanted && atomic_fetch_add(&seen, 1) + 1 == wanted_number;
  if (trace >= 0 && (wanted || wanted_call[0] == '\0')) {
    const int size = snprintf(line, sizeof line, "%s %s\n", call, kind);
    if (write(trace, line, (size_t)size) < 0) {
      abort();
    }
  }
  errno = chosen ? wanted_error : before;
  return chosen;
}

static int fails_of(const char* call, int file) {
  char link[64];
  char path[PATH_MAX];
  const int before = errno;
  snprintf(link, sizeof link, "/proc/self/fd/%d", file);
  const ssize_t size = readlink(link, path, sizeof path - 1);
  errno = before;
  if (size < 0) {
    return 0;
  }
  path[size] = '\0';
  return fails(call, path);
}

int open(const char* path, int flags, ...) {
  va_list arguments;
  va_start(arguments, flags);
  const int mode = (flags & O_CREAT) != 0 ? va_arg(arguments, int) : 0;
  va_end(arguments);
  return fails((flags & O_CREAT) != 0 ? "create" : "open", path) ? -1 : REAL(open)(path, flags, mode);
}

/* The file descriptor is closed even if the call reports an error. */
int close(int file) {
  const int failing = fails_of("close", file);
  const int error = errno;
  const int result = REAL(close)(file);
  if (!failing) {
    return result;
  }
  errno = error;
  return -1;
}

ssize_t pread(int file, void* into, size_t size, off_t offset) {
  if (!fails_of("pread", file)) {
    return REAL(pread)(file, into, size, offset);
  }
  return errno != 0 ? -1 : REAL(pread)(file, into, (size + 1) / 2, offset);
}

ssize_t pwritev(int file, const struct iovec* parts, int count, off_t offset) {
  if (!fails_of("pwritev", file)) {
    return REAL(pwritev)(file, parts, count, offset);
  }
  return errno != 0 ? -1 : REAL(pwrite)(file, parts->iov_base, (parts->iov_len + 1) / 2, offset);
}

int fdatasync(int file) { return fails_of("fdatasync", file) ? -1 : REAL(fdatasync)(file); }
int fsync(int file) { return fails_of("fsync", file) ? -1 : REAL(fsync)(file); }
int ftruncate(int file, off_t size) { return fails_of("ftruncate", file) ? -1 : REAL(ftruncate)(file, size); }
int flock(int file, int operation) {
  int (*real)(int, int) = (int (*)(int, int))dlsym(RTLD_NEXT, "flock");
  return fails_of("flock", file) ? -1 : real(file, operation);
}
int fstat(int file, struct stat* status) { return fails_of("fstat", file) ? -1 : REAL(fstat)(file, status); }
int statx(int file, const char* path, int flags, unsigned mask, struct statx* status) {
  return fails_of("statx", file) ? -1 : REAL(statx)(file, path, flags, mask, status);
}
int rename(const char* from, const char* to) { return fails("rename", to) ? -1 : REAL(rename)(from, to); }
int unlink(const char* path) { return fails("unlink", path) ? -1 : REAL(unlink)(path); }
int mkdir(const char* path, mode_t mode) { return fails("mkdir", path) ? -1 : REAL(mkdir)(path, mode); }
int access(const char* path, int mode) { return fails("access", path) ? -1 : REAL(access)(path, mode); }
int statvfs(const char* path, struct statvfs* status) {
  return fails("statvfs", path) ? -1 : REAL(statvfs)(path, status);
}
DIR* opendir(const char* path) { return fails("opendir", path) ? NULL : REAL(opendir)(path); }
struct dirent* readdir(DIR* stream) { return fails_of("readdir", dirfd(stream)) ? NULL : REAL(readdir)(stream); }
