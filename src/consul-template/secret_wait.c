/* When to ask Vault again, after upstream's rules. */
#include "consul-template/secrets.h"

/* What tells the end of a secret that has no lease. 0: nothing does. */
static int64_t own_end_s(const struct json *data, int64_t now_s, bool *ret_rotates)
{
    int64_t ttl;

    if (json_get(data, "certificate") && json_get(data, "expiration"))
        return json_get_i64(data, "expiration", 0) - now_s;
    ttl = json_get_i64(data, "secret_id_ttl", 0);
    if (json_get(data, "secret_id") && ttl > 0)
        return ttl + 1;
    ttl = json_get_i64(data, "ttl", 0);
    *ret_rotates = json_get(data, "rotation_period") && ttl >= 0;
    return *ret_rotates ? ttl + 1 : 0;
}

double secret_wait_s(const struct json *answer, double default_s, double threshold, int64_t now_s,
                     double chance, bool *ret_renew)
{
    const struct json *auth = json_get(answer, "auth");
    int64_t own = json_get_i64(auth, "lease_duration", 0);
    double base = (double)(own > 0 ? own : json_get_i64(answer, "lease_duration", 0));
    bool leased = json_get_str(answer, "lease_id").n > 0, rotates = false;

    *ret_renew = json_get_str(auth, "client_token").n
                     ? json_get_bool(auth, "renewable", false)
                     : leased && json_get_bool(answer, "renewable", false);
    if (!leased) {
        int64_t end = own_end_s(json_get(answer, "data"), now_s, &rotates);
        base = end > 0 ? (double)end : base;
    }
    if (base <= 0)
        base = default_s;
    /* Early enough to fail and try again; and not all clients at once. */
    if (*ret_renew)
        return base / 3 * (chance + 1) / 2;
    double part = threshold + (chance - 0.5) * 0.1;
    return rotates ? base : base * (part > 0 && part < 1 ? part : threshold);
}
