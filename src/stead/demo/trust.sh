#!/usr/bin/env bash
#
# stead-demo-trust: four virtual machines, each with a TPM and the company's key in its firmware, form a trusted fleet. Somebody in
# the data center changes a kernel, steals and swaps disks, and brings back an old release. New keys for Secure Boot and an update go round
# while a client writes.
# The host is the company's office: it has the key, serves the releases and runs the client. Exit status 0 when every check held.
#
# usage: stead demo trust [--keep]

# Conditions are called through check, and some quoted scripts are for another shell.
# shellcheck disable=SC2317,SC2016

# shellcheck source=src/stead/demo/lib.sh
source "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/stead-demo-lib"

declare -A ADDRESS=([a]=10.0.0.1 [b]=10.0.0.2 [c]=10.0.0.3 [d]=10.0.0.4)
FLEET=(a b c) # These machines are the servers, and the machine d is a worker.
OLD=2027.1 NEW=2027.2
WEB=http://10.0.0.254
PATIENCE=3600 # Seconds to wait for a whole roll-out, in emulation on a busy host.
DATA_MIB=1537 # Where a disk's data partition begins.
SECRET='card 4111-1111-1111-1111'
PROMPT='Recovery key, or Enter'

root_token='' join_line='' key_of_d=''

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
eventually() { silently "$1" "until $2; do sleep 2; done >/dev/null 2>&1"; }

fails() { ! "$@"; }
succeeds_with() { "${@:2}" && answer_has "$1"; } # Usage: succeeds_with TEXT COMMAND...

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

# make_release NAME GENERATION KEY
make_release() {
    mkdir -p "$DIR/files/etc"
    echo "This is the release $1." >"$DIR/files/etc/motd"
    say office "stead update build packages www/$1 --name $1 --key $3.key --cert $3.pem --files files --encrypt --generation $2"
    vms release "$1" "$DIR/files" --encrypt --generation "$2" --key="$DIR/vms/$3.key" --cert="$DIR/vms/$3.pem" 2>&1 | sed -u 's/^/    /'
}

# Changes one byte of the kernel's version string, in the first boot partition.
change_kernel() {
    local disk=$DIR/vms/vm/$1/disk.img found
    found=$(head -c 64M "$disk" | LC_ALL=C grep -aboF ') #1 SMP' | sed -n 1p) &&
        printf 2 | dd of="$disk" bs=1 seek=$((${found%%:*} + 3)) conv=notrunc status=none
}

scene_machines() {
    local machine
    title "One command makes a signed release, and four machines get it on their disks"
    must "the release is made" make_release $OLD 1 company
    say office "stead update disk www/$OLD a.img --hostname a --files files-of-a    # and b, c, d"
    for machine in "${FLEET[@]}" d; do
        must "$machine has its disk" vms disk "$machine" "${ADDRESS[$machine]}" $OLD
    done
    note "The machines boot, and encrypt their disks. Without KVM, that takes minutes, and their clocks are slowed down to suit."
    for machine in "${FLEET[@]}" d; do
        must "$machine starts" vms start "$machine"
    done
    for machine in "${FLEET[@]}" d; do
        must "$machine boots" vms wait "$machine"
    done
    check "Secure Boot is on" succeeds_with enabled show a "dmesg -t | grep '^secureboot'; findmnt -no SOURCE,FSTYPE,OPTIONS /"
    check "the disk is encrypted" succeeds_with 'is encrypted' show a 'stead update status'
}

console_has() { grep -qaE "$2" "$DIR/vms/vm/$1/console"; }

# watch_console MACHINE COMMAND...: runs the command, and shows the initrd's messages until it asks for a key, gives up or has opened the
# disk.
watch_console() {
    : >"$DIR/vms/vm/$1/console"
    "${@:2}" && patiently 1 console_has "$1" "$PROMPT|Kernel panic|stead-data: " || return
    ANSWER=$(tr -d '\r' <"$DIR/vms/vm/$1/console" | grep -aE "^stead|^$PROMPT")
    say "$1" '(its console)'
    indent <<<"$ANSWER"
}

# ---- the policy and the fleet ----------------------------------------------------------------------

# learn MACHINE FLAGS: copies the office's policy to the machine, runs `stead trust learn` there, and copies the result back.
learn() {
    [ ! -e "$DIR/vms/policy.json" ] || silently "$1" 'cat >/root/policy.json' "$(<"$DIR/vms/policy.json")" || return
    show "$1" "stead trust learn /root/policy.json $2" && silently "$1" 'cat /root/policy.json' && echo "$ANSWER" >"$DIR/vms/policy.json"
}

sign_and_send() { show office 'stead trust sign policy.json --key company.key' && silently a 'cat >/root/policy.json' "$(<"$DIR/vms/policy.json")"; }
sign_and_apply() { sign_and_send && show a 'stead trust apply /root/policy.json'; }

# attested_with RELEASE COUNT
attested_with() { eventually a "[ \$(stead trust machines | grep -c ' $1\$') = $2 ]"; }

scene_policy() {
    title "A policy lists the company's TPMs, their volumes and what a good machine has booted"
    must "a is learned" learn a "--role server --release $OLD"
    must "b is learned" learn b '--role server'
    must "c is learned" learn c '--role server'
    must "d is learned" learn d '--role worker'
    must "the policy is signed" sign_and_send
}

scene_founding() {
    local machine
    title "One switch founds the fleet, and the machines join by a quote of their TPM, without a secret"
    for machine in "${FLEET[@]}"; do
        must "locksmithd is quick" silently "$machine" "printf 'LOCKSMITHD_%s_INTERVAL=1s\n' SENTINEL RETRY >>/etc/stead/locksmithd.env"
    done
    must "a has the public key" silently a 'cat >/root/company.pub' "$(openssl pkey -in "$DIR/vms/company.key" -pubout)"
    must "a founds the fleet" show a \
        'stead init --trusted --policy /root/policy.json --policy-key /root/company.pub --services=flannel,locksmith --key-shares=1'
    root_token=$(sed -n 's/^Initial Root Token: //p' <<<"$ANSWER")
    must "the operator logs in" silently a 'stead vault login -no-print -' "$root_token"
    must "there is a line for joining" show a 'stead token --tpm --role server'
    join_line=$(grep -o 'stead join .*' <<<"$ANSWER")
    must "b joins" show b "$join_line"
    must "c joins" show c "$join_line"
    must "there is a line for workers" silently a 'stead token --tpm'
    join_line=$(grep -o 'stead join .*' <<<"$ANSWER")
    must "d joins" show d "$join_line"
    must "all are attested" attested_with $OLD 4
    show a 'stead trust machines'
    must "a has a subnet for pods" silently a "ip -br -4 address show flannel-wg | grep -oP '[0-9.]+(?=/)'"
    check "d reaches it through WireGuard" succeeds_with flannel-wg show d "ip route get $ANSWER; busybox ping -qc 1 -W 30 $ANSWER"
}

scene_configuration() {
    title "Status shows a file that hides one of the release"
    must "root changes a file" show b 'echo changed >/etc/motd'
    check "status names it" eventually a '{ stead status || true; } | grep /etc/motd'
    show a 'stead status' || true
}

scene_refusal() {
    local read='VAULT_TOKEN=$(stead vault login -method=cert -path=stead -token-only name=d) stead vault kv get -field=card secret/shared/shop'
    title "A machine with a changed kernel gets no data, and loses its secrets"
    must "vault has a secret" silently a 'stead vault kv put secret/shared/shop card=-' "$SECRET"
    check "d reads it" succeeds_with "$SECRET" show d "$read"
    must "vault has d's recovery key" silently a 'stead trust recovery-key d 2>/dev/null'
    key_of_d=$ANSWER
    must "d is turned off" vms poweroff d
    note "Somebody changes one byte of d's kernel. Its firmware would refuse that, so they also turn Secure Boot off."
    must "d's kernel is changed" change_kernel d
    must "d's firmware is reset" vms clear-keys d
    must "its disk stays locked" succeeds_with 'Secure Boot is off' watch_console d vms start d
    note "They talk an operator into typing the recovery key."
    must "the key is typed" vms type d "$key_of_d"
    must "d boots" vms wait d
    check "d does not fit the policy" fails show d 'stead trust check /etc/stead/trust/policy.json'
    check "the kernel differs" answer_has .linux
    must "the hour is shortened" show a 'stead config set suspend-after 2m'
    must "the servers suspend d" eventually a 'sleep 5; stead trust machines --json | grep suspended'
    check "status says why" succeeds_with PCR fails show a 'stead status --all | grep attested'
    must "the suspension reaches vault" eventually d "! $read"
    check "d cannot read the secret" fails show d "$read"
    must "d is removed" show a 'stead remove --force d; stead config set suspend-after 1h'
    check "d cannot join again" succeeds_with PCR fails show d "stead leave --local >/dev/null; $join_line"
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
    silently a 'stead etcdctl user add shop --no-password
        stead etcdctl role add shop
        stead etcdctl role grant-permission shop readwrite /orders/ --prefix
        stead etcdctl user grant-role shop shop' &&
        silently office 'openssl req -new -newkey ed25519 -nodes -config /dev/null -subj /CN=shop -keyout shop.key 2>/dev/null' &&
        silently a 'stead vault write -field=certificate stead-pki/sign/client common_name=shop ttl=4h csr=- 2>/dev/null' "$ANSWER" &&
        echo "$ANSWER" >"$DIR/vms/shop.pem" &&
        silently a 'cat /etc/stead/pki/ca.pem' && echo "$ANSWER" >"$DIR/vms/ca.pem" || return
    : >"$DIR/vms/writes"
    vms client env -C "$DIR/vms" bash -c "$(declare -f write_keys)"'; write_keys "$@"' bash "${ETCDCTL[@]}" </dev/null &>/dev/null &
}

count() { grep -c "^$1" "$DIR/vms/writes"; }
has_written() { [ "$(count acknowledged)" -ge "$1" ]; }

# patiently PAUSE COMMAND...: like wait_for, but with longer pauses, because each poll is expensive for an emulated machine.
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

# count_lost_writes: leaves in $ANSWER how many acknowledged writes etcd does not have.
count_lost_writes() {
    silently office 'vms client "${ETCDCTL[@]}" get /orders/ --prefix --print-value-only | sort >stored &&
        sed -n "s/^acknowledged //p" writes | sort | comm -23 - stored | wc -l'
}

# make_update NAME VARIABLE: makes a key and a certificate with that name, and a signed update that appends it to the variable.
make_update() {
    silently office "openssl req -x509 -newkey rsa:2048 -noenc -subj /CN=$1 -days 3650 -keyout $1.key -out $1.pem" &&
        show office "cert-to-efi-sig-list $1.pem $2.esl && sign-efi-sig-list -a -k company.key -c company.pem $2 $2.esl $2.auth >/dev/null"
}

# send MACHINE FILE
send() { silently "$1" "base64 -d >/root/$2" "$(base64 "$DIR/vms/$2")"; }

# write_variable MACHINE VARIABLE
write_variable() {
    send "$1" "$2.auth" && silently "$1" "find /sys/firmware/efi/efivars -name '$2-*' -exec chattr -i {} +" &&
        show "$1" "efi-updatevar -a -f /root/$2.auth $2"
}

scene_new_keys() {
    title "The company has a new release key and a new dbx, and status warns of a reboot that comes too early"
    must "c has a secret on its disk" silently c 'cat >/srv/orders; sync' "$SECRET"
    must "somebody copies c's disk" cp --sparse=always "$DIR/vms/vm/c/disk.img" "$DIR/vms/stolen.img"
    must "and its firmware's variables" cp "$DIR/vms/vm/c/variables.fd" "$DIR/vms/stolen.fd"
    must "there is an update of db" make_update second db
    must "there is an update of dbx" make_update revoked dbx
    must "the release is made" make_release $NEW 2 second
    check "the fleet would not take it yet" succeeds_with 'another key' fails show a "stead update start $WEB/$NEW"
    must "b gets the new dbx before the policy allows it" write_variable b dbx
    check "status warns" eventually a "{ stead status || true; } | grep 'would need the recovery key'"
    show a 'stead status' || true
    check "locksmithd would hold b's reboot" succeeds_with 'recovery key' fails show b '/usr/libexec/stead/bin/stead-fleet permit-reboot'
}

scene_admission() {
    local machine
    title "One signature admits both, and the next release, before any machine has booted them"
    must "a has the update of db" send a db.auth
    must "a has the update of dbx" send a dbx.auth
    must "the boots are predicted" show a 'cd /root; stead trust collect policy.json --db db.auth --dbx dbx.auth'
    must "the office gets the policy" silently a 'cat /root/policy.json'
    echo "$ANSWER" >"$DIR/vms/policy.json"
    must "both keys may sign releases" show office 'for key in company second; do stead trust allow policy.json --release-key $key.pem; done'
    must "the release is admitted" show office "stead trust admit policy.json www/$NEW --from www/$OLD --db db.auth"
    must "the policy is applied" sign_and_apply
    for machine in "${FLEET[@]}"; do
        must "$machine has prepared its disk" eventually "$machine" "stead update status | grep 'sealed for 3 planned'"
        must "$machine gets the new db" write_variable "$machine" db
        [ "$machine" = b ] || must "$machine gets the new dbx" write_variable "$machine" dbx
    done
    check "b may reboot now" show b '/usr/libexec/stead/bin/stead-fleet permit-reboot'
}

scene_update() {
    title "It goes to one machine after the other, while the office keeps writing to etcd"
    must "the client starts" start_client
    must "the client is at work" patiently 1 has_written 3
    must "the roll-out starts" show a "stead update start --trial-time 20m $WEB/$NEW"
    must "the roll-out ends" patiently 15 rollout_has_ended
    must "it is done" succeeds_with "is done, and 3 of 3" show a 'stead update status'
    check "all are attested with the new release" attested_with $NEW 3
    show a 'stead trust machines'
    check "nobody was asked for a recovery key" fails grep -qa "$PROMPT" "$DIR"/vms/vm/[abc]/console
    check "c has the new files" succeeds_with $NEW show c 'cat /etc/motd /run/stead-os/slot'
    check "the client goes on" patiently 1 has_written $(($(count acknowledged) + 3))
    : >"$DIR/vms/enough"
    must "the client ends" patiently 1 test -e "$DIR/vms/ended"
    must "the keys are read" count_lost_writes
    note "Writes: $(count acknowledged) acknowledged, $ANSWER of them lost; $(count repeated) attempts were repeated."
    check "no write is lost" answer_is 0
}

# ---- images and logs -------------------------------------------------------------------------------

scene_images() {
    local run='stead rkt run --insecure-options=image --net=none /root/miner.aci' id
    title "Only the policy's images run"
    must "d has an image" silently d 'cd /root; mkdir -p image/bin; cp /bin/busybox image/bin/
        stead rkt image build --name=example.com/miner --output=miner.aci image /bin/busybox echo mining'
    must "it is refused" succeeds_with 'trust policy' fails show d "$run"
    id=$(grep -om 1 'sha512-[0-9a-f]\{64\}' <<<"$ANSWER")
    must "the office allows it" show office "stead trust allow policy.json $id"
    must "the policy is applied" sign_and_apply
    must "d has the policy" eventually d "grep $id /etc/stead/trust/policy.json"
    check "the pod runs" succeeds_with mining show d "$run"
}

# The audit allows a large --max-age, because the machines' clocks may be slow and the copies then look old from the office.
scene_audit() {
    local audit='stead trust audit --max-age 24h logs'
    title "The office audits a server's copies of the logs, and finds a changed line"
    must "a copies the logs now" silently a 'stead trust audit --refresh'
    must "the office gets them" silently a 'tar -cz -C /var/lib/stead-fleet logs | base64'
    must "the office unpacks them" silently office 'base64 -d | tar -xz' "$ANSWER"
    check "the logs are whole, and have the pod" succeeds_with example.com/miner show office "$audit"
    must "somebody changes them" show office 'sed -i s/miner/nginx/g logs/machines/d.*/rkt-*'
    check "the audit fails" succeeds_with 'was changed' fails show office "$audit | tail -n 3"
}

# ---- the disk --------------------------------------------------------------------------------------

# boot_c_with FILE: that file of the office becomes c's disk.
boot_c_with() { vms poweroff c && mv "$DIR/vms/$1" "$DIR/vms/vm/c/disk.img" && watch_console c vms start c; }

scene_stolen_disk() {
    title "A stolen disk is unreadable"
    check "its data partition is LUKS" succeeds_with crypto_LUKS show office "blkid -p -o value -s TYPE --offset ${DATA_MIB}M stolen.img"
    check "the secret is not on it" succeeds_with 0 fails show office "grep -cF '$SECRET' stolen.img"
    must "c has ended the old release" eventually c 'grep -x 2 /var/lib/stead-update/generation'
    must "c is turned off" vms poweroff c
    must "its own disk is taken out" mv "$DIR/vms/vm/c/disk.img" "$DIR/vms/own.img"
}

scene_ended_release() {
    title "An ended release does not get its data"
    note "The stolen copy has the release $OLD, and the key that was sealed for it. It is put into c, with the old db and dbx."
    must "c's variables are saved" mv "$DIR/vms/vm/c/variables.fd" "$DIR/vms/own.fd"
    must "c gets the old ones" mv "$DIR/vms/stolen.fd" "$DIR/vms/vm/c/variables.fd"
    check "the TPM refuses" succeeds_with 'counter has revoked' boot_c_with stolen.img
    must "c is turned off" vms poweroff c
    must "c gets its own variables" mv "$DIR/vms/own.fd" "$DIR/vms/vm/c/variables.fd"
}

scene_swapped_disk() {
    title "A changed or swapped disk gives no root and no unsealed vault"
    note "Somebody writes a plain data partition to c's disk, with their own SSH key for root."
    must "the disk is changed" silently office "mkdir -p evil/root/.ssh; echo 'ssh-ed25519 AAAA' >evil/root/.ssh/authorized_keys
        cp --sparse=always own.img evil.img && mke2fs -qF -t ext4 -b 4096 -d evil -E offset=$((DATA_MIB << 20)) evil.img 64M"
    check "c refuses it" succeeds_with 'belongs to another data partition' boot_c_with evil.img
    note "Then they try d's encrypted partition, whose recovery key they have seen."
    must "the partition is swapped" silently office "cp --sparse=always own.img evil.img && truncate -s ${DATA_MIB}M evil.img &&
        dd if=vm/d/disk.img of=evil.img bs=1M skip=$DATA_MIB seek=$DATA_MIB conv=sparse && sfdisk -d own.img | sfdisk -q evil.img"
    must "it stays locked" succeeds_with 'stays locked' boot_c_with evil.img
    check "its key does not help" succeeds_with 'belongs to another data partition' watch_console c vms type c "$key_of_d"
    note "With its own disk, c comes back by itself."
    must "the TPM opens the disk" succeeds_with 'stead-data: ' boot_c_with own.img
    must "c boots" vms wait c
    check "its vault is unsealed" eventually c 'stead vault status'
    check "it has its files" succeeds_with "$SECRET" show c 'cat /srv/orders'
}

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
    scene_configuration
    scene_images
    scene_audit
    scene_refusal
    scene_new_keys
    scene_admission
    scene_update
    scene_stolen_disk
    scene_ended_release
    scene_swapped_disk
    finish
}

main "$@"
