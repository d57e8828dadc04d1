#include "base/clock.h"
#include "base/rfc3339.h"
#include "cli/text_table.h"
#include "fleet/client/unit.h"
#include "fleet/cluster/registry.h"
#include "fleet/cmd/command.h"
#include "fleet/trust/log_copier.h"
#include "fleet/trust/log_copy.h"
#include "fleet/trust/log_review.h"

struct options {
    char *keys, *since;
    uint64_t max_age_ns;
    bool refresh, json;
};

static const struct opt table[] = {
    OPT_STR("keys", struct options, keys, .arg = "DIR",
            .help = "the public keys (default: DIR/keys)"),
    OPT_STR("since", struct options, since, .arg = "TIME",
            .help = "leave out earlier events and boots"),
    OPT_DURATION("max-age", struct options, max_age_ns, .def = "30m",
                 .help = "older copies are stale"),
    OPT_BOOL("refresh", struct options, refresh, .help = "on a server, copy all logs first"),
    OPT_BOOL("json", struct options, json, .help = "print JSON"),
    OPT_END,
};

static const char *cell(struct arena *a, const struct json *obj, const char *key)
{
    const char *text = text_member(a, obj, key);

    return *text ? text : "-";
}

static void print_events(struct arena *a, const struct json *events)
{
    static const char *const heads[] = {"  TIME", "STATE",         "RELEASE",
                                        "BY",     "IMAGE OR FILE", "DIGEST"};
    cleanup_free const char **cells = xcalloc(events->n + 1, sizeof heads);
    size_t rows = 1;

    memcpy(cells, heads, sizeof heads);
    json_each (event, events) {
        const bool start = json_get(event, "pod");
        const char *digest = json_get_str(event, "digest").n ? "digest" : "image";
        const char *const row[ARRAY_LEN(heads)] = {
            text_fmt(a, "  %s", cell(a, event, "time")),
            json_get_bool(event, "proven", false) ? "proven" : "unproven",
            cell(a, event, "release"),
            start ? text_fmt(a, "pod %.8s", cell(a, event, "pod")) : cell(a, event, "source"),
            cell(a, event, start ? "name" : "path"),
            text_fmt(a, "%.19s", cell(a, event, start ? digest : "sha256"))};
        memcpy(cells + rows++ * ARRAY_LEN(row), row, sizeof row);
    }
    if (events->n)
        text_columns_write(stdout, ARRAY_LEN(heads), cells, rows, "  ");
}

static void print_machine(struct arena *a, const struct json *report)
{
    printf("%s %s, copied at %s\n",
           json_get_bool(report, "member", false) ? "Machine" : "Former machine",
           cell(a, report, "name"), cell(a, report, "copied"));
    if (json_get(report, "joined"))
        printf("  In the ledger since %s%s%s\n", cell(a, report, "joined"),
               json_get(report, "ended") ? ", until " : "", text_member(a, report, "ended"));
    json_each (clearing, json_get(report, "clearings"))
        printf("  Epoch %" PRId64 " from %s: the TPM was cleared\n",
               json_get_i64(clearing, "epoch", 0), cell(a, clearing, "time"));
    json_each (boot, json_get(report, "boots"))
        printf("  Boot from %s: release %s, volume %.12s\n", cell(a, boot, "time"),
               cell(a, boot, "release"), cell(a, boot, "volume"));
    if (json_get_i64(report, "vault_last", 0))
        printf("  vault's audit log: entries %" PRId64 " to %" PRId64 "\n",
               json_get_i64(report, "vault_first", 0), json_get_i64(report, "vault_last", 0));
    print_events(a, json_get(report, "events"));
    json_each (note, json_get(report, "notes"))
        printf("  %.*s\n", SLICE_ARG(note->text));
    json_each (problem, json_get(report, "acknowledged"))
        printf("  Acknowledged: %.*s\n", SLICE_ARG(problem->text));
    puts("");
}

/* Only one machine's events are in memory at a time. Returns the exit status. */
static int print_fleet(struct fleet *f, struct log_audit *audit, bool json)
{
    struct json *problems = json_clone(&f->a, audit->problems);
    bool may_acknowledge = false;

    if (json)
        puts("{\"machines\":[");
    json_each (id, audit->ids) {
        cleanup_fleet struct fleet task;
        fleet_init(&task);
        const struct json *report = log_review_machine(&task, audit, text_copy(&f->a, id->key));
        if (json)
            printf("%s%s\n", text_copy(&task.a, json_text(&task.a, report)), id->next ? "," : "");
        else
            print_machine(&task.a, report);
        may_acknowledge |= json_get(report, "acknowledgeable")->n > 0;
        json_each (problem, json_get(report, "problems"))
            json_add(problems, json_fmt(&f->a, "%s: %.*s", cell(&task.a, report, "id"),
                                        SLICE_ARG(problem->text)));
    }
    if (json) {
        printf("],\"ledger\":%" PRId64 ",\"ledger_hash\":\"%s\",\"problems\":%s,\"passed\":%s}\n",
               audit->ledger.n, ledger_hash(&audit->ledger, audit->ledger.n),
               text_copy(&f->a, json_text(&f->a, audit->problems)), problems->n ? "false" : "true");
        return problems->n > 0;
    }
    if (may_acknowledge)
        puts("Once you have looked into a problem that is over, 'stead trust acknowledge' ends the "
             "failure.\n");
    puts(problems->n ? "The audit has failed:"
                     : "All logs are as their machines' TPMs signed them.");
    json_each (problem, problems)
        printf("  %.*s\n", SLICE_ARG(problem->text));
    return problems->n > 0;
}

static int refresh(struct fleet *f, struct err *e)
{
    const int r = unit_check_system(e) ?: fleet_load_member(f, ROLE_SERVER, e);

    if (r < 0 || !f->roster.settings.trusted)
        return r ?: err_say(e, ERR_CONFIG, "this fleet was founded without --trusted");
    /* The roster is read from etcd, because the agent learns of a new machine only in its next
     * round. A failure is only a warning, since an audit needs no quorum. */
    if (registry_refresh(f, NULL, e) < 0)
        fprintf(stderr, "Warning: a machine that has just joined may be missing: %s\n", e->msg);
    fprintf(stderr, "Copying each machine's logs.\n");
    return log_copier_run(f, true, e);
}

static int run(struct fleet *f, const void *options, char **args, struct err *e)
{
    const struct options *o = options;
    const char *dir = args[0] ?: COPIES_DIR;
    __attribute__((cleanup(log_audit_close))) struct log_audit audit = {
        dir, o->keys ?: text_fmt(&f->a, "%s/keys", dir), fleet_now_s(),
        (int64_t)(o->max_age_ns / NS_PER_S)};

    if (args[0] && (args[1] || o->refresh))
        return err_say(e, ERR_USAGE, "expected either one directory or --refresh");
    if (o->since && rfc3339_read(slice_str(o->since), &audit.since_ns) < 0)
        return err_say(e, ERR_USAGE, "--since: expected a time such as 2027-01-31T00:00:00Z");
    const int r = (o->refresh ? refresh(f, e) : 0) ?: log_audit_open(f, &audit, e);
    return r ?: print_fleet(f, &audit, o->json);
}

const struct command command_trust_audit = {
    "trust audit",
    "[DIR]",
    "Verifies a trusted fleet's logs, and lists what ran where and when. It needs only DIR, by "
    "default a server's " COPIES_DIR ".\n\n"
    "The exit status is 1 if the audit fails, and 2 after an error.\n",
    COMMAND_OPTIONS(table, struct options),
    .n_arguments = -1,
    .run = run,
    .failure_status = 2,
    .anywhere = true,
};
