#!/bin/sh
# Finds or receives the runner, and executes it. bootstrap.c first sets the mark $m, the architecture $a, the file's name $f and its
# size $n. It joins these lines with spaces, so each command ends with a semicolon. bootstrap.h lists the characters to avoid.
# shellcheck disable=SC2015,SC2046,SC2086,SC2093,SC2154,SC3067
u=$(id -u); w=$PWD;
if [ "$u" = 0 ]; then set -- /var/cache /run; else set -- "${XDG_CACHE_HOME:-$HOME/.cache}"; fi;
for b in "$@" /var/tmp /tmp /dev/shm; do
    d=$b/stead-runner-$u;
    [ -d "$d" ] || (umask 077; mkdir -p "$d") 2>/dev/null;
    [ -h "$d" ] && continue;
    # The directory is checked and used as ".", so that it cannot be replaced in between.
    cd "$d" 2>/dev/null && [ -O . ] || continue;
    case $(ls -ldn .) in drwx--[-S]---*) ;; *) continue;; esac;
    if [ -f $f ] && [ $(wc -c <$f) -eq $n ]; then
        ./$f --version >/dev/null 2>&1 || continue;
    else
        t=$(mktemp stead-runner-XXXXXX 2>/dev/null) || continue;
        # A trial shows whether the file system has room, and lets programs run.
        { head -c $n /dev/zero >$t && echo : >$t && chmod 700 $t && ./$t; } 2>/dev/null || { rm -f $t; continue; };
        echo "$m need $a";
        head -c $n >$t && [ $(wc -c <$t) -eq $n ] && mv -f $t $f ||
            { rm -f $t; echo "the runner could not be stored in $d" >&2; exit 1; };
        find . -name "stead-runner-*" -type f -atime +30 -delete 2>/dev/null;
    fi;
    echo "$m ready"; exec ./$f --dir "$w";
done;
echo "no directory for the runner is private, writable and executable: tried $* /var/tmp /tmp /dev/shm" >&2; exit 1
