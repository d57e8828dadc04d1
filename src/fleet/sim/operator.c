/* The simulated operator, who performs the generated events, and repairs the fleet as the manual
 * says. */
#include "fleet/sim/world.h"

#define ROUND_TICKS 40 /* Each agent completes a round or two in this time. */
#define HEAL_PASSES 40
#define DAY_S       (24 * INT64_C(3600))

/* Returns a server other than `except` on which a command can be typed, or NULL. */
static struct host *pick_server(struct world *w, const struct host *except)
{
    const size_t first = rng_below(&w->rng, LIFE_SERVERS);

    for (size_t i = 0; i < LIFE_SERVERS; i++) {
        struct host *s = &w->hosts[(first + i) % LIFE_SERVERS];
        if (s != except && s->on && s->files.stage == STAGE_MEMBER &&
            s->files.role == ROLE_SERVER && w->data.records[s->i].key == s->files.key)
            return s;
    }
    return NULL;
}

static int type(struct world *w, struct host *h, enum stage stage, int64_t kill_after)
{
    return command_begin(w, h, (struct wanted){stage},
                         h->i < LIFE_SERVERS ? ROLE_SERVER : ROLE_WORKER, kill_after);
}

static void init(struct world *w, struct host *h, int64_t n)
{
    (void)type(w, h, STAGE_FOUNDING, n);
}

static void join_server(struct world *w, struct host *h, int64_t n)
{
    if (pick_server(w, h))
        (void)type(w, h, STAGE_JOINING, n);
}

static void join_worker(struct world *w, struct host *h, int64_t n)
{
    if (pick_server(w, h))
        (void)command_begin(w, h, (struct wanted){STAGE_JOINING}, ROLE_WORKER, n);
}

static void leave(struct world *w, struct host *h, int64_t n)
{
    (void)type(w, h, STAGE_LEAVING, n);
}

static void repair(struct world *w, struct host *h, int64_t n)
{
    (void)type(w, h, STAGE_MEMBER, n);
}

static void remove_machine(struct world *w, struct host *h, int64_t n)
{
    struct host *server = pick_server(w, h);
    struct job *job = server ? &server->memory.removal : NULL;

    /* A command that is killed has only marked the record, and the agents have to do the rest. */
    if (job && !job->target &&
        job_begin_removal(w, server, job, h, w->data.records[h->i].key) == PENDING && n)
        job->steps.n = 1;
}

static void wipe(struct world *w, struct host *h)
{
    host_power_off(w, h);
    h->files = (struct files){0};
    h->disk_empty = h->disk_full = false;
    host_boot(w, h);
}

static void restore(struct world *w, struct host *unused, int64_t n)
{
    struct host *first = NULL;

    if (!w->has_backup)
        return;
    world_each_seat(h, w)
    {
        if (!first && w->backup.records[h->i].role == ROLE_SERVER)
            first = h;
        if (h == first || h->files.role == ROLE_SERVER || h->memory.command.role == ROLE_SERVER)
            wipe(w, h);
    }
    assert(first);
    w->restored_key = w->last_key;
    w->reboot_lock = NULL;
    (void)type(w, first, STAGE_RESTORING, n);
}

static void upgrade(struct world *w, struct host *unused, int64_t n)
{
    struct host *server = pick_server(w, NULL);

    if (server)
        restart_upgrade(w, server);
}

static void backup(struct world *w, struct host *unused, int64_t n)
{
    const struct host *h = pick_server(w, NULL);

    if (!h || !h->memory.etcd_up || model_read_etcd(w, h) < 0 ||
        (w->life.storage == STORAGE_RAFT && model_use_vault(w, h) < 0))
        return;
    w->backup = w->data;
    w->has_backup = true;
}

static void reboot(struct world *w, struct host *h, int64_t n)
{
    restart_reboot(w, h);
}

static void write_data(struct world *w, struct host *h, int64_t n)
{
    if (h->files.stage != STAGE_MEMBER || model_write_etcd(w, h) < 0)
        return;
    w->totals->writes++;
    w->leader->files.writes = ++w->data.writes;
    if (w->active && host_reaches(h, w->active))
        w->active->files.secrets = ++w->data.secrets;
    if (w->life.tls_host && h->files.role == ROLE_SERVER)
        w->data.host_key = h->files.seal_key;
}

static void pass_time(struct world *w, struct host *h, int64_t n)
{
    for (; n > 0; n -= 2 * DAY_S) {
        w->faults++; /* Passing time counts as a fault, because certificates may expire. */
        w->now_s += MIN(n, 2 * DAY_S);
        sim_advance(w, ROUND_TICKS);
    }
}

static void crash(struct world *w, struct host *h, int64_t n)
{
    host_power_off(w, h);
}

static void boot(struct world *w, struct host *h, int64_t n)
{
    host_boot(w, h);
}

static void set_disk_empty(struct world *w, struct host *h, bool empty)
{
    w->faults++;
    host_power_off(w, h);
    h->disk_empty = empty;
    host_boot(w, h);
}

/* Empties a server's disk, except during an unfinished `stead init`, which has no data that anybody
 * relies on. */
static void empty_disk(struct world *w, struct host *h, int64_t n)
{
    if (h->files.etcd_id && h->files.stage != STAGE_FOUNDING)
        set_disk_empty(w, h, true);
}

static void full_disk(struct world *w, struct host *h, int64_t n)
{
    h->disk_full = true;
}

static void partition(struct world *w, struct host *h, int64_t n)
{
    h->partitioned = true;
}

static void block_dns(struct world *w, struct host *h, int64_t n)
{
    h->memory.dns_blocked = h->on;
}

static void wrong_clock(struct world *w, struct host *h, int64_t n)
{
    h->skew_s = n;
}

static void clone_disk(struct world *w, struct host *h, int64_t n)
{
    command_try_clone(w, h);
}

static void check(struct world *w, struct host *unused, int64_t n)
{
    struct host *server = pick_server(w, NULL);

    if (server)
        (void)check_status(w, server);
}

static void leave_alone(struct world *w, struct host *h)
{
    if (command_begin(w, h, (struct wanted){STAGE_LEAVING, .local = true}, 0, 0) < 0)
        (void)command_begin(w, h, (struct wanted){STAGE_LEAVING, .end_fleet = true}, 0, 0);
}

/* Whether neither the machine nor any server that it can ask knows a voter, so that it has to join
 * anew. */
static bool is_stranded(const struct world *w, const struct host *h)
{
    unsigned known = h->files.servers;

    for (unsigned before = 0; known != before;) {
        before = known;
        for (size_t i = 0; i < LIFE_SERVERS; i++) {
            if (!(known >> i & 1) || w->data.records[i].role != ROLE_SERVER)
                continue;
            if (w->data.etcd[i].voter)
                return false;
            known |= w->hosts[i].files.servers;
        }
    }
    return true;
}

static bool has_rights(const struct world *w, const struct host *h)
{
    return w->data.users[h->files.key] && w->data.logins[h->i] == h->files.key;
}

/* Whether the machine can only be repaired by `stead leave`. */
static bool has_to_leave(const struct world *w, const struct host *h, unsigned pass)
{
    /* The certificates of a restore may have expired before it is typed again. */
    if (h->files.stage == STAGE_RESTORING)
        return pass > HEAL_PASSES / 4 && !cert_is_valid(h->files.certs[CERT_CLIENT], w->now_s);
    /* A server that cannot finish joining gives up. The fleet may have too many servers, or a
     * removal may have come between two attempts. */
    if (h->files.stage == STAGE_JOINING)
        return h->files.role == ROLE_SERVER && pass > HEAL_PASSES / 2;
    /* A backup from the middle of a machine's admission has its record without its rights, so after
     * a restore that machine has to leave. */
    return h->files.stage == STAGE_MEMBER &&
           (h->disk_empty || (h->files.key <= w->restored_key && !has_rights(w, h)));
}

/* Runs the commands that repair the machine. Returns whether it needed none. */
static bool mend(struct world *w, struct host *h, unsigned pass)
{
    const struct record *record = &w->data.records[h->i];
    const enum stage stage = h->files.stage;
    const bool joined = stage == STAGE_MEMBER || stage == STAGE_JOINING;
    const bool unknown =
        record->key != h->files.key && (record->key || h->files.listed || stage == STAGE_MEMBER);
    /* A server that knows no voter is removed before it leaves, because its etcd still runs and may
     * be promoted. */
    const bool stranded_server =
        joined && !unknown && record->role == ROLE_SERVER && is_stranded(w, h);

    if (h->memory.command.id || h->memory.request.target || h->memory.removal.target)
        return false;
    if (h->disk_empty && (stage != STAGE_MEMBER || pass >= 2))
        set_disk_empty(w, h, false);
    else if ((joined || stage == STAGE_NONE) && !pick_server(w, NULL))
        return false;
    else if (stranded_server || (stage == STAGE_NONE && record->key && !record->removing))
        remove_machine(w, h, 0);
    else if (joined && (unknown || is_stranded(w, h)))
        leave_alone(w, h);
    else if (has_to_leave(w, h, pass))
        leave(w, h, 0);
    else if (stage != STAGE_NONE && stage != STAGE_MEMBER)
        (void)type(w, h, stage == STAGE_JOINING && pass % 2 ? STAGE_MEMBER : stage, 0);
    else
        return !record->removing && !h->files.ca_key;
    return false;
}

static void unseal(struct world *w, const struct host *from)
{
    const struct machine self = world_machine(w, from, w->data.records[from->i]);

    world_each_seat(h, w)
    {
        const struct machine m = world_machine(w, h, w->data.records[h->i]);
        if (w->data.records[h->i].key == h->files.key && h->memory.running & UNIT_AGENT &&
            cluster_may_unseal(&self, &m))
            (void)model_unseal(w, h);
    }
}

/* Returns whether no machine needed anything. */
static bool mend_all(struct world *w, unsigned pass)
{
    bool done = true, has_server = false;

    world_each(h, w)
    {
        arena_reset(&w->scratch);
        done &= mend(w, h, pass);
        has_server |= h->files.role == ROLE_SERVER || h->memory.command.id;
    }
    if (!has_server)
        (w->founded ? restore : init)(w, w->hosts, 0);
    /* Servers have to unseal each other, so the keys are typed only if none can. */
    const bool by_hand = !w->active || w->life.manual_unseal || model_read_etcd(w, w->active) < 0;
    world_each_seat(from, w) if (by_hand && from->memory.running & UNIT_VAULT &&
                                 w->data.records[from->i].key == from->files.key &&
                                 (from->files.stage == STAGE_MEMBER ||
                                  from->files.stage == STAGE_JOINING)) unseal(w, from);
    /* A server that is being removed is unsealed too if its vote is needed for a removal, as `stead
     * unseal` advises. */
    for (size_t i = 0; pass > HEAL_PASSES / 2 && i < LIFE_SERVERS; i++)
        if (w->data.records[i].removing && w->data.vault[i].voter)
            unseal(w, &w->hosts[i]);
    return done;
}

static void heal(struct world *w, struct host *unused, int64_t n)
{
    const char *problem = NULL;

    world_each(h, w)
    {
        h->partitioned = h->disk_full = h->memory.dns_blocked = false;
        h->skew_s = 0;
        host_boot(w, h);
    }
    for (unsigned pass = 0; pass < HEAL_PASSES + w->life.machines; pass++) {
        sim_advance(w, ROUND_TICKS);
        problem = mend_all(w, pass) ? check_status(w, pick_server(w, NULL))
                                    : "a command or a removal never finishes";
        if (problem)
            continue;
        check_leftovers(w);
        return;
    }
    sim_fail(w, "the fleet does not recover: %s", problem);
}

void operator_play(struct world *w, const struct event *event)
{
    static void (*const handlers[ACTION_COUNT])(struct world *w, struct host *h, int64_t n) = {
        [ACTION_INIT] = init,
        [ACTION_JOIN_SERVER] = join_server,
        [ACTION_JOIN_WORKER] = join_worker,
        [ACTION_LEAVE] = leave,
        [ACTION_REPAIR] = repair,
        [ACTION_REMOVE] = remove_machine,
        [ACTION_RESTORE] = restore,
        [ACTION_UPGRADE] = upgrade,
        [ACTION_BACKUP] = backup,
        [ACTION_REBOOT] = reboot,
        [ACTION_WRITE] = write_data,
        [ACTION_WAIT] = pass_time,
        [ACTION_CRASH] = crash,
        [ACTION_BOOT] = boot,
        [ACTION_EMPTY_DISK] = empty_disk,
        [ACTION_FULL_DISK] = full_disk,
        [ACTION_PARTITION] = partition,
        [ACTION_BLOCK_DNS] = block_dns,
        [ACTION_WRONG_CLOCK] = wrong_clock,
        [ACTION_CLONE] = clone_disk,
        [ACTION_HEAL] = heal,
        [ACTION_CHECK] = check,
    };

    w->faults += event->action >= ACTION_CRASH && event->action <= ACTION_HEAL;
    handlers[event->action](w, &w->hosts[event->machine], event->number);
}
