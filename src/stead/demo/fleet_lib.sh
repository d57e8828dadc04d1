#!/usr/bin/env bash
#
# stead-demo-fleet-lib: what the parts fleet and kubernetes share. Sourced. The part sets ADDRESS, with the address of each machine,
# and FLEET, with the names of the members. The machine `office` is no member, and has the database and the clients.

# Some quoted scripts are for another shell, and some variables are for the part.
# shellcheck disable=SC2016,SC2034

# shellcheck source=src/stead/demo/lib.sh
source "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/stead-demo-lib"

PG_BIN=${PG_BIN:-$(printf '%s\n' /usr/lib/postgresql/*/bin | sort -V | tail -n 1)}
PATIENCE=300 # Seconds to wait for something that takes less than forty on an idle machine.

declare -A join_line
init_output=''

# ---- commands on a machine -------------------------------------------------------------------------

machines() { "$HERE/stead-demo-machines" "$1" "$DIR/machines" "${@:2}"; }
root_of() { echo "$DIR/machines/$1/root"; }

# say MACHINE SCRIPT: prints the command line, without a token's secret.
say() { printf '  %s%s# %s%s\n' "$bold" "$1" "$(without_secrets <<<"$2")" "$plain"; }
without_secrets() { sed -E 's/(stead1-(server|worker)-|^Unseal Key [0-9]+: |^Initial Root Token: )[^ ]+/\1…/'; }

# quiet MACHINE SCRIPT [INPUT]: leaves the output in $ANSWER, and returns the script's status.
quiet() { ANSWER=$(machines run "$1" timeout --verbose "$PATIENCE" bash -eo pipefail -c "$2" 2>&1 <<<"${3:-}"); }

# show MACHINE SCRIPT [INPUT]: like quiet, and prints the script and its output. The numbered steps of a command are printed only if it
# fails.
show() {
    local status=0 steps='^\[[0-9]*/[0-9]*\] '
    say "$1" "$2"
    quiet "$@" || status=$? steps='^$'
    [ -z "$ANSWER" ] || grep -v "$steps" <<<"$ANSWER" | without_secrets | indent
    return "$status"
}

# silently MACHINE SCRIPT [INPUT]: prints only the output of a failure.
silently() { quiet "$@" || ! indent <<<"$ANSWER"; }

# eventually MACHINE SCRIPT: repeats it on the machine until it succeeds.
eventually() { silently "$1" "until out=\$(bash -eo pipefail -c ${2@Q} 2>&1); do sleep 0.2; done; echo \"\$out\""; }

# for_all FUNCTION MACHINE...: calls the function for all machines in parallel.
for_all() {
    local machine pid pids=() status=0
    for machine in "${@:2}"; do
        "$1" "$machine" &
        pids+=($!)
    done
    for pid in "${pids[@]}"; do
        wait "$pid" || status=1
    done
    return "$status"
}

boot() { machines boot "$1" "${ADDRESS[$1]}" </dev/null; }
destroy() { machines destroy "$1"; }

keep_journals() {
    local machine
    for machine in "${FLEET[@]}"; do
        quiet "$machine" "journalctl -q -o short-precise -u 'stead-*' -u web" && echo "$ANSWER"
    done | sort -k 3,3 >>"$DIR/log"
}

finish() {
    keep_journals
    summary "$DIR/log" "docs/guides/$PART.md"
    exit
}

clean_up_more() { machines down; }

# ---- the fleet --------------------------------------------------------------------------------------

# read_join_lines: extracts the commands for joining the fleet from $ANSWER.
read_join_lines() {
    local role
    for role in server worker; do
        join_line[$role]=$(grep -o "stead join [^ ]* stead1-$role-[^ ]*" <<<"$ANSWER")
    done
}

log_in() { silently a 'stead vault login -no-print -' "$(sed -n 's/^Initial Root Token: //p' <<<"$init_output")"; }

is_healthy() { eventually a 'stead status'; }

# ask_for_reboot MACHINE: makes locksmithd reboot now, instead of at its next check within a minute. Returns when the machine has given its
# lock back.
ask_for_reboot() {
    quiet "$1" 'cat /proc/sys/kernel/random/boot_id' || return
    local boot_id=$ANSWER
    quiet "$1" 'echo LOCKSMITHD_RETRY_INTERVAL=100ms >>/etc/stead/locksmithd.env
        touch /run/reboot-required; systemctl --no-block restart stead-locksmithd'
    wait_slowly has_rebooted "$1" "$boot_id" && eventually "$1" 'journalctl -b -u stead-locksmithd | grep Unlocked'
}

has_rebooted() { quiet "$1" 'systemctl -q is-active multi-user.target; cat /proc/sys/kernel/random/boot_id' && ! answer_is "$2"; }

# wait_slowly COMMAND...: like wait_for, but tries only once a second, because entering a machine is expensive.
wait_slowly() {
    local end=$((SECONDS + PATIENCE))
    until "$@"; do
        [ "$SECONDS" -lt "$end" ] || return 1
        sleep 1
    done
}

scene_reboots() {
    local machine events
    title "All machines need a reboot at the same moment, and locksmith lets them go in turn"
    say "${FLEET[*]}" 'touch /run/reboot-required'
    must "all have rebooted" for_all ask_for_reboot "${FLEET[@]}"
    events=$(for machine in "${FLEET[@]}"; do
        quiet "$machine" 'journalctl -q -o short-precise -u stead-locksmithd -u systemd-logind' &&
            sed -nE "s/.* ([0-9:]{8}\.[0-9]{3}).*(System is rebooting|Unlocked).*/\1 $machine \2/p" <<<"$ANSWER"
    done | sort | sed 's/System is rebooting/reboots/; s/Unlocked/is healthy, and gives the lock back/')
    indent <<<"$events"
    check "no two were away at once" test "$(cut -d ' ' -f 2 <<<"$events" | uniq -c | grep -c '^ *2 ')" = ${#FLEET[@]}
    check "the fleet is healthy" is_healthy
}

# ---- game days --------------------------------------------------------------------------------------

WITH_TOKEN='VAULT_TOKEN=$(stead vault print token) '

start_sshd() { quiet "$1" 'systemctl is-active ssh' || machines ssh "$1"; }

# prepare_drills: fails with a note if the drills cannot run on this host.
prepare_drills() {
    local why='they need the packages stead-drill and nftables.'
    if [ ! -x "$HERE/stead-drill" ] || ! command -v nft >/dev/null || ! why=$("$HERE/stead-demo-machines" check ssh 2>&1); then
        note "They are left out, because ${why#*: }"
        return 1
    fi
    must "the machines take logins" for_all start_sshd "${FLEET[@]}"
}

# drill NAME VARIABLE [ENVIRONMENT]
drill() {
    must "the fleet is healthy" is_healthy
    check "the drill $1 passes" show a "${3:-}stead drill run $1 --var $2 2>&1 | grep -v ' Probe: '"
}

# ---- office -----------------------------------------------------------------------------------------

# start_postgres: a PostgreSQL that was only unpacked lies outside /usr, so the machine gets a copy of it.
start_postgres() {
    local bin=$PG_BIN top=${PG_BIN%/lib/postgresql/*}
    if [ "$top" != /usr ]; then
        (umask 022 && cd "$top" && cp -R --parents {lib,share}/postgresql "$(root_of office)/opt/") || return
        bin=/opt${PG_BIN#"$top"}
    fi
    silently office "install -d -o nobody /srv/pg && cd /srv/pg
        setpriv --reuid=nobody --regid=nogroup --clear-groups sh -ec '
            $bin/initdb -D . -U owner --auth-local=trust --no-locale --no-sync -E UTF8
            echo host all all 10.0.0.0/8 scram-sha-256 >pg_hba.conf; echo local all all trust >>pg_hba.conf
            $bin/pg_ctl -D . -l log -w -o \"-k /tmp -h ${ADDRESS[office]} -c jit=off\" start'
        psql -h /tmp -U owner -d postgres -qc \"ALTER ROLE owner PASSWORD 'first'\""
}

# request_pages SERVER:PORT...: like a client of a name with several addresses, it goes on to the next server if one takes no
# connection, or breaks it off. A request has failed if a server responds with an error, or none responds. It runs on office
# until /run/enough exists, and writes a line for every attempt.
request_pages() {
    local servers=("$@") next=0 tries server result
    while sleep 0.05 && [ ! -e /run/enough ]; do
        for ((tries = 0; tries < $#; tries++)); do
            server=${servers[next++ % $#]}
            result=$(curl -sS --connect-timeout 1 -m 10 -o /dev/null -w '%{exitcode} %{http_code} %{size_request}' \
                "http://$server/")
            case $result in
            '0 200 '*) echo served && continue 2 ;;
            '0 '*) break ;;
            *' 0') ;;
            *) echo "broken $result" ;;
            esac
        done
        echo "failed $result at $server $(date +%T.%N)"
    done
}

count() { grep -c "^$2" "$(root_of office)/root/$1"; } # count FILE WORD: counts the lines of a file on `office` that begin with the word.

report_requests() {
    ANSWER=$(count requests failed)
    note "Requests: $(count requests served) served, $ANSWER failed; $(count requests broken) broke off and went to the next server."
    check "no request fails" answer_is 0
    grep -m 10 ^failed "$(root_of office)/root/requests" | indent
}

check_host() {
    local name why
    export PATH=$PATH:/usr/sbin:/sbin
    why=$("$HERE/stead-demo-machines" check 2>&1) || die "${why#*: }"
    for name in busybox curl openssl; do
        [ -x "/usr/bin/$name" ] || die "the machines need /usr/bin/$name: apt-get install busybox-static curl openssl"
    done
}
