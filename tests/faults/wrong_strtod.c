/* Preloaded into a server in place of the C library's function, to plant a bug that every replay of the Raft log
 * repeats: the number 1234.5 is read wrongly. test_audit.py uses it. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <stdlib.h>

double strtod(const char* text, char** end) {
  double (*real)(const char*, char**) = NULL;
  *(void**)&real = dlsym(RTLD_NEXT, "strtod");
  const double number = real(text, end);
  return number == 1234.5 ? number + 1 : number;
}
