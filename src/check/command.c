#include "check/command.h"

#include "check/host.h"

#define NS_PER_SECOND 1000000000

struct command {
    const struct check_conf *conf;
    mrb_state *mrb;
    bool several; /* There is more than one target. */
    target_done_fn *observe;
    void *ctx;
};

static mrb_value strings_to_ruby(mrb_state *mrb, const char *const *list)
{
    mrb_value array = mrb_ary_new(mrb);

    for (size_t i = 0; list && list[i]; i++)
        mrb_ary_push(mrb, array, mrb_str_new_cstr(mrb, list[i]));
    return array;
}

static mrb_value option_to_ruby(mrb_state *mrb, const struct opt *row, const void *field)
{
    switch (row->type) {
    case OPT_TYPE_BOOL:
        return mrb_bool_value(*(const bool *)field);
    case OPT_TYPE_U64:
    case OPT_TYPE_DURATION:
        return mrb_int_value(mrb, (mrb_int)(*(const uint64_t *)field));
    case OPT_TYPE_STR:
        return host_string_or_nil(mrb, *(const char *const *)field);
    case OPT_TYPE_LIST:
        return strings_to_ruby(mrb, *(const char *const *const *)field);
    default:
        return mrb_nil_value();
    }
}

/* Makes a Hash with each flag's value under its name, and under "given" the flags that were used.
 */
static mrb_value options_to_ruby(mrb_state *mrb, const struct check_conf *conf)
{
    mrb_value options = mrb_hash_new(mrb), given = mrb_ary_new(mrb);

    for (const struct opt *row = check_options; row->name; row++) {
        mrb_value name = mrb_str_new_cstr(mrb, row->name);

        if (row->type == OPT_TYPE_IGNORED)
            continue;
        mrb_hash_set(mrb, options, name,
                     option_to_ruby(mrb, row, (const char *)conf + row->offset));
        if (opt_given(&conf->set, row->name))
            mrb_ary_push(mrb, given, name);
    }
    mrb_hash_set(mrb, options, mrb_str_new_cstr(mrb, "given"), given);
    return options;
}

static struct slice work(void *ctx, const char *target)
{
    const struct command *c = ctx;
    char **ssh_options = check_conf_ssh_options(c->conf);
    struct runner_conf conf = {.target = target,
                               .ssh_options = (const char *const *)ssh_options,
                               .sudo = c->conf->sudo,
                               .batch = c->several,
                               .connect_timeout_ns = c->conf->connect_timeout_s * NS_PER_SECOND};
    mrb_value name = mrb_str_new_cstr(c->mrb, target), document;
    struct host *host = host_of(c->mrb);
    struct err e = {0};

    if (runner_open(&conf, &host->runner, &e) < 0)
        target_fail(e.msg);
    if (host_call_main(c->mrb, "run", 1, &name, &document, &e) < 0)
        target_fail(e.msg);
    runner_close(take_ptr(&host->runner));
    check_list_free(ssh_options);
    return host_slice(document);
}

static void done(void *ctx, const struct target_result *result)
{
    const struct command *c = ctx;
    int mark = mrb_gc_arena_save(c->mrb);
    mrb_value args[] = {mrb_int_value(c->mrb, (mrb_int)result->index),
                        host_string(c->mrb, result->document),
                        host_string_or_nil(c->mrb, result->error)},
              ignored;
    struct err e = {0};

    /* A target whose result was not recorded counts as an error in the report. */
    if (host_call_main(c->mrb, "record", ARRAY_LEN(args), args, &ignored, &e) < 0)
        fprintf(stderr, "stead check: %s\n", e.msg);
    mrb_gc_arena_restore(c->mrb, mark);
    if (c->observe)
        c->observe(c->ctx, result);
}

/* Returns the exit code, or a negative value with e set. */
static int run(struct command *c, const char *const *targets, struct err *e)
{
    mrb_value args[] = {strings_to_ruby(c->mrb, (const char *const *)c->conf->words),
                        options_to_ruby(c->mrb, c->conf), strings_to_ruby(c->mrb, targets)},
              code;
    int r = host_call_main(c->mrb, "prepare", ARRAY_LEN(args), args, &code, e);

    if (r == 0 && mrb_nil_p(code)) { /* The command needs its targets. */
        targets_run(&(struct targets_conf){.targets = targets,
                                           .parallel = c->conf->parallel,
                                           .timeout_ns = c->conf->target_timeout_ns,
                                           .work = work,
                                           .done = done,
                                           .ctx = c});
        r = host_call_main(c->mrb, "report", 0, NULL, &code, e);
    }
    return r < 0 ? r : (int)mrb_integer(code);
}

int check_command(const struct check_conf *conf, const char *const *targets,
                  target_done_fn *observe, void *ctx)
{
    struct command c = {
        .conf = conf, .several = targets[0] && targets[1], .observe = observe, .ctx = ctx};
    struct err e = {0};
    int r = host_open(&c.mrb, &e);

    assert(targets[0]);
    if (r == 0)
        r = run(&c, targets, &e);
    if (r < 0)
        fprintf(stderr, "stead check: %s\n", e.msg);
    return r < 0 ? EXIT_FAILURE : r;
}
