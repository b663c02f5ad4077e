/* Preloaded into a server in place of libstemmer's function, to plant a bug in the indexer: a word that begins with
 * "poison" crashes the process. test_poison_values.py uses it. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <stdlib.h>
#include <string.h>

typedef const unsigned char* Stem(void* stemmer, const unsigned char* word, int size);
Stem sb_stemmer_stem;

const unsigned char* sb_stemmer_stem(void* stemmer, const unsigned char* word, int size) {
  if (size >= 6 && memcmp(word, "poison", 6) == 0) abort();
  Stem* real = NULL;
  *(void**)&real = dlsym(RTLD_NEXT, "sb_stemmer_stem");
  return real(stemmer, word, size);
}
