/* Linked into the server and net_server_test in the tsan preset.
 *
 * ThreadSanitizer tracks file descriptors by number. libuv closes them with syscall(SYS_close), which it does not
 * intercept, so it reports a false race when another thread later gets the same number from opendir. This replacement
 * of syscall(2) passes those calls to close(2).
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <stdarg.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { kArgumentsMax = 6 };

long syscall(long number, ...) {
  static _Thread_local long (*real)(long, ...);
  long arguments[kArgumentsMax];
  va_list list;
  va_start(list, number);
  for (int i = 0; i < kArgumentsMax; ++i) arguments[i] = va_arg(list, long);
  va_end(list);
  if (number == SYS_close) return close((int)arguments[0]);
  if (real == NULL) *(void**)&real = dlsym(RTLD_NEXT, "syscall");
  return real(number, arguments[0], arguments[1], arguments[2], arguments[3], arguments[4], arguments[5]);
}
