/* github_api: what we ask GitHub: /user, /user/orgs, /user/teams, /orgs/NAME. */
#include "vault/auth/github.h"
#include "vault/auth/link.h"
#include "vault/core/fetch.h"

#define PUBLIC_API "https://api.github.com/"

/* An address below the API's; base_url may or may not end with '/'. */
static const char *address(struct request *rq, const struct json *config, const char *path)
{
    struct slice base = json_get_str(config, "base_url");

    if (!base.n)
        base = slice_str(PUBLIC_API);
    while (base.n && base.p[base.n - 1] == '/')
        base.n--;
    struct slice s = arena_fmt(rq->arena, "%.*s/%s", (int)base.n, (const char *)base.p, path);
    return s.p ? (const char *)s.p : "";
}

/* link: gets the answer's Link header; NULL for what is no list. */
static int get(struct request *rq, const struct json *config, const char *token, const char *path,
               struct json **ret, struct slice *link)
{
    struct fetch f = {.url = address(rq, config, path),
                      .bearer = token,
                      .accept = "application/vnd.github+json",
                      .link = link};
    struct err e = {0};
    struct slice body;
    long status;
    int r = fetch_run(rq, &f, &status, &body, &e);

    if (r == -ENOMEM || r == REQ_ELSEWHERE)
        return r;
    if (r < 0)
        return req_fail(rq, 400, "GET %s: %s", f.url, e.msg);
    if (status == 401)
        return req_fail(rq, 400, "GET %s: 401 Bad credentials []", f.url);
    if (status != 200)
        return req_fail(rq, 400, "GET %s: %ld", f.url, status);
    /* Vault takes an empty body for an empty list. For organizations, that can only refuse. */
    if (!body.n && slice_starts(slice_str(path), SLICE_LIT("user/orgs")))
        body = SLICE_LIT("[]");
    if (json_parse(rq->arena, body, ret, NULL) < 0)
        return req_fail(rq, 400, "GET %s: the answer is no JSON", f.url);
    return 0;
}

/* Page after page until take returns 1, or nothing more comes. What GitHub hides from the token is
 * missing in a page, and some servers give smaller ones, so only the Link header says whether
 * another follows; without one, a full page. */
static int each(struct request *rq, const struct json *config, const char *token, const char *path,
                int (*take)(void *ctx, const struct json *item), void *ctx)
{
    for (int page = 1, n = 0; n < GITHUB_PAGES_MAX; n++) {
        struct slice link = SLICE_EMPTY;
        struct json *list;
        /* As in Vault, the first page has no number. Stand-ins for GitHub know only that URL. */
        struct slice at =
            page == 1 ? arena_fmt(rq->arena, "%s?per_page=%d", path, GITHUB_PAGE)
                      : arena_fmt(rq->arena, "%s?per_page=%d&page=%d", path, GITHUB_PAGE, page);
        int r = at.p ? get(rq, config, token, (const char *)at.p, &list, &link) : -ENOMEM;
        if (r < 0)
            return r;
        if (list->kind != JSON_ARR)
            return req_fail(rq, 400, "GET %s: expected a list", path);
        json_each (item, list)
            if (take(ctx, item))
                return 0;
        page = link.n ? link_next_page(link) : list->n < GITHUB_PAGE ? 0 : page + 1;
        if (!page)
            return 0;
    }
    return req_fail(rq, 400, "GET %s: more than %d pages", path, GITHUB_PAGES_MAX);
}

struct finding {
    struct request *rq;
    int64_t org_id;
    struct slice org;   /* its login, once found */
    struct json *teams; /* strings */
};

static int take_org(void *ctx, const struct json *item)
{
    struct finding *f = ctx;

    if (json_get_i64(item, "id", 0) != f->org_id)
        return 0;
    f->org = json_get_str(item, "login");
    return 1;
}

static int take_team(void *ctx, const struct json *item)
{
    struct finding *f = ctx;
    struct slice name = json_get_str(item, "name"), slug = json_get_str(item, "slug");

    /* Teams of other organizations may have the same names. */
    if (json_get_i64(json_get(item, "organization"), "id", 0) != f->org_id)
        return 0;
    if (name.n)
        json_add(f->teams, json_str(f->rq->arena, name));
    if (slug.n && !slice_eq(slug, name))
        json_add(f->teams, json_str(f->rq->arena, slug));
    return 0;
}

static void copy_teams(struct finding *f, struct github_user *ret)
{
    ret->teams = arena_alloc(f->rq->arena, (f->teams->n + 1) * sizeof *ret->teams);
    ret->nteams = 0;
    if (!ret->teams)
        return; /* arena_failed tells */
    json_each (t, f->teams)
        ret->teams[ret->nteams++] = t->text;
}

int github_ask(struct request *rq, const struct json *config, const char *token,
               struct github_user *ret)
{
    struct finding f = {.rq = rq,
                        .org_id = json_get_i64(config, "organization_id", 0),
                        .teams = json_arr(rq->arena)};
    struct json *user;
    int r = get(rq, config, token, "user", &user, NULL);

    if (r < 0)
        return r;
    *ret = (struct github_user){.login = json_get_str(user, "login")};
    if (!ret->login.n)
        return req_fail(rq, 400, "GET user: the answer names no login");
    r = each(rq, config, token, "user/orgs", take_org, &f);
    if (r < 0)
        return r;
    if (!f.org_id || !f.org.n)
        return req_fail(rq, 500, "user is not part of required org");
    ret->org = f.org;
    r = each(rq, config, token, "user/teams", take_team, &f);
    if (r == 0)
        copy_teams(&f, ret);
    return r;
}

/* Names of organizations are letters, digits and '-': nothing else goes into an address. */
static bool plain(struct slice s)
{
    for (size_t i = 0; i < s.n; i++) {
        uint8_t c = s.p[i];
        if (!((c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') ||
              c == '-' || c == '_'))
            return false;
    }
    return s.n;
}

int github_org_id(struct request *rq, const struct json *config, int64_t *ret)
{
    struct slice name = json_get_str(config, "organization");
    struct json *org;

    if (!plain(name))
        return req_fail(rq, 400, "organization: expected letters, digits and '-'");
    struct slice path = arena_fmt(rq->arena, "orgs/%.*s", (int)name.n, (const char *)name.p);
    int r = path.p ? get(rq, config, NULL, (const char *)path.p, &org, NULL) : -ENOMEM;
    if (r == 0) {
        *ret = json_get_i64(org, "id", 0);
        if (*ret)
            return 0;
    }
    return r == -ENOMEM ? r
                        : req_fail(rq, 400,
                                   "unable to fetch the organization_id, you must manually set it "
                                   "in the config");
}
