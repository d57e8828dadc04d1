#include "fleet/update/rollout.h"

#define ID_MAX     32
#define DIGEST_HEX ((size_t)2 * SHA256_BYTES)

const char *const update_phase_names[UPDATE_PHASES] = {
    "unsupported", "idle", "fetching", "staged", "armed", "trial", "failed", "elsewhere"};
const char *const rollout_state_names[ROLLOUT_STATES] = {"none", "running", "stopped", "done"};

/* Returns the index of the member's text among the names, or 0. */
static size_t choice(const struct json *obj, const char *key, const char *const *names, size_t n)
{
    for (size_t i = 1; i < n; i++)
        if (slice_eq_str(json_get_str(obj, key), names[i]))
            return i;
    return 0;
}

static const char *ascii(struct arena *a, const struct json *obj, const char *key, size_t max)
{
    return text_ascii(a, json_get_str(obj, key), max);
}

struct update_progress update_progress_read(struct arena *a, const struct json *obj)
{
    return (struct update_progress){
        (enum update_phase)choice(obj, "phase", update_phase_names, UPDATE_PHASES),
        ascii(a, obj, "release", RELEASE_NAME_MAX), ascii(a, obj, "digest", DIGEST_HEX),
        ascii(a, obj, "rollout", ID_MAX), ascii(a, obj, "reason", ROLLOUT_REASON_MAX)};
}

struct update_progress update_progress_of(struct arena *a, const struct machine *m)
{
    const struct json *obj = json_get(m->known, "update");
    struct update_progress p = update_progress_read(a, obj);

    if (obj && !slice_eq_str(json_get_str(obj, "phase"), update_phase_names[p.phase])) {
        p.phase = UPDATE_TRIAL;
        p.reason = "this release does not know its phase";
    }
    return p;
}

struct json *update_progress_json(struct arena *a, const struct update_progress *p)
{
    return text_object(a, "phase", update_phase_names[p->phase], "release", p->release, "digest",
                       p->digest, "rollout", p->rollout, "reason",
                       text_ascii(a, slice_str(p->reason), ROLLOUT_REASON_MAX), NULL);
}

int rollout_read(struct arena *a, const struct settings *s, struct rollout *ret, struct err *e)
{
    const struct json *obj = json_get(s->known, "update"), *turns = json_get(obj, "turns");

    *ret = (struct rollout){
        .state = (enum rollout_state)choice(obj, "state", rollout_state_names, ROLLOUT_STATES),
        .id = ascii(a, obj, "id", ID_MAX),
        .source = ascii(a, obj, "source", ROLLOUT_SOURCE_MAX),
        .release = ascii(a, obj, "release", RELEASE_NAME_MAX),
        .digest = ascii(a, obj, "digest", DIGEST_HEX),
        .parallel = json_get_i64(obj, "parallel", 0),
        .trial_s = json_get_i64(obj, "trial_s", 0),
        .reason = ascii(a, obj, "reason", ERR_MSG_MAX),
        .skip = ascii(a, obj, "skip", ROLLOUT_SKIP_MAX),
        .signer = ascii(a, obj, "signer", DIGEST_HEX)};
    if (!obj)
        return 0;
    if (ret->state == ROLLOUT_NONE || !*ret->id || strlen(ret->digest) != DIGEST_HEX ||
        ret->parallel < 1 || ret->parallel > ROLLOUT_PARALLEL_MAX || ret->trial_s < 1 ||
        ret->trial_s > TRIAL_MAX_S || !turns || turns->kind != JSON_ARR ||
        turns->n > ROLLOUT_PARALLEL_MAX ||
        !release_read_digest(obj, "image_sha256", ret->measurements.image) ||
        !release_read_digest(obj, "pcr_11", ret->measurements.pcr))
        return err_say(e, ERR_MALFORMED,
                       "the fleet's roll-out is damaged, or needs a newer release of stead: "
                       "'stead update stop' removes it");
    json_each (name, turns)
        ret->turns[ret->n_turns++] = text_ascii(a, name->text, MACHINE_NAME_MAX);
    return 0;
}

bool rollout_write(struct arena *a, const struct rollout *r, struct settings *s)
{
    const struct json *old = json_get(s->known, "update");
    struct json *obj = old && old->kind == JSON_OBJ ? json_clone(a, old) : json_obj(a);
    struct json *turns = json_arr(a);
    const char *const texts[][2] = {
        {"state", rollout_state_names[r->state]},
        {"id", r->id},
        {"source", r->source},
        {"release", r->release},
        {"digest", r->digest},
        {"image_sha256", text_hex(a, slice_of(r->measurements.image, SHA256_BYTES))},
        {"pcr_11", text_hex(a, slice_of(r->measurements.pcr, SHA256_BYTES))},
        {"reason", r->reason},
        {"skip", r->skip},
        {"signer", r->signer},
    };

    assert(s->known && r->state != ROLLOUT_NONE);
    for (size_t i = 0; i < ARRAY_LEN(texts); i++)
        json_set_cstr(obj, texts[i][0], json_cstr(a, texts[i][1]));
    for (size_t i = 0; i < r->n_turns; i++)
        json_add(turns, json_cstr(a, r->turns[i]));
    json_set_cstr(obj, "parallel", json_i64(a, r->parallel));
    json_set_cstr(obj, "trial_s", json_i64(a, r->trial_s));
    json_set_cstr(obj, "turns", turns);
    if (old && json_equal(old, obj))
        return false;
    s->known = json_clone(a, s->known);
    json_remove(s->known, SLICE_LIT("update"));
    json_set_cstr(s->known, "update", obj);
    return true;
}

bool rollout_has_turn(const struct rollout *r, const char *name)
{
    for (size_t i = 0; r->state == ROLLOUT_RUNNING && i < r->n_turns; i++)
        if (strcmp(r->turns[i], name) == 0)
            return true;
    return false;
}

bool rollout_has_reached(const struct rollout *r, const struct update_progress *p)
{
    return strcmp(p->digest, r->digest) == 0 && p->phase != UPDATE_ARMED &&
           p->phase != UPDATE_TRIAL && p->phase != UPDATE_ELSEWHERE;
}

bool rollout_concerns(const struct rollout *r, const struct machine *m,
                      const struct update_progress *p)
{
    for (const char *name = r->skip; *name; name += *name == ',') {
        const size_t n = strcspn(name, ",");
        if (slice_eq_str(slice_of(name, n), m->name))
            return false;
        name += n;
    }
    return !m->removing && p->phase != UPDATE_UNSUPPORTED && !rollout_has_reached(r, p);
}

static bool is_in(const struct rollout *r, const struct update_progress *p, enum update_phase phase)
{
    return p->phase == phase && strcmp(p->rollout, r->id) == 0;
}

/* A machine that is silent keeps its turn, because the release may be what has silenced it. */
static void end_turns(struct arena *a, struct rollout *r, const struct roster *roster)
{
    size_t kept = 0;

    for (size_t i = 0; i < r->n_turns; i++) {
        const struct machine *m = roster_find_name(roster, r->turns[i]);
        const struct update_progress p =
            m ? update_progress_of(a, m) : update_progress_read(a, NULL);
        if (!m || m->removing)
            r->reason = text_fmt(a, "%s was removed during its turn", r->turns[i]);
        else if (is_in(r, &p, UPDATE_FAILED))
            r->reason = text_fmt(a, "%s has fallen back: %s", m->name, p.reason);
        else if (!rollout_has_reached(r, &p))
            r->turns[kept++] = r->turns[i];
    }
    r->n_turns = kept;
    if (*r->reason)
        r->state = ROLLOUT_STOPPED;
}

const struct machine *rollout_advance(struct arena *a, struct rollout *r,
                                      const struct roster *roster)
{
    const struct machine *staged[] = {[ROLE_WORKER] = NULL, [ROLE_SERVER] = NULL};
    size_t left[ARRAY_LEN(staged)] = {0};

    if (r->state == ROLLOUT_RUNNING)
        end_turns(a, r, roster);
    if (r->state != ROLLOUT_RUNNING)
        return NULL;
    roster_each (m, roster) {
        const struct update_progress p = update_progress_of(a, m);
        if (!rollout_concerns(r, m, &p))
            continue;
        left[m->role]++;
        if (!staged[m->role] && is_in(r, &p, UPDATE_STAGED) && !rollout_has_turn(r, m->name))
            staged[m->role] = m;
    }
    if (left[ROLE_SERVER])
        return r->n_turns ? NULL : staged[ROLE_SERVER];
    if (!left[ROLE_WORKER] && !r->n_turns)
        r->state = ROLLOUT_DONE;
    return (int64_t)r->n_turns < r->parallel ? staged[ROLE_WORKER] : NULL;
}
