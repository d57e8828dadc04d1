/* Functions that write: another file, or a part of the template as a text. */
#include "base/file.h"
#include "consul-template/conf_item.h"
#include "consul-template/dest.h"
#include "consul-template/funcs.h"

#define EXECUTE_DEEP_MAX 3 /* each may take TEMPLATE_DEPTH_MAX of the stack */

/* executeTemplate NAME [DATA] */
static int call_execute(struct template_call *c)
{
    struct run *run = c->ctx;
    struct buf out;

    if (!c->args[0].s.n) {
        c->ret = value_cstr("");
        return 0;
    }
    if (run->depth == EXECUTE_DEEP_MAX)
        return err_say(c->e, ERR_LIMIT, "more than %d in each other; use {{template}}",
                       EXECUTE_DEEP_MAX);
    buf_init(&out, c->arena->max);
    run->depth++;
    int r = template_execute(run->template,
                             &(struct template_run){.data = c->n > 1 ? c->args[1] : value_none(),
                                                    .ctx = run,
                                                    .arena = c->arena,
                                                    .out = &out,
                                                    .part = c->args[0].s},
                             c->e);
    run->depth--;
    int copied = template_return(c, &out);
    return r < 0 ? r : copied;
}

/*
 * writeToFile PATH USER GROUP PERMS ["append,newline"] CONTENT
 */

static int write_in_place(const struct item *it, struct slice content, int flags, struct err *e)
{
    cleanup_close int fd = open(it->dest, O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC | flags,
                                (mode_t)it->mode & 0700);
    int r = fd < 0 ? -errno : 0;

    if (r == 0 && (it->uid >= 0 || it->gid >= 0) && fchown(fd, (uid_t)it->uid, (gid_t)it->gid) < 0)
        r = -errno;
    if (r == 0 && fchmod(fd, (mode_t)it->mode) < 0)
        r = -errno;
    if (r == 0)
        r = file_write_fd(fd, content);
    return r < 0 ? err_set(e, r, "writeToFile: %s", it->dest) : 0;
}

static int write_out(const struct item *it, struct slice content, bool append, struct err *e)
{
    struct stat st;
    int r = dest_make_folder(it, e);

    if (r < 0)
        return r;
    if (append || (lstat(it->dest, &st) == 0 && !S_ISREG(st.st_mode)))
        return write_in_place(it, content, append ? O_APPEND : O_TRUNC, e);
    r = dest_put(it, content, e);
    /* A file that is mounted, or whose folder is not ours, cannot be replaced. */
    return r == -EBUSY || r == -EACCES || r == -EROFS ? write_in_place(it, content, O_TRUNC, e)
                                                      : MIN(r, 0);
}

static int call_write(struct template_call *c)
{
    const struct run *run = c->ctx;
    const char *perms = run_text(c, 3), *flags = c->n == 6 ? run_text(c, 4) : "";
    struct item it = {.dest = run_text(c, 0),
                      .user = run_text(c, 1),
                      .group = run_text(c, 2),
                      .uid = -1,
                      .gid = -1,
                      .make_dirs = true};
    cleanup_buf struct buf text = {.max = c->arena->max};
    char *end = NULL;

    if (!it.dest || !it.user || !it.group || !perms || !flags)
        return -ENOBUFS;
    if (c->n < 5)
        return err_say(c->e, ERR_CONFIG, "writeToFile: expected a text to write");
    it.mode = strtol(perms, &end, 8);
    if (!*perms || *end || it.mode < 0 || it.mode > 07777)
        return err_say(c->e, ERR_CONFIG, "writeToFile: '%s': expected a mode, as 0644", perms);
    int r = conf_item_owner(&it, c->e);
    c->ret = value_cstr("");
    if (r < 0 || run->dry || run->missing) /* the text may lack something yet */
        return r;
    r = buf_append_slice(&text, c->args[c->n - 1].s);
    if (r == 0 && strstr(flags, "newline"))
        r = buf_append_byte(&text, '\n');
    if (r == 0)
        r = write_out(&it, buf_slice(&text), strstr(flags, "append") != NULL, c->e);
    buf_wipe(&text);
    return r;
}

const struct template_func file_funcs[] = {
    {"executeTemplate", "string,..." VALUE_ANY, call_execute},
    {"writeToFile", "string,string,string,string,...string", call_write},
    {NULL},
};
