/*
 * run_flags: the flags of `run` and `prepare`, and their words: images, each with flags and
 * arguments of its own.
 *
 *     rkt run [flags] IMAGE [flags of it] [-- args... [---]] IMAGE ...
 *
 * Flags of the pod may also stand behind an image, as upstream has it.
 */
#ifndef RKT_CLI_RUN_FLAGS_H
#define RKT_CLI_RUN_FLAGS_H

#include "rkt/cli/run_prepared.h"
#include "rkt/prepare/wish.h"

struct run_flags {
    struct run_prepared_flags start; /* has to be the first: run_prepared.h */
    struct pod_flags pod;
    struct sandbox_flags sandbox;
    bool is_mutable;      /* `app sandbox` sets it, and no flag does. */
    struct app_flags app; /* of the image whose flags are being read */
    char *pod_manifest, *pod_name, *service, *uuid_file;
    char *stage1_url, *stage1_path, *stage1_name, *stage1_hash, *stage1_from_dir;
    int pull_policy; /* of enum pull_policy */
    bool store_only, no_store, no_overlay, private_users, quiet;
};

extern const struct opt run_rows[], prepare_rows[], sandbox_rows[], add_rows[];

struct app_wishes {
    struct app_wish *v; /* borrow their words from argv */
    size_t n;
};

/* Reads the words after the flags that stood before the first image, which f has. rows: of the
 * command. Some words of argv become NULL; argv[argc] has to be NULL. 0; ERR_USAGE for a flag that
 * is wrong by itself, ERR_CONFIG for one at the wrong place. Either way run_args_free has to
 * follow. */
int run_args_parse(struct run_flags *f, const struct opt *rows, int argc, char **argv,
                   struct app_wishes *ret, struct err *e);
/* Frees the apps' flags; f is as opt_free wants it again. */
void run_args_free(struct run_flags *f, struct app_wishes *w);

#endif
