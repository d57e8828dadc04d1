#include "rkt/cli/args.h"

#include <fcntl.h>

#include "base/file.h"
#include "rkt/cli/cli.h"

int uuid_from_file(const char *path, char **ret, struct err *e)
{
    cleanup_buf struct buf text;

    buf_init(&text, 256);
    int r = file_read(AT_FDCWD, path, &text);
    if (r < 0)
        return err_set(e, r, "unable to resolve UUID from file: open %s", path);
    const char *s = text.n ? buf_cstr(&text) : "";
    *ret = xasprintf("%.*s", s ? (int)strcspn(s, " \t\r\n") : 0, s);
    return 0;
}

int pod_from_args(const struct rkt *r, int argc, char **argv, const char *uuid_file,
                  struct pod **ret, struct err *e)
{
    cleanup_free char *uuid = NULL;

    if ((argc == 1) == (uuid_file != NULL) || argc > 1)
        return ERR_USAGE;
    int rc = argc == 1 ? 0 : uuid_from_file(uuid_file, &uuid, e);
    if (rc < 0)
        return rc;
    rc = pod_find(r, uuid ? uuid : argv[0], ret, e);
    return rc < 0 ? err_wrap(e, rc, "problem retrieving pod") : 0;
}

int pods_each (const struct rkt *r, int argc, char **argv, const char *uuid_file,
               int (*each)(const struct rkt *r, struct pod *p, void *ctx), void *ctx)
{
    cleanup_free char *uuid = NULL;
    cleanup_pod_index struct pod_index index = {0};
    struct err e = {0};
    int failures = 0;

    if ((argc == 0) == (uuid_file == NULL))
        return ERR_USAGE;
    if (uuid_file && uuid_from_file(uuid_file, &uuid, &e) < 0) {
        cli_note("%s", e.msg);
        return 1;
    }
    for (int i = 0; i < (uuid ? 1 : argc); i++) {
        cleanup_pod struct pod *p = NULL;
        if (pod_index_find(r, &index, uuid ? uuid : argv[i], &p, &e) < 0) {
            cli_note("cannot get pod: %s", e.msg);
            failures++;
        } else if (each(r, p, ctx) < 0) {
            failures++;
        }
    }
    return failures;
}
