/* Foreign texts, spans of time and advice, as status and doctor print them. */
#include "fleet/status/judge.h"

#include <fnmatch.h>

#include "fleet/kubernetes/drain.h"

#define WHEN_DAMAGED "See \"When etcd's data is damaged\" in docs/guides/troubleshooting.md."
#define ASK_ACME     "'stead vctl acme ls' there says why. Mend that, and type 'stead vctl acme retry'."
#define IF_DELETED   "If its user was deleted, type 'stead repair' on a server."
#define SEE_DELETED  "See \"Deleted objects\" in docs/guides/troubleshooting.md."
#define NEW_CA                                                                                     \
    "The authority is gone. Type 'stead rotate-ca' on a server, unless you restore a backup to "   \
    "keep it."
#define FROM_COPY "Type 'stead repair' on a server, which puts back the servers' newest copy."
/* The limit on the bytes of another machine's text, which is two or three lines of a screen. */
#define TEXT_MAX                 200
#define RENEWED_IF_DATE_IS_RIGHT "If the date is right, it is renewed once vault is unsealed."

const char *status_clean_to(struct arena *a, struct slice foreign, size_t max)
{
    return text_fmt(a, "%s%s", text_ascii(a, foreign, max), max < foreign.n ? "..." : "");
}

const char *status_clean(struct arena *a, struct slice foreign)
{
    return status_clean_to(a, foreign, TEXT_MAX);
}

const char *status_span(struct arena *a, int64_t s)
{
    static const struct {
        int64_t s;
        const char *name;
    } units[] = {{365 * DAY_S, "years"}, {DAY_S, "days"}, {HOUR_S, "h"}, {60, "min"}, {1, "s"}};
    size_t i = 0;

    s = s < 0 ? -s : s;
    while (i + 1 < ARRAY_LEN(units) && s < 2 * units[i].s)
        i++;
    return text_fmt(a, "%" PRId64 " %s", s / units[i].s, units[i].name);
}

const char *status_advice(const char *problem)
{
    static const struct {
        const char *pattern, *advice;
    } table[] = {
        {"* " PROBLEM_NO_LOGIN, "Type 'stead repair' on a server."},
        {"* " PROBLEM_NO_RECORD, SEE_DELETED},
        {"etcd's voter * has no record*",
         "If that server still runs, type 'stead repair' on it. " SEE_DELETED},
        {"issuing a certificate fails: *unable to find PKI issuer*", NEW_CA},
        {"issuing a certificate fails: *login: status 403*",
         "Type 'stead unseal' there, which restores the servers' logins."},
        {"*etcd has no key /stead/fleet/settings*", FROM_COPY},
        {"*etcd has no server below *", FROM_COPY},
        {"* reports: the server * is refused*",
         "Remove it from its backend, or add it to the setting vulcand.allowServers."},
        {DRAIN_WARNING "*", "Its reboot waits. Add a replica elsewhere, or relax the budget. The "
                            "next try follows by itself."},
        {"its firewall was opened without *", "Type 'stead firewall --apply' there."},
        {"waiting for the application *cannot be checked*",
         "It may be well. Type 'stead doctor' there to see what keeps it from being checked."},
        {"waiting for the application *",
         "Reboots and upgrades go on once it serves. To give it up, delete its Deployment or pod, "
         "or type "
         "'systemctl disable --now NAME; systemctl reset-failed NAME' there."},
        {"*'s data is not *",
         "See \"A server without its data\" in docs/guides/troubleshooting.md."},
        {"* is a second cluster*",
         "See \"A server without its data\" in docs/guides/troubleshooting.md."},
        {"a former address *", "Correct its --dns and restart it, or delete it in Kubernetes."},
        {"flanneld reports: there is no key *", "Type 'stead repair' on a server."},
        {"flanneld reports: *", "'journalctl -u stead-flanneld' there has its log."},
        {"vulcand reports: the backend * has no working server*",
         "Start its application, or remove its frontend."},
        {"vulcand reports: ACME *", ASK_ACME},
        {"vulcand reports: * has expired: acme/*", ASK_ACME},
        {"vulcand reports: the listener *",
         "Stop the program that 'ss -lnp' shows at that port there, or change the listener."},
        {"vulcand reports: the routes of *",
         "It catches up once Kubernetes' API responds; 'stead logs vulcand' has more."},
        {"vulcand reports: *",
         "See \"TLS on the load balancer\" in docs/guides/troubleshooting.md."},
        {"cannot copy the logs*",
         "Type 'stead trust audit' there, and see docs/reference/trust.md."},
        {"rkt may not log *", "Type 'stead repair' there."},
        {"vault reports: *",
         "See \"When etcd is full\" in docs/guides/vault-cluster.md, or free the disk."},
        {"vault is sealed", "Type 'stead unseal' on a server."},
        {"the certificate of * has expired", RENEWED_IF_DATE_IS_RIGHT},
        {"the certificate of * has ended", RENEWED_IF_DATE_IS_RIGHT}, /* Release 0.4 says this. */
        {PROBLEM_NOT_YET_VALID, RENEWED_IF_DATE_IS_RIGHT},
        {"cannot reach etcd: *permission denied",
         "A machine that is suspended or removed has no user in etcd. " IF_DELETED},
        {"*permission denied; 'stead status' on another server shows *",
         "If it was neither, its user in etcd was deleted: type 'stead repair' on another server, "
         "or here if this is the only one."},
        {"* serves stale data: *permission denied*", IF_DELETED},
        {"cannot reach *",
         "If the servers are healthy, check the firewall, and 'stead doctor' there."},
        {"* serves stale data: *",
         "It catches up by itself once that is mended; its journal has more."},
        {"vault could not take over, because it is cut off*",
         "'journalctl -u stead-vault' there has the cause."},
        {"vault has no active node",
         "It needs an etcd with a quorum and room, or with Raft most nodes unsealed."},
        {"*cannot write its audit log",
         "Check the log's directory and its disk there, and 'journalctl -u stead-vault'."},
        {"etcd has an alarm: *NOSPACE*", "Compact and defragment it, or raise its quota, as in "
                                         "docs/guides/troubleshooting.md, \"When etcd is full\"."},
        {"its copy of etcd's data *", WHEN_DAMAGED},
        {"etcd has an alarm: *CORRUPT*", WHEN_DAMAGED},
        {"etcd has an alarm: *", "See \"When members fail\" in docs/guides/cluster.md."},
    };

    for (size_t i = 0; i < ARRAY_LEN(table); i++)
        if (fnmatch(table[i].pattern, problem, 0) == 0)
            return table[i].advice;
    return NULL;
}

const char *status_advice_if_unknown(enum role role)
{
    if (role == ROLE_SERVER)
        return "If only its record was deleted, type 'stead repair' here. If it was removed, type "
               "'stead leave --local', and join again.";
    return "If it was removed, type 'stead leave --local', and join again.";
}
