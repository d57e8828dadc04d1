#!/bin/sh
# The script `fire` of a deferred command. defer_script.c puts the variables and the function `attempt` in front.
# No value has a character that the shell would interpret, and $unit_files is a list.
# shellcheck disable=SC2086,SC2154
export PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
retry_s=10
fire() {
    [ -e $dir/fire ] || return 0
    if output=$(attempt); then
        rm -f $dir/request.json $dir/fire $dir/failure $unit_files
        rmdir $dir || true
    else
        output=$(printf '%s\n' "${output:-exit status $?}" | tail -c 2000)
        printf '%s\n' "$output" 2>/dev/null >$dir/failure
        printf '%s\n' "$output" >&2
        return 1
    fi
}
fire_once() { { flock -w $lock_wait_s 9; fire; } 9<$dir || [ ! -e $dir/fire ]; }
is_early() { read -r up _ </proc/uptime && [ "${up%.*}${up#*.}" -lt $deadline_cs ]; }
cd / || true
case ${1:-} in
check) is_early; command -v sleep && flock -n $dir timeout 9 tail -c 1 /proc/uptime ;;
wait)
    read -r boot </proc/sys/kernel/random/boot_id
    while [ -e $dir/fire ] && [ "$boot" = $boot_id ] && is_early; do sleep 1; done
    until [ ! -e $dir/fire ] || fire_once; do
        echo "<2>the deferred command $dir/fire has failed, and is tried again" >&2
        sleep $retry_s
    done ;;
*) fire_once ;;
esac
