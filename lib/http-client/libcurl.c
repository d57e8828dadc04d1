#include "http-client/libcurl.h"

#include <dlfcn.h>
#include <pthread.h>

struct libcurl libcurl;
static struct err failure;

static void load(void)
{
    void *library = dlopen("libcurl.so.4", RTLD_NOW);
    bool good = library != NULL;

#define X(name) good = good && (libcurl.name = dlsym(library, "curl_" #name));
    LIBCURL_FUNCTIONS(X)
#undef X
    if (!good)
        err_say(&failure, ERR_CONFIG, "libcurl is needed for this: %s", dlerror());
    else if (libcurl.global_init(CURL_GLOBAL_DEFAULT) != CURLE_OK)
        err_say(&failure, ERR_CONFIG, "libcurl does not start");
}

int libcurl_load(struct err *e)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;

    pthread_once(&once, load);
    return failure.code ? err_say(e, failure.code, "%s", failure.msg) : 0;
}
