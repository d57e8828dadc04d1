#include "etcdctl/ctl.h"

#include "base/clock.h"
#include "base/duration.h"
#include "base/gotext.h"

struct maintenance_flags {
    struct ctl_flags g;
    bool physical, cluster;
    char *data_dir;
};
static const struct opt compaction_rows[] = {
    OPT_BOOL("physical", struct maintenance_flags, physical,
             .help = "wait until the compaction has removed everything it will from the storage"),
    OPT_END};
static const struct opt defrag_rows[] = {
    OPT_BOOL("cluster", struct maintenance_flags, cluster,
             .help = "use all endpoints from the cluster member list"),
    OPT_STR("data-dir", struct maintenance_flags, data_dir, .arg = "DIR",
            .help = "defragment that of a stopped member instead (by etcdutl)"),
    OPT_END};

static int run_compaction(struct ctl *ctl, const struct ctl_flags *flags, int argc, char **argv)
{
    const struct maintenance_flags *f = (const void *)flags;
    Etcdserverpb__CompactionRequest request = ETCDSERVERPB__COMPACTION_REQUEST__INIT;
    const struct ctl_call call = {
        .path = "/etcdserverpb.KV/Compact",
        .request = &request.base,
        .response = &etcdserverpb__compaction_response__descriptor,
    };
    cleanup_response ProtobufCMessage *response = NULL;
    struct err e;

    if (argc != 1)
        return ctl_error(CTL_BAD_ARGS, "compaction command needs 1 argument");
    if (go_parse_int(argv[0], 10, &request.revision, &e) < 0)
        return ctl_error(CTL_ERROR, "%s", e.msg);
    request.physical = f->physical;
    const struct ctl_flags patient = ctl_patient_flags(ctl);
    struct ctl own = {&patient};
    const int code = ctl_call(f->physical ? &own : ctl, &call, &response);
    client_free(own.client);
    if (code == CTL_OK)
        printf("compacted revision %" PRId64 "\n", request.revision);
    return code;
}

static int alarm_call(struct ctl *ctl, Etcdserverpb__AlarmRequest *request)
{
    const struct ctl_call call = {
        .path = "/etcdserverpb.Maintenance/Alarm",
        .request = &request->base,
        .response = &etcdserverpb__alarm_response__descriptor,
        .idempotent = request->action == ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__GET,
    };

    return ctl_call_print(ctl, &call, OUT_ALARM, NULL);
}

static int run_alarm_list(struct ctl *ctl, const struct ctl_flags *flags, int argc, char **argv)
{
    Etcdserverpb__AlarmRequest request = ETCDSERVERPB__ALARM_REQUEST__INIT;

    if (argc != 0)
        return ctl_error(CTL_BAD_ARGS, "alarm list command accepts no arguments");
    return alarm_call(ctl, &request);
}

/* Disarms each alarm that is raised, and prints what was disarmed. */
static int run_alarm_disarm(struct ctl *ctl, const struct ctl_flags *flags, int argc, char **argv)
{
    Etcdserverpb__AlarmRequest get = ETCDSERVERPB__ALARM_REQUEST__INIT;
    const struct ctl_call call = {
        .path = "/etcdserverpb.Maintenance/Alarm",
        .request = &get.base,
        .response = &etcdserverpb__alarm_response__descriptor,
        .idempotent = true,
    };
    cleanup_response ProtobufCMessage *response = NULL;

    if (argc != 0)
        return ctl_error(CTL_BAD_ARGS, "alarm disarm command accepts no arguments");
    int code = ctl_call(ctl, &call, &response);
    if (code != CTL_OK)
        return code;
    const Etcdserverpb__AlarmResponse *raised = (const void *)response;
    const Etcdserverpb__AlarmResponse none = ETCDSERVERPB__ALARM_RESPONSE__INIT;
    if (raised->n_alarms == 0)
        return ctl_print(ctl, OUT_ALARM, &none.base, NULL);
    for (size_t i = 0; i < raised->n_alarms && code == CTL_OK; i++) {
        Etcdserverpb__AlarmRequest request = ETCDSERVERPB__ALARM_REQUEST__INIT;
        request.action = ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__DEACTIVATE;
        request.memberid = raised->alarms[i]->memberid;
        request.alarm = raised->alarms[i]->alarm;
        code = alarm_call(ctl, &request);
    }
    return code;
}

static int defrag_one(struct ctl *ctl, const char *endpoint)
{
    Etcdserverpb__DefragmentRequest request = ETCDSERVERPB__DEFRAGMENT_REQUEST__INIT;
    cleanup_response ProtobufCMessage *response = NULL;
    uint64_t start = clock_mono_ns(&clock_system);
    char took[DURATION_CHARS];
    struct err e = {0};
    int status = 0, code;
    const struct ctl_flags patient = ctl_patient_flags(ctl);
    cleanup_client struct client *c = ctl_client_for(&(struct ctl){&patient}, endpoint, &code);

    if (!c)
        return code;
    int r =
        client_call(c, "/etcdserverpb.Maintenance/Defragment", &request.base,
                    &etcdserverpb__defragment_response__descriptor, false, &response, &status, &e);
    duration_format(clock_mono_ns(&clock_system) - start, took);
    if (r == 0) {
        printf("Finished defragmenting etcd member[%s]. took %s\n", endpoint, took);
        return CTL_OK;
    }
    ctl_call_text(&e, r, status);
    fprintf(stderr, "Failed to defragment etcd member[%s]. took %s. (%s)\n", endpoint, took, e.msg);
    return CTL_ERROR;
}

static int run_defrag(struct ctl *ctl, const struct ctl_flags *flags, int argc, char **argv)
{
    static const char *const offline[] = {"defrag", NULL};
    const struct maintenance_flags *f = (const void *)flags;
    int code = CTL_OK, worst = CTL_OK;

    if (f->data_dir)
        return ctl_run_etcdutl(ctl, offline, &defrag_rows[1], argc, argv);
    char **endpoints = ctl_endpoints(ctl, f->cluster, &code);

    for (char **at = endpoints; at && *at; at++) {
        code = defrag_one(ctl, *at);
        worst = code != CTL_OK ? code : worst;
    }
    ctl_endpoints_free(endpoints);
    return endpoints ? worst : code;
}

/*
 * move-leader: asked of the endpoint that leads.
 */

static int move_leader(struct ctl *ctl, struct client *c, uint64_t from, uint64_t to)
{
    Etcdserverpb__MoveLeaderRequest request = ETCDSERVERPB__MOVE_LEADER_REQUEST__INIT;
    cleanup_response ProtobufCMessage *response = NULL;
    struct err e = {0};
    int status = 0;

    request.targetid = to;
    int r =
        client_call(c, "/etcdserverpb.Maintenance/MoveLeader", &request.base,
                    &etcdserverpb__move_leader_response__descriptor, false, &response, &status, &e);
    if (r == 0)
        return ctl_print(ctl, OUT_MOVE_LEADER, response, &(struct out_arg){.id = from, .id2 = to});
    ctl_call_text(&e, r, status);
    return ctl_error(CTL_ERROR, "%s", e.msg);
}

/* *ret_leads: whether the endpoint is the leader, whose id goes to *ret_id. */
static int ask_leader(struct client *c, bool *ret_leads, uint64_t *ret_id)
{
    Etcdserverpb__StatusRequest request = ETCDSERVERPB__STATUS_REQUEST__INIT;
    cleanup_response ProtobufCMessage *response = NULL;
    struct err e = {0};
    int status = 0;
    int r = client_call(c, "/etcdserverpb.Maintenance/Status", &request.base,
                        &etcdserverpb__status_response__descriptor, true, &response, &status, &e);

    if (r < 0) {
        ctl_call_text(&e, r, status);
        return ctl_error(CTL_ERROR, "%s", e.msg);
    }
    const Etcdserverpb__StatusResponse *s = (const void *)response;
    *ret_id = s->leader;
    *ret_leads = s->header && s->header->member_id == s->leader;
    return CTL_OK;
}

static int move_leader_among(struct ctl *ctl, char **endpoints, uint64_t target)
{
    uint64_t leader = 0;

    for (char **at = endpoints; *at; at++) {
        bool leads = false;
        int code = CTL_OK;
        cleanup_client struct client *c = ctl_client_for(ctl, *at, &code);
        if (c)
            code = ask_leader(c, &leads, &leader);
        if (code != CTL_OK)
            return code;
        if (leads)
            return move_leader(ctl, c, leader, target);
    }
    return ctl_error(CTL_BAD_ARGS, "no leader endpoint given");
}

static int run_move_leader(struct ctl *ctl, const struct ctl_flags *flags, int argc, char **argv)
{
    uint64_t target;
    struct err e;
    int code;

    if (argc != 1)
        return ctl_error(CTL_BAD_ARGS, "move-leader command needs 1 argument");
    if (go_parse_uint(argv[0], 16, &target, &e) < 0)
        return ctl_error(CTL_BAD_ARGS, "%s", e.msg);
    /* The machine's client settings need not name the leader. */
    char **endpoints = ctl_endpoints(ctl, flags->endpoints_of_file, &code);
    if (endpoints)
        code = move_leader_among(ctl, endpoints, target);
    ctl_endpoints_free(endpoints);
    return code;
}

static int downgrade(struct ctl *ctl, Etcdserverpb__DowngradeRequest__DowngradeAction action,
                     int argc, char **argv)
{
    Etcdserverpb__DowngradeRequest request = ETCDSERVERPB__DOWNGRADE_REQUEST__INIT;
    const struct ctl_call call = {
        .path = "/etcdserverpb.Maintenance/Downgrade",
        .request = &request.base,
        .response = &etcdserverpb__downgrade_response__descriptor,
    };
    int needed = action != ETCDSERVERPB__DOWNGRADE_REQUEST__DOWNGRADE_ACTION__CANCEL;

    if (argc > needed)
        return ctl_error(CTL_BAD_ARGS, "too many arguments");
    if (needed && (!argc || !*argv[0]))
        return ctl_error(CTL_BAD_ARGS, "TARGET_VERSION not provided");
    request.action = action;
    if (argc)
        request.version = argv[0];
    return ctl_call_print(ctl, &call, OUT_DOWNGRADE, &(struct out_arg){.id = action});
}

static int run_downgrade_validate(struct ctl *ctl, const struct ctl_flags *flags, int argc,
                                  char **argv)
{
    return downgrade(ctl, ETCDSERVERPB__DOWNGRADE_REQUEST__DOWNGRADE_ACTION__VALIDATE, argc, argv);
}

static int run_downgrade_enable(struct ctl *ctl, const struct ctl_flags *flags, int argc,
                                char **argv)
{
    return downgrade(ctl, ETCDSERVERPB__DOWNGRADE_REQUEST__DOWNGRADE_ACTION__ENABLE, argc, argv);
}

static int run_downgrade_cancel(struct ctl *ctl, const struct ctl_flags *flags, int argc,
                                char **argv)
{
    return downgrade(ctl, ETCDSERVERPB__DOWNGRADE_REQUEST__DOWNGRADE_ACTION__CANCEL, argc, argv);
}

const struct command commands_maintenance[] = {
    {"compaction", "<revision>", "Compacts the event history in etcd",
     "$ etcdctl compaction 1234\ncompacted revision 1234\n", compaction_rows,
     sizeof(struct maintenance_flags), run_compaction},
    {"alarm list", "", "Lists all alarms", NULL, NULL, 0, run_alarm_list},
    {"alarm disarm", "", "Disarms all alarms", NULL, NULL, 0, run_alarm_disarm},
    {"defrag", "", "Defragments the storage of the etcd members with given endpoints", NULL,
     defrag_rows, sizeof(struct maintenance_flags), run_defrag},
    {"downgrade validate", "<TARGET_VERSION>",
     "Validate downgrade capability before starting downgrade", NULL, NULL, 0,
     run_downgrade_validate},
    {"downgrade enable", "<TARGET_VERSION>", "Start a downgrade action to cluster", NULL, NULL, 0,
     run_downgrade_enable},
    {"downgrade cancel", "", "Cancel the ongoing downgrade action to cluster", NULL, NULL, 0,
     run_downgrade_cancel},
    {"move-leader", "<transferee-member-id>",
     "Transfers leadership to another etcd cluster member.", NULL, NULL, 0, run_move_leader},
    {.name = NULL}};
