/* The quota: a warning before it is reached, the alarm when it is, and the alarm's end. */
#include "etcd/server/server_internal.h"

#include "base/log.h"

#define WARN_PERCENT 80 /* leaves time to compact and defragment */
/* Below this there is room again. Apart from the other marks, so that a store whose size wavers
 * around one does not warn, or raise its alarm, again and again. */
#define ROOM_PERCENT 75

uint64_t server_quota_bytes(const struct server *s)
{
    if (s->conf->quota_bytes < 0)
        return 0;
    return s->conf->quota_bytes == 0 ? ETCD_QUOTA_DEFAULT : (uint64_t)s->conf->quota_bytes;
}

static void alarm_raised(void *ctx, int code, const ProtobufCMessage *response)
{
    struct server *s = ctx;

    s->quota_alarm_proposed = false;
    if (code == 0)
        log_warn("etcdserver", "alarm raised", LOG_STR("alarm", "NOSPACE"),
                 LOG_HEX("member-id", s->member_id));
}

static void alarm_disarmed(void *ctx, int code, const ProtobufCMessage *response)
{
    struct server *s = ctx;

    s->quota_alarm_proposed = false;
    if (code == 0)
        log_info("etcdserver", "alarm disarmed, as there is room again",
                 LOG_STR("alarm", "NOSPACE"), LOG_HEX("member-id", s->member_id));
}

static void propose_alarm(struct server *s, Etcdserverpb__AlarmRequest__AlarmAction action,
                          proposal_done *done)
{
    Etcdserverpb__AlarmRequest r = ETCDSERVERPB__ALARM_REQUEST__INIT;

    if (s->quota_alarm_proposed)
        return;
    r.action = action;
    r.memberid = s->member_id;
    r.alarm = ETCDSERVERPB__ALARM_TYPE__NOSPACE;
    s->quota_alarm_proposed = true; /* done may be called from within */
    if (server_propose_msg(s, STEADPB__RAFT_REQUEST__REQUEST_ALARM, &r.base, done, s, NULL) < 0)
        s->quota_alarm_proposed = false;
}

int server_quota_check(struct server *s, uint64_t cost)
{
    uint64_t quota = server_quota_bytes(s);

    if (quota == 0 || server_store_bytes(s) + cost < quota)
        return 0;
    if (!alarm_stands(&s->alarms, ETCDSERVERPB__ALARM_TYPE__NOSPACE))
        propose_alarm(s, ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__ACTIVATE, alarm_raised);
    return ERR_NO_SPACE;
}

/* Of other members' stores we know nothing. */
static bool own_alarm_stands(const struct server *s)
{
    for (size_t i = 0; i < s->alarms.n; i++)
        if (s->alarms.list[i].member_id == s->member_id &&
            s->alarms.list[i].type == ETCDSERVERPB__ALARM_TYPE__NOSPACE)
            return true;
    return false;
}

void server_quota_tick(struct server *s)
{
    uint64_t quota = server_quota_bytes(s), bytes = server_store_bytes(s);

    if (quota == 0 || bytes < quota / 100 * ROOM_PERCENT) {
        s->quota_warned = false;
        if (s->conf->auto_disarm && s->leader && own_alarm_stands(s) && !server_disk_full(s))
            propose_alarm(s, ETCDSERVERPB__ALARM_REQUEST__ALARM_ACTION__DEACTIVATE, alarm_disarmed);
    } else if (!s->quota_warned && bytes >= quota / 100 * WARN_PERCENT) {
        s->quota_warned = true;
        log_warn("etcdserver", "the store is near its quota: compact and defragment, or raise it",
                 LOG_U64("size-bytes", bytes), LOG_U64("quota-size-bytes", quota));
    }
}
