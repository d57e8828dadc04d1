#include "http-client/libcurl.h"

#include <dlfcn.h>
#include <pthread.h>
#include <stdatomic.h>

struct libcurl libcurl;

static int load(struct err *e)
{
    void *library = dlopen("libcurl.so.4", RTLD_NOW);
    bool good = library != NULL;

#define X(name) good = good && (libcurl.name = dlsym(library, "curl_" #name));
    LIBCURL_FUNCTIONS(X)
#undef X
    if (!good)
        return err_say(e, ERR_CONFIG, "libcurl is needed for this: %s", dlerror());
    if (libcurl.global_init(CURL_GLOBAL_DEFAULT) != CURLE_OK)
        return err_say(e, ERR_CONFIG, "libcurl does not start");
    return 0;
}

int libcurl_load(struct err *e)
{
    static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
    static atomic_bool loaded;

    if (loaded)
        return 0;
    /* A failure is not remembered, because its cause may pass, as a lack of descriptors does. */
    pthread_mutex_lock(&lock);
    const int r = loaded ? 0 : load(e);
    loaded = r == 0;
    pthread_mutex_unlock(&lock);
    return r;
}
