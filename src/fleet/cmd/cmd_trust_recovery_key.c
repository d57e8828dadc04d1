#include "fleet/cmd/command.h"
#include "fleet/machine/found.h"
#include "fleet/trust/recovery_key.h"

#define NEEDS_TOKEN "type 'stead vault login' as an administrator, or set VAULT_TOKEN"

static int print_own(struct fleet *f, struct err *e)
{
    const char *key;
    const int r = recovery_key_read(f, &key, e);

    if (r == 0)
        puts(key);
    return r == -ENOENT ? err_say(e, ERR_CONFIG, "this machine has no encrypted data partition")
                        : r;
}

static int print_deposited(struct fleet *f, const char *name, struct err *e)
{
    struct json *keys = NULL;
    int r = machine_check_name(name, e) ?: fleet_load_member(f, ROLE_SERVER, e);

    if (r < 0)
        return r;
    if (found_take_root_token(f, e) < 0)
        return err_say(e, ERR_CONFIG, "no machine may read another's key: " NEEDS_TOKEN);
    r = recovery_key_fetch(f, name, &keys, e);
    if (r < 0)
        return r == ERR_PERMISSION_DENIED ? err_say(e, r, "vault refuses this token: " NEEDS_TOKEN)
                                          : r;
    if (!keys->n)
        return err_say(e, ERR_NOT_FOUND, "vault has no recovery key of %s", name);
    const struct machine *m = roster_find_name(&f->roster, name);
    const struct json *pinned = m && m->tpm.volume ? json_get(keys, m->tpm.volume) : NULL;
    if (!pinned && keys->n > 1)
        fprintf(stderr, "%s has had several volumes, so try each key.\n", name);
    json_each (key, keys)
        if (!pinned || key == pinned)
            puts(text_printable(&f->a, text_copy(&f->a, key->text)));
    return 0;
}

static int run(struct fleet *f, const void *options, char **args, struct err *e)
{
    if (args[0] && args[1])
        return err_say(e, ERR_USAGE, "expected at most one NAME");
    return args[0] ? print_deposited(f, args[0], e) : print_own(f, e);
}

const struct command command_trust_recovery_key = {
    "trust recovery-key",
    "[NAME]",
    "Prints the key that opens this machine's encrypted disk without its TPM. On a server, with an "
    "administrator's VAULT_TOKEN, it can print NAME's from vault.\n",
    .n_arguments = -1,
    .run = run,
    .anywhere = true,
};
