/* --feature-gates: NAME=true or NAME=false, with commas between them. */
#include "etcd/server/conf.h"

#include <strings.h>

#include "base/slice.h"

/* What holds here, whatever is asked. */
static const struct {
    const char *name;
    bool on;
    bool beta; /* upstream's stage; else it is alpha */
} fixed[] = {
    {"FastLeaseKeepAlive", true, true},
    {"PriorityRequest", false},
    {"InitialCorruptCheck", true},
    {"LeaseCheckpoint", true},
    {"LeaseCheckpointPersist", true},
    {"StopGRPCServiceOnDefrag", false},
    {"TxnModeWriteWithSharedBuffer", true, true},
};

/* The words of Go's ParseBool. 1, 0, or -1: neither. */
static int truth_of(struct slice word)
{
    static const char *const words[] = {"false", "true", "f", "t", "0", "1"};

    for (size_t i = 0; i < ARRAY_LEN(words); i++)
        if (word.n == strlen(words[i]) && strncasecmp((const char *)word.p, words[i], word.n) == 0)
            return (int)(i % 2);
    return -1;
}

/* As truth_of, of what stands behind the name. */
static int take_apart(const char *gate, struct slice *ret_name)
{
    size_t n = strcspn(gate, "=");

    *ret_name = slice_trim(slice_of(gate, n), " ");
    return gate[n] ? truth_of(slice_trim(slice_str(gate + n + 1), " ")) : -1;
}

#define SETTABLE   "CompactHashCheck"
#define LOCAL_ADDR "SetMemberLocalAddr"

static void choose_peer_source(struct etcd_conf *c)
{
    struct etcd_url url;
    struct ip ip;

    for (char **text = c->initial_advertise_peer_urls; text && *text && !*c->peer_source; text++)
        if (etcd_url_parse(*text, &url, &(struct err){0}) == 0 &&
            ip_parse(slice_str(url.host), &ip) == 0 && !ip_is_loopback(&ip) &&
            !ip_eq(&ip, &(struct ip){.family = ip.family}))
            ip_text(&ip, c->peer_source);
}

void etcd_conf_set_gates(struct etcd_conf *c)
{
    struct slice name;

    for (char **gate = c->feature_gates; gate && *gate; gate++) {
        int on = take_apart(*gate, &name);
        if (on >= 0 && slice_eq_str(name, SETTABLE))
            c->compact_check = on;
        if (on >= 0 && slice_eq_str(name, LOCAL_ADDR))
            c->set_local_addr = on;
    }
    if (c->set_local_addr)
        choose_peer_source(c);
}

const char *etcd_gate_unmet(const char *gate)
{
    struct slice name;
    int on = take_apart(gate, &name);

    if (on < 0)
        return *gate ? "it is not NAME=true or NAME=false" : NULL;
    for (size_t i = 0; i < ARRAY_LEN(fixed); i++)
        if (slice_eq_str(name, fixed[i].name))
            return fixed[i].on == on ? NULL : on ? "it is always off" : "it is always on";
    return slice_eq_str(name, SETTABLE) || slice_eq_str(name, LOCAL_ADDR) ? NULL : "it is unknown";
}

bool etcd_gate_at(const struct etcd_conf *c, size_t i, struct etcd_gate *ret)
{
    if (i < ARRAY_LEN(fixed))
        *ret = (struct etcd_gate){fixed[i].name, fixed[i].beta ? "BETA" : "ALPHA", fixed[i].on};
    else if (i == ARRAY_LEN(fixed))
        *ret = (struct etcd_gate){LOCAL_ADDR, "ALPHA", c->set_local_addr};
    else
        *ret = (struct etcd_gate){SETTABLE, "ALPHA", c->compact_check};
    return i <= ARRAY_LEN(fixed) + 1;
}
