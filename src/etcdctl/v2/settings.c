#include "etcdctl/v2/settings.h"

#include "base/client_env.h"
#include "etcdctl/discover.h"
#include "etcdctl/password.h"
#include "etcdctl/v2/call.h"

#define DEFAULT_ENDPOINTS "http://127.0.0.1:2379,http://127.0.0.1:4001"

#define F struct ctl2_flags
const struct opt ctl2_global_rows[] = {
    OPT_STR("endpoints", F, endpoints, .arg = "URL,...",
            .help = "members to ask (default http://127.0.0.1:2379 and port 4001)"),
    OPT_BOOL("no-sync", F, no_sync, .help = "ask only these, and not the members that they name"),
    OPT_STR("output", F, output, .letter = 'o', .def = "simple", .arg = "FORMAT",
            .help = "simple, extended or json"),
    OPT_STR("ca-file", F, ca_file, .arg = "FILE", .help = "authorities that vouch for the servers"),
    OPT_STR("cert-file", F, cert_file, .arg = "FILE", .help = "this client's certificate"),
    OPT_STR("key-file", F, key_file, .arg = "FILE", .help = "the key of that certificate"),
    OPT_STR("username", F, username, .letter = 'u', .arg = "NAME[:PASSWORD]",
            .help = "user to act as; without a password, it is asked for"),
    OPT_STR("discovery-srv", F, discovery_srv, .letter = 'D', .arg = "DOMAIN",
            .help = "take the endpoints from this domain's SRV records"),
    OPT_BOOL("insecure-discovery", F, insecure_discovery,
             .help = "also those of them that have no TLS"),
    OPT_DURATION("timeout", F, timeout_ns, .def = "2s",
                 .help = "time for one member to begin its response"),
    OPT_DURATION("total-timeout", F, total_timeout_ns, .def = "5s",
                 .help = "time for a request at all members together; a watch has none"),
    OPT_BOOL("debug", F, debug, .help = "print each request as a curl command"),
    OPT_BOOL("version", F, version, .letter = 'v', .help = "print the version"),
    /* Older names. */
    OPT_STR("endpoint", F, endpoint, .hidden = true),
    OPT_STR("peers", F, peers, .letter = 'C', .hidden = true),
    /* The names in v3, for who types "etcdctl set" with the flags of "etcdctl put". */
    OPT_STR("cacert", F, ca_file, .hidden = true), OPT_STR("cert", F, cert_file, .hidden = true),
    OPT_STR("key", F, key_file, .hidden = true), OPT_STR("user", F, username, .hidden = true),
    OPT_STR("password", F, password, .hidden = true),
    OPT_STR("discovery-srv-name", F, discovery_srv_name, .hidden = true), OPT_END};

/* Of two for one field the first counts. */
static const struct {
    const char *name;
    size_t offset;
    bool of_v3; /* not read with ETCDCTL_API=2: a shell may have both sets */
} variables[] = {
    {"ETCDCTL_ENDPOINTS", offsetof(F, endpoints)},
    {"ETCDCTL_ENDPOINT", offsetof(F, endpoint)},
    {"ETCDCTL_PEERS", offsetof(F, peers)},
    {"ETCDCTL_DISCOVERY_SRV", offsetof(F, discovery_srv)},
    {"ETCDCTL_DISCOVERY_SRV_NAME", offsetof(F, discovery_srv_name)},
    {"ETCDCTL_CA_FILE", offsetof(F, ca_file)},
    {"ETCDCTL_CERT_FILE", offsetof(F, cert_file)},
    {"ETCDCTL_KEY_FILE", offsetof(F, key_file)},
    {"ETCDCTL_USERNAME", offsetof(F, username)},
    {"ETCDCTL_CACERT", offsetof(F, ca_file), true},
    {"ETCDCTL_CERT", offsetof(F, cert_file), true},
    {"ETCDCTL_KEY", offsetof(F, key_file), true},
    {"ETCDCTL_USER", offsetof(F, username), true},
    {"ETCDCTL_PASSWORD", offsetof(F, password), true},
};
#undef F

/* Afterwards none of these fields is an empty text. */
static void read_environment(struct ctl2 *c)
{
    const char *insecure = getenv("ETCDCTL_INSECURE_DISCOVERY") ?: "";

    /* A flag counts before every variable, also under one of its older names. */
    const char *older = client_env_is_set(c->flags.endpoint) ? c->flags.endpoint : c->flags.peers;
    if (client_env_is_set(older) && !client_env_is_set(c->flags.endpoints)) {
        free(c->flags.endpoints);
        c->flags.endpoints = xstrdup(older);
    }
    for (size_t i = 0; i < ARRAY_LEN(variables); i++) {
        char **field = (void *)((char *)&c->flags + variables[i].offset);
        const char *value = variables[i].of_v3 && c->chosen ? NULL : getenv(variables[i].name);
        if (*field && !**field)
            free(take_ptr(field));
        if (!*field && value && *value)
            *field = xstrdup(value);
    }
    /* To upstream any text means yes, "false" too. */
    c->flags.insecure_discovery |= *insecure && strcmp(insecure, "false") != 0;
}

/* Those without a scheme get this one. */
static char **split_urls(const char *list, const char *scheme)
{
    char **urls = xcalloc(strlen(list) + 2, sizeof *urls);

    for (size_t n = 0;; list++) {
        const size_t len = strcspn(list, ",");
        urls[n++] = xasprintf("%s%.*s", memmem(list, len, "://", 3) ? "" : scheme, (int)len, list);
        list += len;
        if (!*list)
            return urls;
    }
}

/* An endpoint without a scheme has TLS if there are files for it. */
static int find_urls(struct ctl2 *c)
{
    struct ctl2_flags *f = &c->flags;
    const char *list = f->endpoints ?: f->endpoint ?: f->peers;
    char **named = list ? split_urls(list, "") : NULL;
    const struct client_env_given given = {.service = CLIENT_ENV_ETCD,
                                           .addresses = (const char *const *)named,
                                           .ca = f->ca_file,
                                           .cert = f->cert_file || f->key_file,
                                           .login = f->username};
    struct err e;
    const int r = client_env_fill(&given, &c->urls, &f->ca_file, &f->cert_file, &f->key_file, &e);

    ctl_endpoints_free(named);
    if (r < 0)
        return ctl2_complain("Error:  %s", e.msg);
    if (!c->urls)
        c->urls = split_urls(list ?: DEFAULT_ENDPOINTS,
                             f->ca_file || f->cert_file ? "https://" : "http://");
    return CTL2_OK;
}

int ctl2_settle(struct ctl2 *c)
{
    struct ctl2_flags *f = &c->flags;

    read_environment(c);
    struct ctl_flags found = {.discovery_srv = f->discovery_srv,
                              .discovery_srv_name = f->discovery_srv_name,
                              .insecure_discovery = f->insecure_discovery};
    const int code = ctl_discover(&found);
    c->urls = found.endpoints;
    if (code != CTL_OK || (!c->urls && find_urls(c) != CTL2_OK))
        return CTL2_ERROR;
    password_settle(&f->username, &f->password);
    return CTL2_OK;
}
