#include "rkt/cli/run_prepared.h"

#include <fcntl.h>
#include <stdarg.h>
#include <sys/random.h>

#include "base/file.h"
#include "base/hex.h"
#include "rkt/cli/delete.h"
#include "rkt/cli/engine_call.h"
#include "rkt/cli/names.h"
#include "rkt/cli/view.h"
#include "rkt/fetch/config.h"
#include "rkt/fetch/image_policy.h"
#include "rkt/net/net.h"
#include "rkt/pod/elsewhere.h"
#include "rkt/pod/name.h"
#include "rkt/pod/mutable.h"

#define DNS_MEMORY_MAX (1 << 20) /* of what --hosts-entry is parsed to */

int (*run_prepared_admit)(const struct rkt *r, const struct pod *p, const char *app, struct err *e);
const char *const ipc_choices[] = {"auto", "private", "parent", NULL};
const struct opt run_prepared_opts[] = {RUN_PREPARED_ROWS, OPT_END};

/* ---- the engine's flags ------------------------------------------------------------------------
 */

struct words {
    char *v[ENGINE_ARGS_MAX];
    size_t n;
};

PRINTF_LIKE(2, 3) static void add(struct words *w, const char *fmt, ...)
{
    va_list ap;

    assert(w->n < ENGINE_ARGS_MAX - 1);
    va_start(ap, fmt);
    if (vasprintf(&w->v[w->n], fmt, ap) < 0)
        abort(); /* as xasprintf */
    va_end(ap);
    w->n++;
}

static void add_if(struct words *w, bool truth, const char *flag)
{
    if (truth)
        add(w, "%s", flag);
}

static void add_value(struct words *w, const char *flag, const char *value)
{
    if (value && *value)
        add(w, "%s=%s", flag, value);
}

static void add_net(struct words *w, char **nets)
{
    cleanup_buf struct buf text;

    buf_init(&text, 1 << 20);
    for (char **n = nets; n && *n; n++)
        buf_printf(&text, "%s%s", n == nets ? "" : ",", *n);
    add_value(w, "--net", text.n ? buf_cstr(&text) : NULL);
}

/* "SHIFT:COUNT", which `prepare --private-users` chose. */
static int add_users(struct words *w, const struct pod *p, struct err *e)
{
    cleanup_buf struct buf text;

    buf_init(&text, 64);
    const int r = file_read(p->fd, "private-users-prepared", &text);
    if (r < 0)
        return r == -ENOENT ? 0 : err_set(e, r, "read the pod's private-users-prepared");
    add(w, "--private-users=%.*s", (int)strcspn(buf_cstr(&text), "\n"), buf_cstr(&text));
    return 0;
}

/* A pod without these files shares the host's kernel or users. An empty one is damaged, and must
 * not count as missing. */
static int check_isolation_files(const struct pod *p, struct err *e)
{
    static const char *const names[] = {"engine", "private-users-prepared"};
    struct stat st;

    for (size_t i = 0; i < ARRAY_LEN(names); i++)
        if (fstatat(p->fd, names[i], &st, 0) == 0 && st.st_size == 0)
            return err_say(e, ERR_DATA_DAMAGED, "%s/%s is empty: prepare the pod again", p->path,
                           names[i]);
    return 0;
}

/* 32 hex digits, by which the metadata service knows the pod. */
static int add_token(struct words *w, const struct rkt *rkt, const struct pod *p, struct err *e)
{
    uint8_t bytes[16];
    char token[2 * sizeof(bytes)];

    if (getrandom(bytes, sizeof(bytes), 0) != sizeof(bytes))
        return err_set(e, -errno, "get random bytes for the pod's token");
    hex_encode(bytes, sizeof(bytes), token);
    int r = file_write(p->fd, "mds-token", slice_of(token, sizeof(token)), 0600);
    if (r < 0)
        return err_set(e, r, "write the pod's token for the metadata service");
    r = elsewhere_note(rkt, e);
    if (r < 0)
        return r;
    add(w, "--mds-token=%.*s", (int)sizeof(token), token);
    return 0;
}

static void add_flags(struct words *w, const struct rkt *r, const struct run_prepared_flags *f,
                      const struct pod *p, const struct dns_want *dns)
{
    char modes[DNS_MODE_TEXT];

    add_if(w, r->debug, "--debug");
    add_net(w, f->net);
    add_if(w, f->interactive, "--interactive");
    add_if(w, pod_is_mutable(p) == 1, "--mutable");
    add_value(w, "--hostname", f->hostname);
    if (dns->resolv != DNS_DEFAULT || dns->hosts != DNS_DEFAULT) {
        dns_mode_text(dns, modes);
        add_value(w, "--dns-conf-mode", modes);
    }
    if (f->ipc)
        add_value(w, "--ipc", ipc_choices[f->ipc]);
    if (strcmp(r->local_config, "/etc/rkt") != 0)
        add_value(w, "--local-config", r->local_config);
    add_if(w, f->best_effort_limits, "--best-effort-limits");
    add_if(w, r->insecure & INSECURE_CAPABILITIES, "--disable-capabilities-restriction");
    add_if(w, r->insecure & INSECURE_PATHS, "--disable-paths");
    add_if(w, r->insecure & INSECURE_SECCOMP, "--disable-seccomp");
}

/* ---- before the start --------------------------------------------------------------------------
 */

static int check_interactive(const struct pod *p, struct err *e)
{
    struct pod_manifest m = {0};
    struct arena a;

    arena_init(&a, VIEW_MEMORY_MAX);
    int r = pod_read_manifest(p, &a, &m, e);
    size_t n = m.napps;
    arena_deinit(&a);
    if (r == 0 && n > 1)
        return err_say(e, -EINVAL, "interactive option only supports pods with one app");
    return r;
}

static int find_prepared(const struct rkt *r, const char *uuid, struct pod **ret, struct err *e)
{
    /* `prepare` prints whole UUIDs, so mostly the folder is where its name says. */
    struct pod *p = NULL;
    const bool is_there = strlen(uuid) == UUID_TEXT - 1 && !strchr(uuid, '/') &&
                          pod_open(r, PLACE_PREPARED, uuid, &p, NULL) == 0;
    int rc = is_there ? 0 : pod_find(r, uuid, &p, e);

    if (rc < 0)
        return err_wrap(e, rc, "cannot get pod");
    *ret = p;
    if (p->state != POD_PREPARED)
        return err_say(e, -EINVAL, "pod \"%s\" is not prepared", p->uuid);
    return 0;
}

/* From here on the pod runs: should this program die, it has exited. */
static int take_pod(const struct rkt *r, struct pod *p, struct err *e)
{
    char number[16];
    int rc = pod_lock(p);

    if (rc < 0)
        return err_set(e, rc, "cannot transition to run: lock pod \"%s\"", p->uuid);
    rc = run_prepared_admit ? run_prepared_admit(r, p, NULL, e) : 0;
    if (rc < 0)
        return rc;
    rc = pod_name_move_to_run(r, p, e);
    if (rc < 0)
        return err_wrap(e, rc, "cannot transition to run");
    snprintf(number, sizeof(number), "%d", p->fd);
    if (fcntl(p->fd, F_SETFD, 0) < 0 || setenv("RKT_LOCK_FD", number, 1) < 0)
        return err_set(e, -errno, "pass on the lock");
    return 0;
}

static bool has_own_network(const struct run_prepared_flags *f)
{
    enum net_kind kind = NET_OWN;

    return !f->net || !f->net[0] ||
           (net_kind_of((const char *const *)f->net, &kind, NULL) == 0 && kind == NET_OWN);
}

static int start(const struct rkt *r, const struct run_prepared_flags *f, struct pod *p,
                 const struct dns_want *dns, struct err *e)
{
    cleanup_engine struct engine g = {0};
    struct words w = {0};

    int rc = check_isolation_files(p, e) ?: engine_find(r, p, &g, e);
    if (rc == 0)
        rc = names_write(p, dns, f->hostname, e);
    if (rc < 0)
        return rc;
    add(&w, "rkt-stage1");
    add(&w, "%s", g.run);
    add_flags(&w, r, f, p, dns);
    rc = add_users(&w, p, e);
    if (rc == 0 && f->mds_register)
        rc = add_token(&w, r, p, e);
    if (rc == 0 && has_own_network(f))
        pods_free_networks(r);
    add(&w, "%s", p->uuid);
    if (rc == 0)
        rc = take_pod(r, p, e);
    if (rc == 0)
        rc = engine_exec(&g, p, (const char *const *)w.v, e);
    while (w.n)
        free(w.v[--w.n]);
    return rc;
}

static int parse_dns(const struct run_prepared_flags *f, struct arena *a, struct dns_want *ret,
                     struct err *e)
{
    const struct dns_flags flags = {
        .dns = (const char *const *)f->dns,
        .search = (const char *const *)f->dns_search,
        .options = (const char *const *)f->dns_opt,
        .hosts_entries = (const char *const *)f->hosts_entries,
        .domain = f->dns_domain,
    };

    return dns_want_parse(a, &flags, ret, e);
}

int run_prepared_check(const struct run_prepared_flags *f, struct err *e)
{
    struct dns_want dns;
    struct arena a;

    arena_init(&a, DNS_MEMORY_MAX);
    int rc = parse_dns(f, &a, &dns, e);
    arena_deinit(&a);
    return rc;
}

/* Returns 0, CLI_HAND_OVER or a negative code. */
static int choose_program(const struct rkt *r, struct err *e)
{
    if (run_prepared_admit)
        return 0;
    if (image_policy_is_enforced(r))
        return CLI_HAND_OVER;
    cleanup_config struct config c = {0};
    return config_load(r, CONFIG_LOG, &c, e) ?: c.log_mode == RUNLOG_OFF ? 0 : CLI_HAND_OVER;
}

int run_prepared(const struct rkt *r, const struct run_prepared_flags *f, const char *uuid,
                 struct err *e)
{
    cleanup_pod struct pod *p = NULL;
    struct dns_want dns;
    struct arena a;

    arena_init(&a, DNS_MEMORY_MAX);
    int rc = choose_program(r, e) ?: parse_dns(f, &a, &dns, e);
    if (rc == 0)
        rc = find_prepared(r, uuid, &p, e);
    if (rc == 0 && f->interactive)
        rc = check_interactive(p, e);
    if (rc == 0)
        rc = start(r, f, p, &dns, e);
    arena_deinit(&a);
    return rc;
}

int run_prepared_run(const struct rkt *r, void *flags, int argc, char **argv, struct err *e)
{
    return argc == 1 ? run_prepared(r, flags, argv[0], e) : ERR_USAGE;
}
