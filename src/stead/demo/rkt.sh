#!/usr/bin/env bash
#
# stead-demo-rkt: pods, shown on real input. Builds an image of busybox, signs it, is refused until the signer is trusted,
# runs it in pods with limits, fetches the same from a registry as docker://, logs what runs with a TPM in software, runs a pod
# in an emulated virtual machine, and cleans up. All data lies in a temporary directory; pods have no network but their own
# loopback. Exit status 0 when every check held.
#
# usage: stead demo rkt [--keep]
# Programs: rkt rkt-full rkt-stage1 rkt-stage1-kvm rkt-plugins/*
# RKT_BIN names another program to show than the one installed beside this one, PEER_REGISTRY the registry's program, and
# PEER_KERNEL the virtual machine's kernel in place of one in /boot.

source "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/stead-demo-lib"

RKT=${RKT_BIN:-$HERE/rkt}
REGISTRY=${PEER_REGISTRY:-/usr/bin/docker-registry}
flags=()

# ---- commands --------------------------------------------------------------------------------------

# show ARGUMENT...: an rkt command and its answer, which stays in $ANSWER, its status in $STATUS.
show() {
    printf '  %s$ rkt%s%s\n' "$bold" "$(quoted "$@")" "$plain"
    quiet "$@"
    [ -n "$ANSWER" ] && indent <<<"$ANSWER"
    return 0
}

quiet() {
    ANSWER=$("$RKT" "${flags[@]}" "$@" 2>&1 </dev/null)
    STATUS=$?
}

ended_with() { [ "$STATUS" = "$1" ]; }

# Mounts and control groups that pods of this demo have left.
left_behind() {
    grep -c "$DIR" /proc/self/mountinfo
    find /sys/fs/cgroup -depth -type d 2>/dev/null | sed 's/\\x2d/-/g' | grep -cFf <(printf '%s\n' "${pods[@]}")
}

clean_up_more() {
    local pod
    for pod in "$DIR"/data/pods/run/*; do
        [ -d "$pod" ] && quiet stop --force "${pod##*/}" && quiet status --wait=10s "${pod##*/}"
    done
    quiet gc --grace-period=0s --expire-prepared=0s
}

# ---- the scenes ------------------------------------------------------------------------------------

scene_build() {
    title "An image from a folder, the same bytes every time"
    local applet
    mkdir -p root/bin root/www
    cp "$(command -v busybox)" root/bin/busybox
    for applet in sh echo cat httpd wget sleep head tail; do
        ln -s busybox "root/bin/$applet"
    done
    echo 'hello from a pod' >root/www/index.html
    show image build --name=example.com/busybox --version=1.0 --output=busybox.aci root /bin/echo hello
    quiet image build --name=example.com/busybox --version=1.0 --output=again.aci root /bin/echo hello
    check "a second build gives the same file" cmp -s busybox.aci again.aci
    note "$(sha256sum busybox.aci)"
}

scene_trust() {
    title "Nobody's image runs here; a trusted signer's does"
    mkdir -m 700 gpg
    show fetch ./busybox.aci
    check "unsigned, it is refused" ended_with 254
    GNUPGHOME=$DIR/gpg gpg --batch --quiet --passphrase '' --quick-generate-key 'Ann <ann@example.com>' ed25519 sign 1d \
        2>/dev/null
    GNUPGHOME=$DIR/gpg gpg --batch --armor --detach-sign --output busybox.aci.asc busybox.aci
    GNUPGHOME=$DIR/gpg gpg --armor --export ann@example.com >ann.pub
    note "Ann has signed it"
    show fetch ./busybox.aci
    check "signed by somebody unknown, it is refused" ended_with 254
    show trust --prefix=example.com --skip-fingerprint-review ./ann.pub
    show fetch ./busybox.aci
    check "once Ann is trusted, it is taken" answer_has 'signature verified'
    show image list
}

scene_pod() {
    title "A pod of two apps, each with its own limits"
    local pod
    "$RKT" "${flags[@]}" run --net=none --uuid-file-save=uuid \
        example.com/busybox --name=web --memory=16M --cpu=500m --exec=/bin/httpd -- -f -p 80 -h /www --- \
        example.com/busybox --name=client --memory=16M --exec=/bin/sh -- \
        -c 'until wget -qO- http://127.0.0.1/; do sleep 0.1; done' >pod.log 2>&1 &
    jobs_started+=($!)
    note "rkt run --net=none example.com/busybox --name=web --memory=16M --cpu=500m ... --- example.com/busybox --name=client ..."
    wait_for 10 test -s uuid
    pod=$(cat uuid)
    pods+=("$pod")
    wait_for 10 grep -q 'hello from a pod' pod.log
    show list
    check "both apps are there" answer_has client
    show logs --app=client "$pod"
    check "the client has reached the web server by loopback" answer_has 'hello from a pod'
    show enter --app=web "$pod" /bin/busybox ps
    check "inside there are only the pod's processes" answer_has httpd
    show stop "$pod"
    show status --wait=20s "$pod"
    check "it has ended" answer_has 'exited=true'
}

scene_limit() {
    title "A limit is a limit"
    show run --net=none --uuid-file-save=uuid example.com/busybox --name=greedy --memory=16M --exec=/bin/sh -- \
        -c 'head -c 64000000 /dev/zero | tail -c 64000000 >/dev/null'
    pods+=("$(cat uuid)")
    check "what wants four times its memory is killed" test "$STATUS" != 0
    note "exit status $STATUS"
}

scene_registry() {
    title "The same image through a registry, as docker://"
    local port image
    [ -x "$REGISTRY" ] && command -v skopeo >/dev/null || {
        note "docker-registry or skopeo is not installed: this scene is left out"
        return
    }
    port=$(free_port)
    image=127.0.0.1:$port/demo/busybox:1.0
    cat >registry.yml <<YAML
version: 0.1
storage: {filesystem: {rootdirectory: $DIR/registry}}
http: {addr: "127.0.0.1:$port"}
YAML
    "$REGISTRY" serve registry.yml >registry.log 2>&1 &
    jobs_started+=($!)
    wait_for 10 curl -so /dev/null "http://127.0.0.1:$port/v2/"
    show image build --name=example.com/busybox --version=1.0 --format=oci --output=busybox.tar root /bin/echo hello
    skopeo --insecure-policy copy --quiet --dest-tls-verify=false oci-archive:busybox.tar "docker://$image" 2>&1 | indent
    note "skopeo has pushed it to $image"
    show run --net=none --uuid-file-save=uuid --insecure-options=image,http "docker://$image" -- /bin/echo 'hello from a registry'
    pods+=("$(cat uuid)")
    check "words after -- take the place of its command, as with docker" answer_has ': hello from a registry'
}

scene_log() {
    title "A log of what ran, which not even root can rewrite"
    local name nonce=$SRANDOM$SRANDOM
    if ! command -v swtpm >/dev/null; then
        note "swtpm is not installed: this scene is left out"
        return
    fi
    mkdir tpm etc/log.d
    swtpm socket --tpm2 --tpmstate dir=tpm --server type=unixio,path=tpm/sock --flags not-need-init,startup-clear >tpm.log 2>&1 &
    jobs_started+=($!)
    wait_for 10 test -S tpm/sock
    cat >etc/log.d/log.json <<JSON
{"rktKind": "log", "rktVersion": "v1", "mode": "require", "file": "$DIR/log/log.jsonl", "tpm": "$DIR/tpm/sock"}
JSON
    note "log.d/log.json turns the log on, with swtpm in place of the machine's TPM; rkt log key >machine.pem"
    "$RKT" "${flags[@]}" log key >machine.pem
    for name in backup report; do
        show run --net=none --uuid-file-save=uuid example.com/busybox --name=$name
        pods+=("$(cat uuid)")
    done
    show log anchor --nonce="$nonce"
    show log verify --key=machine.pem --nonce="$nonce" log/log.jsonl
    check "the log is as the TPM signed it" ended_with 0
    check "it has both pods" test "$(grep -cE 'anchored.*(backup|report)' <<<"$ANSWER")" = 2
    note "sed -i s/backup/update/ log/log.jsonl"
    sed -i s/backup/update/ log/log.jsonl
    show log verify --key=machine.pem log/log.jsonl
    check "a changed log fails" ended_with 1
    check "and the line is named" answer_has 'line 2 was changed'
    rm etc/log.d/log.json
}

# Prints what this machine lacks for pods in virtual machines, or nothing.
why_no_vm() {
    if [ "$(uname -m)" != x86_64 ]; then
        echo "virtual machines need an x86-64 host"
    elif [ ! -x /usr/bin/qemu-system-x86_64 ] || [[ ! -x /usr/libexec/virtiofsd && ! -x /usr/lib/qemu/virtiofsd ]]; then
        echo "qemu-system-x86 or virtiofsd is not installed"
    elif [ -z "${PEER_KERNEL:-}" ] && ! compgen -G '/boot/vmlinuz-*' >/dev/null; then
        echo "/boot has no kernel for the guest, and PEER_KERNEL names none"
    elif ! quiet run --net=none --private-users example.com/busybox || ! ended_with 0; then
        echo "virtual machines need private users, which fail here (${ANSWER##*$'\n'})"
    fi
}

scene_vm() {
    title "A pod in a virtual machine, with a kernel of its own"
    local why boot=/proc/sys/kernel/random/boot_id
    why=$(why_no_vm)
    if [ -n "$why" ]; then
        note "$why: this scene is left out"
        return
    fi
    printf '%s\n' RKT_KVM_ACCEL=tcg RKT_KVM_BOOT_TIMEOUT=400s ${PEER_KERNEL:+"RKT_KVM_KERNEL=$PEER_KERNEL"} >etc/kvm.env
    note "kvm.env asks for emulation, which works without KVM but takes some seconds"
    note "the host runs Linux $(uname -r), boot $(cat $boot)"
    show run --stage1-name=kvm --net=none --uuid-file-save=uuid example.com/busybox --exec=/bin/sh -- \
        -c "echo Linux \$(/bin/busybox uname -r), boot \$(cat $boot); exit 7"
    pods+=("$(cat uuid)")
    check "the app has run" answer_has ', boot '
    check "on another kernel than the host's" test "${ANSWER##*, boot }" != "$(cat $boot)"
    check "and its exit status is rkt's" ended_with 7
    note "exit status $STATUS"
}

scene_gc() {
    title "Nothing stays behind"
    show list
    show gc --grace-period=0s
    show list
    check "no pod is left" test "$(wc -l <<<"$ANSWER")" = 1
    ANSWER=$(left_behind | paste -sd ' ')
    note "mounts and control groups left: $ANSWER"
    check "and nothing of theirs" answer_is '0 0'
}

# ---- all of it -------------------------------------------------------------------------------------

prepare() {
    [ -x "$RKT" ] || die "no rkt at $RKT: build it first (./dev build), or set RKT_BIN"
    [ "$(id -u)" = 0 ] || {
        note "pods need root: run this part as root, or with sudo"
        exit 0
    }
    command -v busybox >/dev/null || die "busybox is missing: apt-get install busybox-static"
    begin "$@"
    cd "$DIR" || die "no $DIR"
    mkdir data etc
    flags=("--dir=$DIR/data" "--local-config=$DIR/etc" "--system-config=$DIR/usr")
    pods=()
}

main() {
    prepare "$@"
    title "$("$RKT" version | head -n 1), data in $DIR"
    scene_build
    scene_trust
    scene_pod
    scene_limit
    scene_registry
    scene_log
    scene_vm
    scene_gc
    summary pod.log "'stead rkt' is the command line; docs/guides/rkt.md goes on from there."
}

main "$@"
