/* The commands on the cluster: member, cluster-health, backup. */
#include "base/goquote.h"
#include "etcdctl/v2/call.h"
#include "etcdctl/v2/print.h"

#define MEMBERS        "/v2/members"
#define HEALTH_EVERY_S 10

#define TEXT_OF(member, name) PRINT2_TEXT(json_get_str(member, name))

static int list_members(struct ctl2 *c, const struct json **ret)
{
    const struct json *answer = NULL;
    int r = ctl2_get(c, MEMBERS, &answer);

    *ret = json_get(answer, "members");
    return r;
}

static bool same_id(const struct json *a, const struct json *b)
{
    return slice_eq(json_get_str(a, "id"), json_get_str(b, "id"));
}

static int run_list(struct ctl2 *c, int argc, char **argv)
{
    const struct json *members, *leader = NULL;

    if (list_members(c, &members) < 0)
        return ctl2_error_plain(c, "");
    if (ctl2_get(c, MEMBERS "/leader", &leader) < 0)
        return ctl2_error_plain(c, "Failed to get leader:  ");
    json_each (m, members) {
        const bool started = json_get_str(m, "name").n;
        printf("%.*s%s%.*s peerURLs=", TEXT_OF(m, "id"),
               started ? ": name=" : "[unstarted]:", TEXT_OF(m, "name"));
        print2_joined(stdout, json_get(m, "peerURLs"), ",");
        if (started) {
            fputs(" clientURLs=", stdout);
            print2_joined(stdout, json_get(m, "clientURLs"), ",");
            printf(" isLeader=%s", same_id(m, leader) ? "true" : "false");
        }
        putchar('\n');
    }
    return CTL2_OK;
}

/* The server would refuse it too, but its words for that are not shown. */
static int check_peer_url(struct ctl2 *c, struct slice text)
{
    static const char *const schemes[] = {"http://", "https://", "unix://", "unixs://"};
    cleanup_free char *url = xasprintf("%.*s", PRINT2_TEXT(text));
    const char *host = NULL;

    for (size_t i = 0; i < ARRAY_LEN(schemes); i++)
        if (slice_starts(text, slice_str(schemes[i])))
            host = url + strlen(schemes[i]);
    if (!host)
        return ctl2_fail(c, "URL scheme must be http, https, unix, or unixs: %s", url);
    if (!memchr(host, ':', strcspn(host, "/")))
        return ctl2_fail(c, "URL address does not have the form \"host:port\": %s", url);
    return strchr(host, '/') ? ctl2_fail(c, "URL must not contain a path: %s", url) : 0;
}

/* Sends the URLs, which any of these bytes divide, to the member with that ID or to a new one. */
static int send_peer_urls(struct ctl2 *c, const char *id, const char *list, const char *between,
                          struct v2_reply *ret)
{
    struct json *body = json_obj(&c->arena), *urls = json_arr(&c->arena);

    do {
        const size_t n = strcspn(list, between);
        const struct slice url = slice_trim(slice_of(list, n), " \t\n");
        int r = check_peer_url(c, url);
        if (r < 0)
            return r;
        json_add(urls, json_str(&c->arena, url));
        list += n;
    } while (*list++);
    json_set_cstr(body, "peerURLs", urls);
    int r = ctl2_call_json(c, id ? "PUT" : "POST", MEMBERS, id, body, ret);
    if (r < 0 || ret->status == (id ? 204 : 201))
        return r;
    return ret->status == 404 || ret->status == 409 ? ctl2_fail_message(c, ret)
                                                    : ctl2_fail_status(c, ret);
}

static void print_variable(const char *name, struct slice value)
{
    cleanup_buf struct buf quoted = {.max = SIZE_MAX};

    go_quote(&quoted, value);
    printf("%s=%s\n", name, buf_cstr(&quoted));
}

static int run_add(struct ctl2 *c, int argc, char **argv)
{
    cleanup_buf struct buf all = {.max = SIZE_MAX};
    const struct json *members;
    struct v2_reply added = {0};

    if (send_peer_urls(c, NULL, argv[1], "", &added) < 0)
        return ctl2_error_plain(c, "");
    printf("Added member named %s with ID %.*s to cluster\n", argv[0], TEXT_OF(added.json, "id"));
    if (list_members(c, &members) < 0)
        return ctl2_error_plain(c, "");
    json_each (m, members) {
        const struct slice name =
            same_id(m, added.json) ? slice_str(argv[0]) : json_get_str(m, "name");
        json_each (url, json_get(m, "peerURLs"))
            buf_printf(&all, "%s%.*s=%.*s", all.n ? "," : "", PRINT2_TEXT(name),
                       PRINT2_TEXT(url->text));
    }
    putchar('\n');
    print_variable("ETCD_NAME", slice_str(argv[0]));
    print_variable("ETCD_INITIAL_CLUSTER", buf_slice(&all));
    print_variable("ETCD_INITIAL_CLUSTER_STATE", slice_str("existing"));
    return CTL2_OK;
}

static int run_update(struct ctl2 *c, int argc, char **argv)
{
    struct v2_reply reply;

    if (send_peer_urls(c, argv[0], argv[1], ",", &reply) < 0)
        return ctl2_error_plain(c, "");
    printf("Updated member with ID %s in cluster\n", argv[0]);
    return CTL2_OK;
}

static int run_remove(struct ctl2 *c, int argc, char **argv)
{
    const char *id = argv[0];
    const struct json *members;
    struct v2_reply reply;
    bool found = false;

    if (list_members(c, &members) < 0)
        return ctl2_error_plain(c, "Error while verifying ID against known members: ");
    json_each (m, members) {
        found |= slice_eq_str(json_get_str(m, "id"), id);
        if (slice_eq_str(json_get_str(m, "name"), id))
            ctl2_complain("Found a member named %s; if this is correct, please use its ID, eg:\n"
                          "\tetcdctl member remove %.*s",
                          id, TEXT_OF(m, "id"));
    }
    if (!found)
        return ctl2_complain("Couldn't find a member in the cluster with an ID of %s.", id);
    int r = ctl2_call_json(c, "DELETE", MEMBERS, id, NULL, &reply);
    if (r == 0 && reply.status != 204 && reply.status != 410)
        r = ctl2_fail_status(c, &reply);
    if (r < 0) {
        cleanup_free char *before = xasprintf("Received an error trying to remove member %s: ", id);
        return ctl2_error_plain(c, before);
    }
    printf("Removed member %s from cluster\n", id);
    return CTL2_OK;
}

/* 1: healthy; 0: not; negative: it has not said. Each has been printed. */
static int ask_health(struct ctl2 *c, const struct json *member, const char *url)
{
    const struct arena mark = c->arena;
    struct v2_reply reply;
    struct err e;
    int r = ctl2_call_at(c, url, &(struct v2_request){"GET", "/health"}, &reply, &e);

    if (r == 0 && !reply.json)
        r = err_say(&e, ERR_MALFORMED, "the answer is no JSON");
    if (r == 0)
        r = slice_eq_str(json_get_str(reply.json, "health"), "true") ||
            json_get_bool(reply.json, "health", false);
    arena_rewind(&c->arena, &mark);
    if (r < 0)
        printf("failed to check the health of member %.*s on %s: Get \"%s/health\": %s\n",
               TEXT_OF(member, "id"), url, url, e.msg);
    else
        printf("member %.*s is %shealthy: got %shealthy result from %s\n", TEXT_OF(member, "id"),
               r ? "" : "un", r ? "" : "un", url);
    return r;
}

static bool is_healthy(struct ctl2 *c, const struct json *member)
{
    const struct json *urls = json_get(member, "clientURLs");

    json_each (it, urls) {
        cleanup_free char *url = xasprintf("%.*s", PRINT2_TEXT(it->text));
        const int r = ask_health(c, member, url);
        if (r >= 0)
            return r;
    }
    printf("member %.*s is unreachable: ", TEXT_OF(member, "id"));
    if (!urls || !urls->n) {
        puts("no available published client urls");
        return false;
    }
    putchar('[');
    print2_joined(stdout, urls, " ");
    puts("] are all unreachable");
    return false;
}

static int run_health(struct ctl2 *c, int argc, char **argv)
{
    const struct json *members;

    if (c->flags.forever)
        ctl2_end_well_on_interrupt();
    if (list_members(c, &members) < 0) {
        puts("cluster may be unhealthy: failed to list members");
        return ctl2_error(c, CTL2_SERVER_ERROR);
    }
    for (;;) {
        size_t healthy = 0;
        json_each (m, members)
            healthy += is_healthy(c, m);
        const bool all = healthy && healthy == members->n;
        printf("cluster is %s\n", all ? "healthy" : healthy ? "degraded" : "unavailable");
        if (!c->flags.forever)
            return all ? CTL2_OK : CTL2_NOT_HEALTHY;
        printf("\nnext check after %d second...\n\n", HEALTH_EVERY_S);
        fflush(stdout);
        sleep(HEALTH_EVERY_S);
    }
}

static int run_backup(struct ctl2 *c, int argc, char **argv)
{
    return ctl2_complain(
        "Error:  backup copies no data directory here. Save a running member with\n"
        "\tETCDCTL_API=3 etcdctl snapshot save FILE\n"
        "and make a data directory of that with\n"
        "\tetcdutl snapshot restore FILE --data-dir DIR");
}

static const struct opt health_rows[] = {OPT_BOOL("forever", struct ctl2_flags, forever,
                                                  .letter = 'f',
                                                  .help = "again every 10 seconds until Ctrl-C"),
                                         OPT_END};
/* So that whoever gives them learns what to do instead. */
static const struct opt backup_rows[] = {
    OPT_IGNORED("data-dir", .arg = "DIR", .hidden = true),
    OPT_IGNORED("wal-dir", .arg = "DIR", .hidden = true),
    OPT_IGNORED("backup-dir", .arg = "DIR", .hidden = true),
    OPT_IGNORED("backup-wal-dir", .arg = "DIR", .hidden = true),
    OPT_IGNORED("with-v3", .arg = "", .hidden = true),
    OPT_END};

const struct ctl2_command ctl2_members[] = {
    {"cluster-health", "", "Asks each member whether it is healthy", run_health, health_rows, 0,
     CTL2_ANY, NULL, CTL2_ENDPOINTS},
    {"member list", "", "Lists the members", run_list, NULL, 0, 0, "No arguments accepted"},
    {"member add", "<name> <peerURL>", "Adds a member, and prints how to start it", run_add, NULL,
     2, 2, "Provide a name and a single member peerURL"},
    {"member update", "<memberID> <peerURLs>", "Changes the peer URLs of a member", run_update,
     NULL, 2, 2,
     "Provide an ID and a list of comma separated peerURL (0xabcd "
     "http://example.com,http://example1.com)"},
    {"member remove", "<memberID>", "Removes a member", run_remove, NULL, 1, 1,
     "Provide a single member ID"},
    {"backup", "", "Is refused: use 'snapshot save' of v3", run_backup, backup_rows, 0, CTL2_ANY,
     NULL, CTL2_NOTHING},
    {NULL}};
