#!/usr/bin/env bash
#
# stead-demo-vms: throw-away virtual machines that boot stead's releases, each with a software TPM and with Secure Boot for the
# company's key alone.
#
# `up` starts a keeper, which holds a network and a PID namespace. The bridge, a web server and all machines are within those, so
# they reach nothing outside and end together. Within that network, a machine gives a root shell to anybody.
#
#   DIR/company.key, company.pem    the key that signs releases, and its certificate
#   DIR/www                         served as http://10.0.0.254/, with a directory for each release
#   DIR/vm/NAME                     a machine's disk.img, firmware variables, TPM and console

set -euo pipefail
shopt -s nullglob
umask 022
export PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
SELF=$(readlink -f "${BASH_SOURCE[0]}")
HERE=${SELF%/*}

WAIT_S=${STEAD_VMS_WAIT_S:-1800} # The timeout of a boot or a command, allowing for emulation on a busy host.
GATEWAY=10.0.0.254
SHELL_PORT=23
OVMF=/usr/share/OVMF
FAKETIME_LIBRARY=/usr/lib/x86_64-linux-gnu/faketime/libfaketimeMT.so.1
# An emulated machine's clock runs at this fraction of real time. At full speed, TLS handshakes outlast the fleet's time limits and are
# repeated, until the machines do nothing else.
EMULATED_SPEED=0.25
TOOLS=(qemu-system-x86_64:qemu-system-x86 swtpm:swtpm swtpm_setup:swtpm-tools flash-var:efitools ip:iproute2 busybox:busybox-static
    openssl:openssl strip:binutils "$HERE/stead-release:stead-release")
# The packages of a release: the libraries that stead's own packages would bring, and the commands that the demo types.
PACKAGES=(linux-image-cloud-amd64 busybox-static procps iproute2 openssl gpg libuv1 libnghttp2-14 liblmdb0 libprotobuf-c1 libyaml-0-2
    libc-ares2 libcurl4 libmariadb3 libpq5 libgpgme11 libpng16-16 libqrencode4 libsodium23 libarchive13 cryptsetup-bin fdisk iptables
    efitools)
# These units are masked, because they would only make a boot slower.
MASKED=(getty.target systemd-{resolved,timesyncd,binfmt,pstore,update-utmp,update-utmp-runlevel,network-generator}.service
    systemd-{modules-load,random-seed,user-sessions,remount-fs,tmpfiles-setup-dev}.service
    modprobe@.service kmod-static-nodes.service fstrim.timer
    {dev-hugepages,dev-mqueue,sys-kernel-debug,sys-kernel-tracing,sys-kernel-config,sys-fs-fuse-connections}.mount
    proc-sys-fs-binfmt_misc.automount systemd-tmpfiles-clean.timer)
GENERATORS=(cryptsetup debug fstab getty gpt-auto hibernate-resume integritysetup rc-local run system-update sysv veritysetup)
CMDLINE='console=ttyS0 quiet mitigations=off cryptomgr.notests init_on_alloc=0 audit=0 no_timer_check tsc=reliable systemd.default_timeout_start_sec=15min'
CMDLINE+=' initcall_blacklist=trace_eval_init,tracer_init_tracefs,init_blk_tracer,i8042_init rodata=off net.ifnames=0'

usage() {
    cat <<'TEXT'
usage: stead-demo-vms VERB [ARGUMENT]...

  check                   say why this host cannot run machines, if it cannot
  up DIR [PID]            make a key and a network without machines in DIR,
                          which must be new or empty; all is removed when
                          process PID ends (default: the caller)
  release DIR NAME [TREE [OPTION]...]
                          make the release DIR/www/NAME, with the stead that is
                          beside this program and with the files of TREE
  disk DIR NAME ADDRESS RELEASE [OPTION]...
                          make a machine at ADDRESS in 10.0.0.0/24
  start DIR NAME          turn it on
  wait DIR NAME [BOOT_ID] wait until it has booted, in another boot than BOOT_ID
  boot DIR NAME [ADDRESS RELEASE]
                          those three, or the last two
  run DIR NAME SCRIPT [INPUT]
                          run a script of bash in it as root; its errors are
                          part of its output
  reboot DIR NAME         systemctl reboot, and wait until it is back
  poweroff DIR NAME       cut its power; its disk stays
  clear-keys DIR NAME     reset its firmware, which turns Secure Boot off
  new-tpm DIR NAME        replace its TPM
  type DIR NAME LINE      type a line on its console
  client DIR COMMAND...   run a command of the host in the machines' network
  down DIR                remove all machines, the network and DIR

The options are those of 'stead update build' and 'stead update disk'.
STEAD_VMS_CACHE names a directory that keeps Debian's part of the releases from
run to run. STEAD_VMS_ACCEL=tcg emulates even where there is KVM. The clock of
an emulated machine runs at a quarter of the true speed.
TEXT
}

die() {
    echo "stead-demo-vms: $*" >&2
    exit 1
}

# wait_until PAUSE WHAT COMMAND...
wait_until() {
    local end=$((SECONDS + WAIT_S))
    until "${@:3}"; do
        [ $SECONDS -lt $end ] || die "not after $WAIT_S s: $2"
        sleep "$1"
    done
}

is_locked() { [ -e "$1" ] && ! flock --shared --nonblock "$1" true; }

# ---- the keeper --------------------------------------------------------------------------------

# start_of PID: prints the process's start time, which distinguishes it from a later process with the same PID. Prints nothing if it has
# ended.
start_of() {
    local stat fields
    { read -r stat <"/proc/$1/stat"; } 2>/dev/null || return 0
    read -ra fields <<<"${stat##*) }"
    [ "${fields[0]}" = Z ] || echo "${fields[19]}"
}

# The namespaces' first process ends when its input does, and the kernel then kills all the others.
end_all() {
    exec 7>&-
    wait "$NAMESPACES" || true
    rm -rf --one-file-system "$DIR"
}

# keep OWNER START: runs in a session of its own, so that it outlives an interrupt and cleans up after it.
keep() {
    exec 9<"$DIR"
    flock 9
    mkfifo "$DIR/alive"
    # The first process ignores SIGCHLD, so the kernel reaps the orphans that it inherits.
    # shellcheck disable=SC2016 # The shell within the namespaces expands it.
    unshare --net --pid --fork --kill-child bash -ec '
        ip link set lo up
        ip link add switch up type bridge
        ip address add "$1/24" dev switch
        busybox httpd -p "$1:80" -h "$0/www"
        : >"$0/ready"
        exec env --ignore-signal=CHLD cat' "$DIR" $GATEWAY <"$DIR/alive" &
    NAMESPACES=$!
    echo $NAMESPACES >"$DIR/keeper"
    exec 7>"$DIR/alive"
    trap end_all EXIT
    while [[ $(start_of "$1") = "$2" && -e $DIR/alive ]] && kill -0 $NAMESPACES 2>/dev/null; do
        sleep 1
    done
}

in_keeper() {
    local namespaces
    is_locked "$DIR" || die "$DIR is not up"
    namespaces=/proc/$(<"$DIR/keeper")/ns
    nsenter --net="$namespaces/net" --pid="$namespaces/pid_for_children" "$@"
}

is_ready() {
    [ -d "$DIR" ] || die "the namespaces or the bridge could not be made"
    [[ -e $DIR/ready && -s $DIR/keeper ]]
}

# The company's certificate is the platform key, the key exchange key and all of db.
make_firmware() {
    local variable
    openssl req -x509 -newkey rsa:2048 -noenc -subj /CN=Company -days 3650 -keyout "$DIR/company.key" -out "$DIR/company.pem" 2>/dev/null
    cert-to-efi-sig-list "$DIR/company.pem" "$DIR/company.esl"
    cp $OVMF/OVMF_VARS_4M.fd "$DIR/variables.fd"
    for variable in db KEK PK; do
        flash-var "$DIR/variables.fd" $variable "$DIR/company.esl" >/dev/null
    done
}

# ---- releases ----------------------------------------------------------------------------------

# Runs in a machine for each connection. The request is one line, and the last line of the response has the status.
serve_shell() {
    local request
    read -r request
    eval "set -- $request"
    # busybox's nc ignores SIGCHLD, and a program that inherits this cannot wait for its children.
    printf %s "$2" | env --default-signal=CHLD HOME=/root bash -eo pipefail -c "$1" 2>&1
    printf '\n%s\n' "status ${PIPESTATUS[1]}"
}

add_shell() {
    local units=$1/usr/lib/systemd/system
    printf '#!/bin/bash\n%s\nserve_shell\n' "$(declare -f serve_shell)" >"$1/usr/bin/demo-shell"
    chmod +x "$1/usr/bin/demo-shell"
    printf '%s\n' '[Unit]' After=network.target '[Service]' Environment=LC_ALL=C.UTF-8 \
        "ExecStart=/bin/busybox nc -ll -p $SHELL_PORT -e /usr/bin/demo-shell" >"$units/demo-shell.service"
    mkdir -p "$units/multi-user.target.wants"
    ln -s ../demo-shell.service "$units/multi-user.target.wants/"
}

verb_release() {
    local tree=$DIR/tree-$NAME unit
    rm -rf "$tree"
    "$HERE/stead-demo-machines" usr "$tree/usr"
    find "$tree/usr" -type f -executable -size +200k -exec strip --strip-debug {} +
    mkdir -p "$tree"/etc/{stead/pods,rkt/net.d,systemd/{system-generators,system/systemd-udev-trigger.service.d}}
    cp -R "$tree/usr/share/stead/settings/." "$tree/etc/stead/"
    for unit in "${MASKED[@]}"; do
        ln -s /dev/null "$tree/etc/systemd/system/$unit"
    done
    for unit in "${GENERATORS[@]}"; do
        ln -s /dev/null "$tree/etc/systemd/system-generators/systemd-$unit-generator"
    done
    # Compiling the seccomp filters of systemd's own services costs seconds in emulation, so they are turned off. Those of stead's services
    # stay.
    mkdir "$tree/etc/systemd/system/systemd-.service.d"
    printf '%s\n' '[Service]' WatchdogSec=0 SystemCall{Filter,Architectures}= RestrictAddressFamilies= \
        Restrict{Namespaces,Realtime,SUIDSGID}=no Protect{Clock,Hostname,KernelLogs,KernelModules}=no \
        {LockPersonality,MemoryDenyWriteExecute}=no >"$tree/etc/systemd/system/systemd-.service.d/demo.conf"
    # udev has to see only the network and the TPM. The initrd has loaded the disk's driver.
    printf '%s\n' '[Service]' ExecStart= 'ExecStart=udevadm trigger --action=add -s virtio -s tpmrm -s net' \
        >"$tree/etc/systemd/system/systemd-udev-trigger.service.d/demo.conf"
    add_shell "$tree"
    [ $# = 0 ] || cp -RP --remove-destination "$1/." "$tree/"
    printf '%s\n' "${PACKAGES[@]}" >"$DIR/packages"
    "$HERE/stead-release" build "$DIR/packages" "$DIR/www/$NAME" --name "$NAME" --key "$DIR/company.key" --cert "$DIR/company.pem" \
        --files "$tree" --cmdline "$CMDLINE" --cache "${STEAD_VMS_CACHE:-$DIR/cache}" "${@:2}"
    rm -rf "$tree"
}

# ---- a machine ---------------------------------------------------------------------------------

# Some hosts have /dev/kvm without the processor's support, and an ordinary kernel crawls on those.
has_kvm() { [[ ${STEAD_VMS_ACCEL:-} != tcg && -w /dev/kvm ]] && grep -qwE 'vmx|svm' /proc/cpuinfo; }

# A machine that is turned on later gets the time of those that have been running.
emulated_time() {
    date -u +%FT%T -d "@$(awk -v now="$EPOCHSECONDS" -v speed=$EMULATED_SPEED '{ printf "%.0f", $1 + (now - $1) * speed }' "$DIR/first-start")"
}

# Runs while the machine is on, within the keeper's namespaces and a mount namespace. It and its children hold the lock.
power() {
    local host processor=(-accel 'tcg,tb-size=256' -cpu 'qemu64,+rdrand,-svm' -rtc "base=$(emulated_time)")
    local clock=(env LD_PRELOAD="$FAKETIME_LIBRARY" FAKETIME="+0 x$EMULATED_SPEED")
    ! has_kvm || processor=(-accel kvm -cpu host) clock=()
    # A private /dev/shm is mounted, because libfaketime would leave its files in the host's at each power cut.
    mount -t tmpfs none /dev/shm
    cd "$MACHINE"
    host=$(<address) && host=${host##*.}
    rm -f tpm.socket
    swtpm socket --tpm2 --tpmstate dir=tpm --ctrl type=unixio,path=tpm.socket --terminate &
    wait_until 0.05 "the TPM is there" test -S tpm.socket
    ip link show "tap$host" &>/dev/null || ip tuntap add "tap$host" mode tap
    ip link set "tap$host" up master switch
    echo $$ >pid
    exec "${clock[@]}" qemu-system-x86_64 -nodefaults -display none -machine q35,smm=on,sata=off "${processor[@]}" -m 768 \
        -global driver=cfi.pflash01,property=secure,value=on -global ICH9-LPC.disable_s3=1 \
        -drive "if=pflash,format=raw,readonly=on,file=$OVMF/OVMF_CODE_4M.secboot.fd" -drive if=pflash,format=raw,file=variables.fd \
        -fw_cfg name=opt/org.tianocore/IPv4PXESupport,string=n -fw_cfg name=opt/org.tianocore/IPv6PXESupport,string=n \
        -drive if=virtio,format=raw,cache=unsafe,file=disk.img \
        -netdev "tap,id=net,ifname=tap$host,script=no,downscript=no" \
        -device "virtio-net-pci,netdev=net,romfile=,mac=02:01:00:00:00:$(printf %02x "$host")" \
        -chardev socket,id=tpm,path=tpm.socket -tpmdev emulator,id=tpm,chardev=tpm -device tpm-crb,tpmdev=tpm \
        -chardev stdio,id=console,signal=off -serial chardev:console <>keyboard >>console
}

is_on() { is_locked "$MACHINE/address"; }
is_off() { ! is_on; }

# ask SECONDS SCRIPT [INPUT]: status 255 means that the machine did not respond to the end.
ask() {
    local response
    # shellcheck disable=SC2016 # The shell within the namespaces expands it.
    response=$(printf '%q %q\n' "$2" "${3:-}" | in_keeper timeout --foreground "$1" bash -c \
        'exec 3<>"/dev/tcp/$0/$1" && cat >&3 && exec cat <&3' "$(<"$MACHINE/address")" $SHELL_PORT 2>/dev/null) || true
    [[ ${response##*$'\n'} =~ ^status\ ([0-9]+)$ ]] || return 255
    printf %s "${response%$'\n'*}"
    return "${BASH_REMATCH[1]}"
}

# has_booted OLD_BOOT_ID
has_booted() {
    is_on || die "$NAME is off; its console ends with:"$'\n'"$(tail -q -n 15 "$MACHINE"/{console,log})"
    # shellcheck disable=SC2016 # The shell within the machine expands it.
    ask 120 'read -r id </proc/sys/kernel/random/boot_id; [ "$id" != '"${1@Q}"' ] &&
        systemctl --quiet is-active multi-user.target' >/dev/null
}

# ---- verbs -------------------------------------------------------------------------------------

verb_check() {
    local tool why
    [ "$(id -u)" = 0 ] || die "virtual machines need root"
    [ "$(uname -m)" = x86_64 ] || die "virtual machines need an amd64 host"
    for tool in "${TOOLS[@]}"; do
        command -v "${tool%:*}" >/dev/null || die "virtual machines need ${tool%:*}: apt-get install ${tool##*:}"
    done
    [ -e $OVMF/OVMF_CODE_4M.secboot.fd ] || die "virtual machines need firmware: apt-get install ovmf"
    has_kvm || [ -e $FAKETIME_LIBRARY ] || die "emulated machines need a slower clock: apt-get install libfaketime"
    why=$(unshare --net --pid --fork sh -ec 'ip link add switch type bridge; ip tuntap add tap mode tap' 2>&1) ||
        die "virtual machines need namespaces, bridges and tap devices: ${why%%$'\n'*}"
}

verb_up() {
    local owner=${1:-$PPID} start
    start=$(start_of "$owner")
    [[ $owner =~ ^[0-9]+$ && -n $start ]] || die "there is no process '$owner'"
    verb_check
    mkdir -p "$DIR"
    [ -z "$(ls -A "$DIR")" ] || die "$DIR is not empty"
    chmod 700 "$DIR"
    mkdir "$DIR/www" "$DIR/vm"
    setsid --fork "$SELF" _keep "$DIR" "$owner" "$start" </dev/null &>"$DIR/log"
    wait_until 0.05 "the network is there" is_ready
    make_firmware
}

verb_disk() {
    local other
    if [[ ! $1 =~ ^10\.0\.0\.([1-9][0-9]{0,2})$ ]] || [ "${BASH_REMATCH[1]}" -ge ${GATEWAY##*.} ]; then
        die "'$1' is no address from 10.0.0.1 to 10.0.0.253"
    fi
    [ ! -e "$MACHINE/address" ] || die "$NAME exists"
    for other in "$DIR"/vm/*/address; do
        [ "$(<"$other")" != "$1" ] || die "$1 is taken: $other"
    done
    mkdir -p "$MACHINE"/{tpm,files/etc/systemd/network}
    printf '%s\n' '[Match]' Driver=virtio_net '[Network]' "Address=$1/24" Gateway=$GATEWAY LinkLocalAddressing=no IPv6AcceptRA=no \
        >"$MACHINE/files/etc/systemd/network/10-demo.network"
    "$HERE/stead-release" disk "$DIR/www/$2" "$MACHINE/disk.img" --size 3G --root-size 512M --files "$MACHINE/files" \
        --hostname "$NAME" "${@:3}" &>"$MACHINE/log" || die "$(<"$MACHINE/log")"
    verb_new-tpm
    mkfifo "$MACHINE/keyboard"
    : >"$MACHINE/console"
    cp "$DIR/variables.fd" "$MACHINE/"
    echo "$1" >"$MACHINE/address"
}

verb_start() {
    is_off || die "$NAME is on already"
    [ -e "$DIR/first-start" ] || echo "$EPOCHSECONDS" >"$DIR/first-start"
    rm -f "$MACHINE/pid"
    (
        exec 8<"$MACHINE/address"
        flock 8
        in_keeper unshare --mount setsid --fork "$SELF" _power "$DIR" "$NAME" </dev/null &>>"$MACHINE/log"
    )
}

verb_wait() { wait_until 2 "$NAME has booted" has_booted "${1:-none}"; }

verb_boot() {
    [ $# = 0 ] || verb_disk "$@"
    verb_start
    verb_wait
}

verb_run() {
    local status=0
    ask "$WAIT_S" "$@" || status=$?
    [ $status != 255 ] || echo "stead-demo-vms: $NAME does not respond" >&2
    return $status
}

verb_reboot() {
    local boot_id
    boot_id=$(verb_run 'cat /proc/sys/kernel/random/boot_id')
    # The shutdown may end the shell before it responds.
    ask 60 'systemctl reboot' || [ $? -gt 128 ]
    verb_wait "$boot_id"
}

has_process() { [ -s "$MACHINE/pid" ] || is_off; }

verb_poweroff() {
    wait_until 0.05 "$NAME is on" has_process
    # shellcheck disable=SC2016 # The shell within the namespaces expands it.
    is_off || in_keeper sh -c 'kill -s KILL -- "-$0"' "$(<"$MACHINE/pid")"
    wait_until 0.05 "$NAME is off" is_off
}

verb_clear-keys() {
    is_off || die "$NAME is on"
    cp $OVMF/OVMF_VARS_4M.fd "$MACHINE/variables.fd"
}

# The TPM gets only one PCR bank, so that the firmware hashes the kernel only once.
verb_new-tpm() {
    is_off || die "$NAME is on"
    swtpm_setup --tpm2 --tpmstate "$MACHINE/tpm" --pcr-banks sha256 --overwrite &>"$MACHINE/log" || die "$(<"$MACHINE/log")"
}

verb_type() { printf '%s\r' "$1" 1<>"$MACHINE/keyboard"; }

# The keeper cleans up, and holds its lock until then. If it was killed, that is done here.
verb_down() {
    exec 9<"$DIR"
    rm -f "$DIR/alive"
    flock 9
    rm -rf --one-file-system "$DIR"
}

main() {
    local verb=${1:-}
    case $verb:$# in
    -h:1 | --help:1) usage && return ;;
    check:1) verb_check; return ;;
    up:[23] | down:2 | _keep:4 | release:[3-9] | disk:[5-9] | start:3 | wait:[34] | boot:[35] | run:[45] | reboot:3 | poweroff:3 | _power:3) ;;
    clear-keys:3 | new-tpm:3 | type:4) ;;
    *) [[ $verb = client && $# -ge 3 ]] || { usage >&2 && exit 3; } ;;
    esac
    DIR=$(readlink -m "$2")
    case $verb in
    up) verb_up "${@:3}"; return ;;
    _keep) keep "${@:3}"; return ;;
    down) [ -e "$DIR" ] || return 0 ;;
    esac
    [[ -e $DIR/keeper && -d $DIR/vm ]] || die "$DIR was not made by 'up'"
    [ "$verb" != down ] || { verb_down; return; }
    [ "$verb" != client ] || { in_keeper "${@:3}"; return; }
    NAME=$3 MACHINE=$DIR/vm/$3
    [[ $NAME =~ ^[a-z0-9][a-z0-9.-]{0,62}$ ]] || die "'$NAME' cannot name a machine or a release"
    [[ $verb:$# = @(release:*|disk:*|boot:5) || -e $MACHINE/address ]] || die "there is no machine $NAME"
    if [ "$verb" = _power ]; then power; else "verb_$verb" "${@:4}"; fi
}

main "$@"
