#include "rkt/pack/libarchive.h"

#include <dlfcn.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdio.h>
#include <unistd.h>

#define EXIT_NO_LIBRARY 127

static struct libarchive functions;

static void load(void)
{
    void *library = dlopen("libarchive.so.13", RTLD_NOW);
    bool good = library != NULL;

#define X(name) good = good && (functions.name = dlsym(library, "archive_" #name));
    LIBARCHIVE_FUNCTIONS(X)
#undef X
    if (!good) {
        (void)fprintf(stderr, "rkt: libarchive is needed for this: %s\n", dlerror());
        _exit(EXIT_NO_LIBRARY);
    }
}

const struct libarchive *libarchive(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;

    pthread_once(&once, load);
    return &functions;
}
