#include "io/srv.h"

#include <arpa/nameser.h>
#include <netdb.h>
#include <netinet/in.h>
#include <resolv.h>

#define FIXED_BYTES 6 /* priority, weight and port, before the target */

static int read_records(struct arena *a, struct slice answer, struct srv ret[SRV_MAX],
                        size_t *ret_n)
{
    char target[NS_MAXDNAME];
    ns_msg message;
    ns_rr rr;

    *ret_n = 0;
    if (answer.n > INT32_MAX || ns_initparse(answer.p, (int)answer.n, &message) < 0)
        return ERR_MALFORMED;
    for (int i = 0; i < ns_msg_count(message, ns_s_an) && *ret_n < SRV_MAX; i++) {
        if (ns_parserr(&message, ns_s_an, i, &rr) < 0)
            return ERR_MALFORMED;
        if (ns_rr_type(rr) != ns_t_srv)
            continue; /* a CNAME on the way */
        const uint8_t *p = ns_rr_rdata(rr);
        if (ns_rr_rdlen(rr) <= FIXED_BYTES ||
            ns_name_uncompress(ns_msg_base(message), ns_msg_end(message), p + FIXED_BYTES, target,
                               sizeof target - 1) < 0)
            return ERR_MALFORMED;
        size_t n = strlen(target);
        if (!n || target[n - 1] != '.') /* the root has it */
            target[n++] = '.';
        ret[*ret_n] =
            (struct srv){arena_dup(a, target, n), ns_get16(p + 4), ns_get16(p), ns_get16(p + 2)};
        if (!ret[(*ret_n)++].target)
            return ERR_LIMIT;
    }
    return 0;
}

int srv_parse(struct arena *a, struct slice answer, struct srv ret[SRV_MAX], size_t *ret_n)
{
    int r = read_records(a, answer, ret, ret_n);

    if (r < 0)
        *ret_n = 0;
    return r;
}

int srv_lookup(struct arena *a, const char *name, struct srv ret[SRV_MAX], size_t *ret_n,
               struct err *e)
{
    uint8_t answer[NS_MAXMSG];
    struct __res_state state = {0};

    *ret_n = 0;
    if (res_ninit(&state) < 0)
        return err_set(e, ERR_UNAVAILABLE, "lookup %s: no resolver", name);
    int n = res_nsearch(&state, name, ns_c_in, ns_t_srv, answer, sizeof answer);
    int why = state.res_h_errno;
    res_nclose(&state);
    if (n < 0)
        return err_set(e, ERR_UNAVAILABLE, "lookup %s: %s", name, hstrerror(why));
    int r = srv_parse(a, slice_of(answer, (size_t)n), ret, ret_n);
    return r < 0 ? err_set(e, ERR_UNAVAILABLE, "lookup %s: an answer that makes no sense", name)
                 : 0;
}
