/* config: the settings that hold, of all folders together. */
#include <stdio.h>

#include "rkt/cli/cmd_fetch.h"
#include "rkt/fetch/config.h"
#include "wire/json/json_indent.h"

#define OUTPUT_MAX (256 << 20)

const struct opt config_rows[] = {
    OPT_BOOL("pretty-print", struct config_flags, pretty, .def = "true",
             .help = "apply indent to format the output"),
    OPT_END,
};

static int print(struct config *c, bool pretty, struct err *e)
{
    struct slice text = json_text(&c->arena, config_json(&c->arena, c));
    cleanup_buf struct buf out;

    buf_init(&out, OUTPUT_MAX);
    int r = !text.p  ? -ENOMEM
            : pretty ? json_indent(text, "\t", &out)
                     : buf_append_slice(&out, text);
    if (r < 0)
        return err_set(e, r, "print the configuration");
    fwrite(out.p, 1, out.n, stdout);
    putchar('\n');
    buf_wipe(&out);
    return 0;
}

int run_config(const struct rkt *r, void *flags, int argc, char **argv, struct err *e)
{
    const struct config_flags *f = flags;
    cleanup_config struct config c;
    int result = config_load(r, CONFIG_ALL, &c, e);

    return result < 0 ? err_wrap(e, result, "cannot get configuration") : print(&c, f->pretty, e);
}
