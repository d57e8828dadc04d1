#include "runner/defer_script.h"

#include "base/shell.h"

#define ID_MAX  64
#define RETRY_S 10 /* A command that has failed is tried again at this interval. */

bool defer_id_is_valid(const char *id)
{
    size_t n = strspn(id, "abcdefghijklmnopqrstuvwxyz0123456789_");

    return n > 0 && n <= ID_MAX && !id[n];
}

int defer_write_script(const struct defer_plan *plan, struct buf *out)
{
    int r = buf_printf(out,
                       "# A deferred command of stead-runner. `sh fire` runs it now.\n"
                       "export PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin\n"
                       "dir=%s\n"
                       "attempt() {\n"
                       "    timeout -s KILL %d",
                       plan->dir, DEFER_COMMAND_TIMEOUT_S);

    for (const char *const *word = plan->argv; *word && r == 0; word++)
        r = buf_append_byte(out, ' ') ?: shell_quote(out, slice_str(*word));
    return r
               ?: buf_printf(
                      out,
                      " </dev/null 2>&1 9<&-\n"
                      "}\n"
                      "fire() {\n"
                      "    [ -e $dir/fire ] || return 0\n"
                      "    if output=$(attempt); then\n"
                      "        rm -f $dir/request.json $dir/fire $dir/failure %s %s\n"
                      "        rmdir $dir || true\n"
                      "    else\n"
                      "        output=$(printf '%%s\\n' \"${output:-exit status $?}\" | tail -c "
                      "2000)\n"
                      "        printf '%%s\\n' \"$output\" 2>/dev/null >$dir/failure\n"
                      "        printf '%%s\\n' \"$output\" >&2\n"
                      "        return 1\n"
                      "    fi\n"
                      "}\n"
                      "fire_once() { { flock -w %d 9; fire; } 9<$dir || [ ! -e $dir/fire ]; }\n"
                      "is_early() { read -r up _ </proc/uptime && [ \"${up%%.*}${up#*.}\" -lt %llu "
                      "]; }\n"
                      "cd /\n"
                      "case ${1:-} in\n"
                      "check) is_early; command -v sleep && flock -n $dir timeout 9 tail -c 1 "
                      "/proc/uptime ;;\n"
                      "wait)\n"
                      "    read -r boot </proc/sys/kernel/random/boot_id\n"
                      "    while [ -e $dir/fire ] && [ \"$boot\" = %s ] && is_early; do sleep 1; "
                      "done\n"
                      "    until [ ! -e $dir/fire ] || fire_once; do\n"
                      "        echo \"<2>the deferred command $dir/fire has failed, and is tried "
                      "again\" >&2\n"
                      "        sleep %d\n"
                      "    done ;;\n"
                      "*) fire_once ;;\n"
                      "esac\n",
                      plan->link, plan->unit, DEFER_LOCK_WAIT_S,
                      (unsigned long long)plan->deadline_cs, plan->boot_id, RETRY_S);
}

int defer_write_unit(const struct defer_plan *plan, struct buf *out)
{
    return buf_printf(out,
                      "[Unit]\n"
                      "Description=A deferred command of stead-runner\n"
                      "StartLimitIntervalSec=0\n"
                      "IgnoreOnIsolate=yes\n"
                      "RequiresMountsFor=%s\n"
                      "[Service]\n"
                      "Type=exec\n"
                      "ExecStart=/bin/sh %s/fire wait\n"
                      "Restart=on-failure\n"
                      "RestartForceExitStatus=SIGHUP SIGINT SIGTERM SIGPIPE\n"
                      "RestartSec=1\n"
                      "OOMScoreAdjust=-900\n"
                      "KillMode=process\n",
                      plan->dir, plan->dir);
}
