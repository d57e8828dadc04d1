/* stead trust acknowledge: adds the problems of an audit's report to a policy. */
#include "base/file.h"
#include "base/utf8.h"
#include "fleet/cmd/command.h"
#include "fleet/trust/policy_file.h"

/* The size limit of a report, which lists every start. With --since it is much smaller. */
#define REPORT_MAX ((size_t)32 << 20)

struct options {
    char *machine;
};

static const struct opt table[] = {
    OPT_STR("machine", struct options, machine, .arg = "NAME",
            .help = "take only the problems of this machine"),
    OPT_END,
};

static int read_report(struct fleet *f, const char *path, const struct json **ret, struct err *e)
{
    cleanup_buf struct buf text = {.max = REPORT_MAX};
    struct json *report = NULL;
    const int r = file_read(AT_FDCWD, path, &text);

    if (r == -EFBIG || r == -ENOBUFS)
        return err_say(e, ERR_LIMIT, "%s is too large: give the audit --since", path);
    if (r < 0)
        return err_set(e, r, "read %s", path);
    const struct slice kept = slice_str(text_copy(&f->a, utf8_skip_mark(buf_slice(&text))));
    if (json_parse_object(&f->a, kept, &report, NULL) < 0 || !json_get(report, "machines"))
        return err_say(e, ERR_MALFORMED, "%s is not the output of 'stead trust audit --json'",
                       path);
    *ret = json_get(report, "machines");
    return 0;
}

/* Adds the machine's problems that can be acknowledged, and warns of the others. The policy has
 * room for all of them. */
static void take_machine(struct fleet *f, const struct json *machine, struct tpm_policy *p)
{
    const char *id = text_ascii(&f->a, json_get_str(machine, "id"), TPM_POLICY_TEXT_MAX);

    json_each (item, json_get(machine, "problems")) {
        const char *problem = text_ascii(&f->a, item->text, TPM_POLICY_TEXT_MAX);
        if (!text_array_has(json_get(machine, "acknowledgeable"), text_copy(&f->a, item->text))) {
            fprintf(stderr, "Warning: this has to be mended instead: %s: %s\n", id, problem);
        } else if (!tpm_policy_acknowledges(p, id, problem)) {
            p->acknowledged[p->n_acknowledged++] = (struct tpm_policy_acknowledgement){id, problem};
            printf("%s: %s\n", id, problem);
        }
    }
}

static int run(struct fleet *f, const void *options, char **args, struct err *e)
{
    const struct options *o = options;
    const struct json *machines = NULL;
    struct tpm_policy p = {0};
    int r = policy_file_read(f, args[0], NULL, &p, e) ?: read_report(f, args[1], &machines, e);

    if (r < 0)
        return r;
    const size_t before = p.n_acknowledged;
    size_t room = before + 1;
    json_each (machine, machines) {
        const struct json *problems = json_get(machine, "problems");
        room += problems ? problems->n : 0;
    }
    struct tpm_policy_acknowledgement *all = arena_alloc(&f->a, room * sizeof *all);
    assert(all);
    for (size_t i = 0; i < before; i++)
        all[i] = p.acknowledged[i];
    p.acknowledged = all;
    json_each (machine, machines)
        if (!o->machine || slice_eq_str(json_get_str(machine, "name"), o->machine))
            take_machine(f, machine, &p);
    if (p.n_acknowledged == before)
        return err_say(e, ERR_NOT_FOUND, "%s has no new problem%s that can be acknowledged",
                       args[1], o->machine ? " of this machine" : "");
    r = policy_file_write(f, args[0], &p, NULL, e);
    if (r == 0)
        printf("%s now acknowledges these problems. Sign it, and apply it.\n", args[0]);
    return r;
}

const struct command command_trust_acknowledge = {
    "trust acknowledge",
    "POLICY REPORT",
    "Adds the problems in REPORT, the output of 'stead trust audit --json', to the file POLICY. "
    "Once that is signed and applied, the audit still shows them, but no longer fails for them.\n",
    COMMAND_OPTIONS(table, struct options),
    .n_arguments = 2,
    .run = run,
    .anywhere = true,
};
