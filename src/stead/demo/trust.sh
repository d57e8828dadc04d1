#!/usr/bin/env bash
#
# stead-demo-trust: three virtual machines, each with a TPM and the company's key in its firmware, form a fleet by attestation. A
# fourth with a changed kernel is refused. An update goes round while a client writes, and a changed line of rkt's log is found.
# The host is the company's office: it has the key, serves the releases and runs the client. Exit status 0 when every check held.
#
# usage: stead demo trust [--keep]

# Conditions are called through check, and some quoted scripts are for another shell.
# shellcheck disable=SC2317,SC2016

# shellcheck source=src/stead/demo/lib.sh
source "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/stead-demo-lib"

declare -A ADDRESS=([a]=10.0.0.1 [b]=10.0.0.2 [c]=10.0.0.3 [d]=10.0.0.4)
FLEET=(a b c)
OLD=2027.1 NEW=2027.2
WEB=http://10.0.0.254
PATIENCE=3600 # Seconds to wait for a whole roll-out, in emulation on a busy host.

root_token='' join_line=''

# ---- commands on a machine, or in the office -------------------------------------------------------

vms() { "$HERE/stead-demo-vms" "$1" "$DIR/vms" "${@:2}"; }

# say MACHINE SCRIPT
say() { printf '  %s%s# %s%s\n' "$bold" "$1" "$2" "$plain"; }
without_secrets() { sed -E 's/(stead1-(server|worker)-|^Unseal Key [0-9]+: |^Initial Root Token: )[^ ]+/\1…/'; }

# The office has the programs beside this script under the name stead, as a machine has.
stead() { if [ "$1" = trust ]; then "$HERE/stead-fleet" "$@"; else "$HERE/$1" "${@:2}"; fi; }

# quiet MACHINE SCRIPT [INPUT]: leaves the output in $ANSWER, and returns the script's status.
quiet() {
    if [ "$1" = office ]; then
        ANSWER=$(cd "$DIR/vms" && eval "$2" 2>&1 <<<"${3:-}")
    else
        ANSWER=$(vms run "$@" 2>&1 </dev/null)
    fi
}

# show MACHINE SCRIPT [INPUT]: the same, and prints both. The numbered steps of a command are printed only if it fails.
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
eventually() { silently "$1" "until $2; do sleep 2; done >/dev/null 2>&1"; }

fails() { ! "$@"; }
succeeds_with() { "${@:2}" && answer_has "$1"; } # TEXT COMMAND...

finish() {
    local machine
    for machine in "${FLEET[@]}"; do
        [ "${#failed_checks[@]}" != 0 ] || break
        STEAD_VMS_WAIT_S=60 quiet "$machine" "journalctl -q -n 5 -u 'stead-*'" || quiet office "tail -n 5 vm/$machine/console"
        echo "$ANSWER"
    done >"$DIR/log"
    summary "$DIR/log" "docs/guides/trust.md and docs/guides/update.md"
    exit
}

clean_up_more() { vms down; }

# ---- releases and machines -------------------------------------------------------------------------

# make_release NAME
make_release() {
    mkdir -p "$DIR/files/etc"
    echo "This is the release $1." >"$DIR/files/etc/motd"
    say office "stead update build packages www/$1 --name $1 --key company.key --cert company.pem --files files"
    vms release "$1" "$DIR/files" 2>&1 | sed -u 's/^/    /'
}

# One byte of the kernel's version, in the first boot partition.
change_kernel() {
    local disk=$DIR/vms/vm/$1/disk.img found
    found=$(head -c 64M "$disk" | LC_ALL=C grep -aboF ') #1 SMP' | sed -n 1p) &&
        printf 2 | dd of="$disk" bs=1 seek=$((${found%%:*} + 3)) conv=notrunc status=none
}

scene_machines() {
    local machine
    title "One command makes a signed release, and four machines get it on their disks"
    must "the release is made" make_release $OLD
    say office "stead update disk www/$OLD a.img --hostname a --files files-of-a    # and b, c, d"
    for machine in "${FLEET[@]}" d; do
        must "$machine has its disk" vms disk "$machine" "${ADDRESS[$machine]}" $OLD
    done
    must "d's kernel is changed" change_kernel d
    must "d's firmware is reset" vms clear-keys d
    note "Somebody changes one byte of d's kernel. Its firmware would refuse that, so they also turn Secure Boot off."
    note "The machines boot. Without KVM, that takes minutes, and their clocks are slowed down to suit."
    for machine in "${FLEET[@]}" d; do
        must "$machine starts" vms start "$machine"
    done
    for machine in "${FLEET[@]}" d; do
        must "$machine boots" vms wait "$machine"
    done
    check "Secure Boot is on" succeeds_with enabled show a "dmesg -t | grep '^secureboot'; findmnt -no SOURCE,FSTYPE,OPTIONS /"
}

# ---- the policy and the fleet ----------------------------------------------------------------------

# learn MACHINE FLAGS: takes the office's policy there and back.
learn() {
    [ ! -e "$DIR/vms/policy.json" ] || silently "$1" 'cat >/root/policy.json' "$(<"$DIR/vms/policy.json")" || return
    show "$1" "stead trust learn /root/policy.json $2" && silently "$1" 'cat /root/policy.json' && echo "$ANSWER" >"$DIR/vms/policy.json"
}

# Only the TPM of d is added, not what it has booted.
list_tpm_of_d() {
    silently d 'stead trust learn /root/own.json --role server >/dev/null; cat /root/own.json' && python3 -c '
import json, sys
with open(sys.argv[1]) as file:
    policy = json.load(file)
policy["machines"] += json.load(sys.stdin)["machines"]
with open(sys.argv[1], "w") as file:
    json.dump(policy, file, indent=2)' "$DIR/vms/policy.json" <<<"$ANSWER"
}

# sign_and_apply [FLAGS]
sign_and_apply() {
    show office 'stead trust sign policy.json --key company.key' &&
        silently a 'cat >/root/policy.json' "$(<"$DIR/vms/policy.json")" && show a "stead trust apply /root/policy.json${1:+ $1}"
}

# attested_with RELEASE: whether all three are.
attested_with() { eventually a "[ \$(stead trust machines | grep -c ' $1\$') = ${#FLEET[@]} ]"; }

scene_policy() {
    title "A policy lists the company's TPMs and what a good machine has booted"
    must "a is learned" learn a "--role server --release $OLD"
    must "b is learned" learn b '--role server'
    must "c is learned" learn c '--role server'
    must "d's TPM is listed" list_tpm_of_d
    note "The TPM of d is the company's too, and is listed."
}

scene_founding() {
    local machine
    title "The machines join by a quote of their TPM, without a secret"
    for machine in "${FLEET[@]}"; do
        must "locksmithd is quick" silently "$machine" "printf 'LOCKSMITHD_%s_INTERVAL=1s\n' SENTINEL RETRY >>/etc/stead/locksmithd.env"
    done
    must "a founds the fleet" show a 'stead init --services=locksmith --key-shares=1'
    root_token=$(sed -n 's/^Initial Root Token: //p' <<<"$ANSWER")
    must "a has the public key" silently a 'cat >/root/company.pub' "$(openssl pkey -in "$DIR/vms/company.key" -pubout)"
    must "the policy is applied" sign_and_apply '--key /root/company.pub'
    must "there is a line for joining" show a 'stead token --tpm --role server'
    join_line=$(grep -o 'stead join .*' <<<"$ANSWER")
    must "b joins" show b "$join_line"
    must "c joins" show c "$join_line"
    must "all are attested" attested_with $OLD
    show a 'stead trust machines'
}

scene_refusal() {
    title "The machine with the changed kernel is refused"
    check "d cannot join" fails show d "$join_line"
    check "the refusal names a register" answer_has PCR
    must "d has the policy" silently d 'cat >/root/policy.json' "$(<"$DIR/vms/policy.json")"
    check "d does not fit" fails show d 'stead trust check /root/policy.json'
    check "the boot program differs" answer_has "PCR 4 differs from the release '$OLD'"
    check "the kernel differs" answer_has .linux
    must "d is turned off" vms poweroff d
}

# ---- the update ------------------------------------------------------------------------------------

# Runs in the machines' network until the file `enough` exists. A write without an acknowledgement is repeated.
write_keys() {
    local n=1
    until [ -e enough ]; do
        if "$@" put "/orders/$n" "$n" >/dev/null 2>&1; then echo "acknowledged $((n++))"; else echo repeated; fi
        sleep 1
    done >writes
    : >ended
}

ETCDCTL=("$HERE/etcdctl" --cacert=ca.pem --cert=shop.pem --key=shop.key --dial-timeout=10s --command-timeout=15s
    "--endpoints=https://${ADDRESS[a]}:2379,https://${ADDRESS[b]}:2379,https://${ADDRESS[c]}:2379")

start_client() {
    silently a 'stead vault login -no-print -
        stead etcdctl user add shop --no-password
        stead etcdctl role add shop
        stead etcdctl role grant-permission shop readwrite /orders/ --prefix
        stead etcdctl user grant-role shop shop' "$root_token" &&
        silently office 'openssl req -new -newkey ed25519 -nodes -config /dev/null -subj /CN=shop -keyout shop.key 2>/dev/null' &&
        silently a 'stead vault write -field=certificate stead-pki/sign/client common_name=shop ttl=4h csr=- 2>/dev/null' "$ANSWER" &&
        echo "$ANSWER" >"$DIR/vms/shop.pem" &&
        silently a 'cat /etc/stead/pki/ca.pem' && echo "$ANSWER" >"$DIR/vms/ca.pem" || return
    : >"$DIR/vms/writes"
    vms client env -C "$DIR/vms" bash -c "$(declare -f write_keys)"'; write_keys "$@"' bash "${ETCDCTL[@]}" </dev/null &>/dev/null &
}

count() { grep -c "^$1" "$DIR/vms/writes"; }
has_written() { [ "$(count acknowledged)" -ge "$1" ]; }

# patiently PAUSE COMMAND...: a question costs an emulated machine more than wait_for allows for.
patiently() {
    local end=$((SECONDS + PATIENCE))
    until "${@:2}"; do
        [ "$SECONDS" -lt "$end" ] || return 1
        sleep "$1"
    done
}

# Prints each change of the machines' phases. It asks the server that responded last, and the next one if that is away.
asked=0 last_phases=''
rollout_has_ended() {
    local phases
    STEAD_VMS_WAIT_S=60 quiet "${FLEET[asked % ${#FLEET[@]}]}" 'stead update status' || { asked=$((asked + 1)) && return 1; }
    phases=$(awk '$2 == "server" { printf "%s: %s %-9s ", $1, $3, $4 }' <<<"$ANSWER")
    [ "$phases" = "$last_phases" ] || note "$phases  $(count acknowledged) writes"
    last_phases=$phases
    answer_has "is done" || answer_has "is stopped"
}

# count_lost_writes: leaves in $ANSWER how many of the acknowledged ones etcd does not have.
count_lost_writes() {
    silently office 'vms client "${ETCDCTL[@]}" get /orders/ --prefix --print-value-only | sort >stored &&
        sed -n "s/^acknowledged //p" writes | sort | comm -23 - stored | wc -l'
}

scene_admission() {
    title "The next release is admitted before any machine has booted it"
    must "the release is made" make_release $NEW
    check "the fleet would not take it yet" fails show a "stead update start $WEB/$NEW"
    check "because of the policy" answer_has policy
    must "it is admitted" show office "stead trust admit policy.json www/$NEW --from www/$OLD --key company.pem"
    must "the policy is applied" sign_and_apply
}

scene_update() {
    title "It goes to one machine after the other, while the office keeps writing to etcd"
    must "the client starts" start_client
    must "the client is at work" patiently 1 has_written 3
    must "the roll-out starts" show a "stead update start --trial-time 20m $WEB/$NEW"
    must "the roll-out ends" patiently 15 rollout_has_ended
    must "it is done" succeeds_with "is done, and 3 of 3" show a 'stead update status'
    check "all are attested with the new release" attested_with $NEW
    show a 'stead trust machines'
    check "c has the new files" succeeds_with $NEW show c 'cat /etc/motd /run/stead-os/slot'
    check "the client goes on" patiently 1 has_written $(($(count acknowledged) + 3))
    : >"$DIR/vms/enough"
    must "the client ends" patiently 1 test -e "$DIR/vms/ended"
    must "the keys are read" count_lost_writes
    note "Writes: $(count acknowledged) acknowledged, $ANSWER of them lost; $(count repeated) attempts were repeated."
    check "no write is lost" answer_is 0
}

# ---- the log ---------------------------------------------------------------------------------------

scene_log() {
    local nonce=$SRANDOM$SRANDOM verify
    verify="stead rkt log verify --key=c.pem --nonce=$nonce log.jsonl"
    title "rkt logs what ran on c, and the office finds a line that root has changed"
    must "the log is on" silently c 'cd /root; mkdir -p /etc/rkt/log.d image/bin; cat >/etc/rkt/log.d/log.json; cp /bin/busybox image/bin/
        stead rkt image build --name=example.com/miner --output=miner.aci image /bin/busybox echo mining' \
        '{"rktKind": "log", "rktVersion": "v1", "mode": "require"}'
    must "the office has c's key" silently c 'stead rkt log key 2>/dev/null'
    echo "$ANSWER" >"$DIR/vms/c.pem"
    must "a pod runs" show c 'stead rkt run --insecure-options=image --net=none /root/miner.aci'
    must "the TPM signs the log" show c "stead rkt log anchor --nonce=$nonce"
    must "the office has a copy" copy_log
    check "the log is whole, and has the pod" succeeds_with example.com/miner show office "$verify"
    must "root changes it" show c 'sed -i s/miner/nginx/g /var/lib/rkt-log/log.jsonl'
    must "the office has a copy" copy_log
    check "the changed log fails" fails show office "$verify"
    check "the line is named" answer_has 'line 2 was changed'
}

copy_log() { silently c 'cat /var/lib/rkt-log/log.jsonl' && echo "$ANSWER" >"$DIR/vms/log.jsonl"; }

# ---- all of it -------------------------------------------------------------------------------------

prepare() {
    local why
    export PATH=$PATH:/usr/sbin:/sbin
    why=$("$HERE/stead-demo-vms" check 2>&1) || die "${why#*: }"
    begin "$@"
    vms up $$ </dev/null || exit
}

main() {
    prepare "$@"
    scene_machines
    scene_policy
    scene_founding
    scene_refusal
    scene_admission
    scene_update
    scene_log
    finish
}

main "$@"
