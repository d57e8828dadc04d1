#!/usr/bin/env bash
#
# stead-demo-machines: throw-away machines that boot systemd, with stead installed as its packages install it.
#
# `up` starts a keeper, which holds a network, a mount and a PID namespace. The bridge, all mounts and all machines are
# within those, so the host sees none of them, and they end together. Each machine is a systemd-nspawn in a cgroup of its own.
#
#   DIR/image       stead's files, laid over the host's /usr, and the /etc that every machine begins with
#   DIR/NAME/root   a machine's files except /usr; the host may read and write them, also while the machine is off
#   DIR/NAME/usr    what the machine has changed in /usr
#   DIR/NAME/console

set -euo pipefail
shopt -s nullglob
umask 022
export PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
SELF=$(readlink -f "${BASH_SOURCE[0]}")
HERE=${SELF%/*}

WAIT_S=300      # The timeout of a boot or a shutdown, allowing for sanitizers on a busy host.
GATEWAY=254     # the bridge's address in each /24
REBOOTED=133    # the exit status of systemd-nspawn when its machine asks for a reboot
# debian/rules gives these configuration files the mode 0600.
PRIVATE=(locksmithd.env consul-template.hcl skydns.env vulcand.env flanneld.env)
# All that a machine gets of the host's /etc: what programs need in order to run.
HOST_ETC=(alternatives ld.so.cache os-release debian_version protocols services pam.d login.defs ssl/openssl.cnf)
# These units are masked, because they would only make a boot slower.
MASKED=(console-getty.service getty.target ldconfig.service systemd-{hwdb-update,journal-catalog-update,firstboot}.service)
# LeakSanitizer needs ptrace, which the units forbid.
SANITIZER=ASAN_OPTIONS=detect_leaks=0
# sshd may have been unpacked rather than installed, because its package would start a server on the host.
SSHD=${PEER_OPENSSH_SERVER:-/usr/sbin/sshd}

usage() {
    cat <<'TEXT'
usage: stead-demo-machines VERB [ARGUMENT]...

  check [ssh]             say why this host cannot run machines, if it cannot
  usr DIR                 copy to DIR what stead's packages have in /usr
  up DIR [PID]            make a network without machines in DIR, which must be
                          new or empty; all is removed when process PID ends
                          (default: the caller)
  boot DIR NAME ADDRESS [--no-servers]
                          make a machine at ADDRESS/24 and boot it; stead-etcd
                          and stead-vault are enabled unless --no-servers;
                          with an ADDRESS such as fd00::1, it has only IPv6
  boot DIR NAME [ADDRESS] boot a machine that is off
  run DIR NAME COMMAND... run a command in it as root
  ssh DIR NAME            start OpenSSH's server on it; root on any such machine
                          can log in to the others by their addresses
  reboot DIR NAME         systemctl reboot, and wait until it is back
  wait DIR NAME [BOOT_ID] wait until it has booted, in another boot than BOOT_ID
  link DIR NAME down|up   pull its network cable, or plug it in
  poweroff DIR NAME       cut its power; its files stay
  destroy DIR NAME        cut its power and remove its files
  down DIR                remove all machines, the network and DIR
TEXT
}

die() {
    echo "stead-demo-machines: $*" >&2
    exit 1
}

# wait_until WHAT COMMAND...
wait_until() {
    local end=$((SECONDS + WAIT_S))
    until "${@:2}"; do
        [ $SECONDS -lt $end ] || die "not after $WAIT_S s: $1"
        sleep 0.05
    done
}

# ---- cgroups -----------------------------------------------------------------------------------

# The directories of this process in the hierarchies that systemd uses, that of version 2 first.
own_cgroups() {
    local top
    for top in /sys/fs/cgroup /sys/fs/cgroup/unified; do
        [ ! -e $top/cgroup.controllers ] || sed -n "s|^0::|$top|p" /proc/self/cgroup
    done
    sed -n 's|^[0-9]*:name=systemd:|/sys/fs/cgroup/systemd|p' /proc/self/cgroup
}

# join_cgroup NAME: moves this shell into that cgroup.
join_cgroup() {
    local top
    for top in "${CGROUPS[@]}"; do
        mkdir -p "$top/$1"
        echo 0 >"$top/$1/cgroup.procs"
    done
}

is_populated() { grep -qsx 'populated 1' "$1/cgroup.events"; }

# try_remove_cgroup NAME: kills the cgroup's processes, and fails while some are left.
try_remove_cgroup() {
    local top
    { echo 1 >"${CGROUPS[0]}/$1/cgroup.kill"; } 2>/dev/null || true
    for top in "${CGROUPS[@]}"; do
        find "$top/$1" -depth -type d -delete 2>/dev/null || [ ! -d "$top/$1" ] || return 1
    done
}

# find_init CGROUP: sets INIT to the process in it that is the first of a PID namespace.
find_init() {
    local pids
    { mapfile -t pids <"${CGROUPS[0]}/$1/cgroup.procs"; } 2>/dev/null || return 1
    for INIT in "${pids[@]}"; do
        ! grep -qsE '^NSpid:.*[0-9]\s1$' "/proc/$INIT/status" || return 0
    done
    return 1
}

# A keeper locks its cgroup. One that was killed along with all other processes leaves it behind, empty and unlocked.
remove_stale_cgroups() {
    local stale parents
    mapfile -t parents < <(own_cgroups)
    for stale in "${parents[0]}"/stead-machines-*; do
        if [ ! -d "$stale/keeper" ] || is_populated "$stale"; then continue; fi
        flock -n "$stale" find "${parents[@]/%//${stale##*/}}" -depth -type d -delete 2>/dev/null || true
    done
}

# ---- the image ---------------------------------------------------------------------------------

# What meson would install, as lines "SOURCE<tab>PATH BELOW THE PREFIX", after a line with the prefix.
files_of_build() {
    python3 - "$HERE" <<'PYTHON'
import json, os, sys
def info(name):
    with open(f"{sys.argv[1]}/../meson-info/intro-{name}.json") as file:
        return json.load(file)
prefix = next(option["value"] for option in info("buildoptions") if option["name"] == "prefix")
print(prefix)
for source, target in info("installed").items():
    # A symbolic link is listed by its name alone.
    print(os.path.join(sys.argv[1], source), os.path.relpath(target, prefix), sep="\t")
PYTHON
}

files_of_installation() {
    local prefix=${HERE%/*/stead/bin} path
    echo "$prefix"
    for path in "$prefix"/{bin/stead,libexec/stead,share/stead,lib/sysusers.d/stead-*,lib/systemd/system/{stead,rkt-}*}; do
        printf '%s\t%s\n' "$path" "${path#"$prefix"/}"
    done
}

# copy_stead USR
copy_stead() {
    local usr=$1 list prefix source path
    if [ -d "$HERE/../meson-info" ]; then list=$(files_of_build); else list=$(files_of_installation); fi
    prefix=${list%%$'\n'*}
    while IFS=$'\t' read -r source path; do
        # A build may be partial, and manuals are not needed.
        [[ -e $source && $path != share/@(doc|man)/* ]] || continue
        [ -d "$usr/${path%/*}" ] || mkdir -p "$usr/${path%/*}"
        cp -RPT --reflink=auto "$source" "$usr/$path"
    done <<<"${list#*$'\n'}"
    [[ -x $usr/bin/stead && -d $usr/share/stead/settings ]] || die "found no stead with its default settings beside $HERE"
    find "$usr/lib/systemd/system" -type f -exec sed -i -E "s#$prefix/(bin/stead|libexec/stead|share/doc/stead)#/usr/\1#g" {} +
}

make_usr() {
    local usr=$DIR/image/usr
    copy_stead "$usr"
    mkdir -p "$usr"/local/{bin,sbin} "$DIR/image/hidden"
    chmod -R go+rX "$usr"
    # A whiteout hides the host's /usr/local, which may hold settings and another stead.
    mknod "$DIR/image/hidden/local" c 0 0
}

# locksmithd reboots through logind, which needs the system bus. Its unit is in the package dbus, which would start one on the host.
add_system_bus() {
    local units=$DIR/image/usr/lib/systemd/system
    [ ! -e /usr/lib/systemd/system/dbus.service ] || return 0
    printf '%s\n' '[Unit]' Requires=dbus.socket '[Service]' \
        'ExecStart=/usr/bin/dbus-daemon --system --address=systemd: --nofork --nopidfile --systemd-activation' >"$units/dbus.service"
    mkdir -p "$units/multi-user.target.wants"
    ln -s ../dbus.service "$units/multi-user.target.wants/"
}

make_root() {
    local root=$DIR/image/root name
    mkdir -p "$root"/{usr,root,home,opt,srv,mnt,var/{lib,log/journal,tmp}} \
        "$root"/etc/{stead/pods,rkt/net.d,confd/{conf.d,templates},systemd/{system,system.conf.d}}
    chmod 1777 "$root/var/tmp"
    chmod 700 "$root/root"
    for name in /bin /sbin /lib*; do
        [ ! -L "$name" ] || cp -P "$name" "$root/"
    done
    for name in "${HOST_ETC[@]}"; do
        [ ! -e "/etc/$name" ] || cp -RP --parents "/etc/$name" "$root/"
    done
    # systemd-sysusers adds stead's users at the first boot.
    cp /usr/share/base-passwd/passwd.master "$root/etc/passwd"
    cp /usr/share/base-passwd/group.master "$root/etc/group"
    printf '%s\n' {passwd,group}': files systemd' 'hosts: files dns' >"$root/etc/nsswitch.conf"
    : >"$root/etc/resolv.conf"
    printf '[Manager]\nDefaultEnvironment=%s\n' $SANITIZER >"$root/etc/systemd/system.conf.d/sanitizer.conf"
    for name in "${MASKED[@]}"; do
        ln -s /dev/null "$root/etc/systemd/system/$name"
    done
    cp -R "$DIR/image/usr/share/stead/settings/." "$root/etc/stead/"
    chmod 600 "${PRIVATE[@]/#/$root/etc/stead/}"
}

# ---- the keeper --------------------------------------------------------------------------------

# start_of PID: prints the process's start time, which distinguishes it from a later process with the same PID. Prints nothing if it has
# ended.
start_of() {
    local stat fields
    { read -r stat <"/proc/$1/stat"; } 2>/dev/null || return 0
    read -ra fields <<<"${stat##*) }"
    [ "${fields[0]}" = Z ] || echo "${fields[19]}"
}

remove_all() {
    wait_until "the machines have ended" try_remove_cgroup ''
    rm -rf --one-file-system "$DIR"
}

# keep OWNER START: runs in a session of its own, so that it outlives an interrupt and cleans up after it.
keep() {
    trap remove_all EXIT
    exec 8<"${CGROUPS[0]}" 9<"$DIR"
    flock 8
    flock 9
    (
        join_cgroup keeper
        # The first process ignores SIGCHLD, so the kernel reaps the orphans that it inherits.
        # shellcheck disable=SC2016 # The shell within the namespaces expands it.
        exec unshare --net --pid --fork --kill-child --mount-proc bash -ec '
            mount -t tmpfs -o mode=755 none /run
            ip link set lo up
            ip link add switch address 02:00:00:00:00:01 up type bridge
            echo 1 >/proc/sys/net/ipv4/ip_forward
            : >"$0/ready"
            exec env --ignore-signal=CHLD sleep infinity' "$DIR"
    ) 8<&- 9<&- &
    while [ "$(start_of "$1")" = "$2" ] && kill -0 $! 2>/dev/null; do
        sleep 0.2
    done
}

in_keeper() {
    find_init keeper || die "$DIR is not up"
    nsenter --target "$INIT" --net --mount --pid "$@"
}

is_ready() {
    [ -d "$DIR" ] || die "the namespaces or the bridge could not be made"
    [ -e "$DIR/ready" ]
}

# ---- a machine ---------------------------------------------------------------------------------

# Sets ADDRESS, and the names that follow from it. The MAC stays the same, so that the neighbours' caches stay right.
read_address() {
    local bytes
    read -r ADDRESS <"$MACHINE/address"
    IFS=. read -ra bytes <<<"$ADDRESS"
    [[ $ADDRESS != *:* ]] || bytes=(0xfd "0x${ADDRESS:2:2}" 0 "${ADDRESS##*:}")
    printf -v LINK 'to-%02x%02x%02x%02x' "${bytes[@]}"
    printf -v MAC '02:01:%02x:%02x:%02x:%02x' "${bytes[@]}"
}

make_machine() {
    local unit etc=$MACHINE/root/etc
    mkdir "$MACHINE" "$MACHINE/usr"
    cp -a "$DIR/image/root" "$MACHINE/"
    echo "$NAME" >"$etc/hostname"
    printf '127.0.0.1 localhost\n::1 localhost\n127.0.1.1 %s\n' "$NAME" >"$etc/hosts"
    tr -d - </proc/sys/kernel/random/uuid >"$etc/machine-id"
    mkdir "$etc/systemd/system/multi-user.target.wants"
    for unit; do
        ln -s "/usr/lib/systemd/system/$unit.service" "$etc/systemd/system/multi-user.target.wants/"
    done
}

# Runs one boot of a machine, in a fresh network namespace as after a real boot. Returns the status of systemd-nspawn.
run_nspawn() {
    local gateway=${ADDRESS%.*}.$GATEWAY suffix=24 status=0 counters=()
    # The programs of a build that measures coverage count in files of the host's /dev/shm.
    [ ! -e "$HERE/../coverage/programs.json" ] || counters=(--bind=/dev/shm)
    [[ $ADDRESS != *:* ]] || gateway=${ADDRESS%:*}:$GATEWAY suffix='64 nodad'
    ip netns add machine &&
        ip -batch - <<<"address replace $gateway/$suffix dev switch" &&
        ip link add "$LINK" up master switch type veth peer name eth0 address "$MAC" netns machine &&
        printf '%s\n' "address add $ADDRESS/$suffix dev eth0" 'link set eth0 up' "route add default via $gateway" |
        ip -n machine -batch - || return
    # Pods need more capabilities than a container has by default, bpf(2) for their list of devices, and /proc/sys/net.
    # Services restrict themselves with Landlock, which systemd-nspawn 252 forbids by default.
    (
        join_cgroup "$NAME.machine/boot"
        export SYSTEMD_NSPAWN_UNIFIED_HIERARCHY=1 SYSTEMD_NSPAWN_API_VFS_WRITABLE=network
        exec systemd-nspawn --boot --quiet --directory="$MACHINE/root" --machine="$NAME" \
            --network-namespace-path=/run/netns/machine --register=no --keep-unit --link-journal=no --console=read-only \
            --resolv-conf=off --timezone=off --settings=no --capability=CAP_IPC_LOCK,CAP_BPF,CAP_NET_ADMIN \
            --system-call-filter="bpf landlock_create_ruleset landlock_add_rule landlock_restrict_self" \
            "${counters[@]}" systemd.unit=multi-user.target
    ) || status=$?
    ip link delete "$LINK"
    ip netns delete machine
    wait_until "$NAME has ended" try_remove_cgroup "$NAME.machine/boot"
    return $status
}

# Runs while the machine is on, within the keeper's namespaces and a mount namespace of its own.
power() {
    local status=$REBOOTED
    read_address
    mount -t tmpfs -o mode=755 none /run
    cd "$DIR"
    # With the option volatile, unmounting the overlay does not sync the host's whole file system. That option needs a new work directory
    # each time.
    rm -rf --one-file-system "$NAME/work"
    mkdir "$NAME/work"
    mount -t overlay -o "lowerdir=image/usr:image/hidden:/usr,upperdir=$NAME/usr,workdir=$NAME/work,volatile" usr "$NAME/root/usr"
    while [ $status = $REBOOTED ]; do
        status=0
        run_nspawn || status=$?
    done
}

is_on() { is_populated "${CGROUPS[0]}/$NAME.machine"; }

# Sets ENTER to the words that run a command in the machine, and in its cgroup, where rkt makes those of pods. The cgroup is
# joined from outside the cgroup namespace, since a host that delegates by namespaces allows nothing else.
# A shell waits for the command. nsenter would stop itself when a shutdown stops all processes, and the machine could never end.
find_machine() {
    local payload=$NAME.machine/boot/payload
    find_init "$payload/init.scope" || return 1
    # shellcheck disable=SC2016 # The shell within the machine expands it.
    ENTER=(nsenter --target "$INIT" --pid --no-fork sh -c '"$@"; exit $?' sh
        sh -ec 'mkdir -p "$0"; echo 0 >"$0/cgroup.procs"; exec "$@"'
        "${CGROUPS[0]}/$payload/commands.scope" nsenter --target "$INIT" --mount --uts --ipc --net --cgroup --root --wd
        env -i PATH="$PATH" HOME=/root USER=root LC_ALL=C.UTF-8 TERM="${TERM:-dumb}" "$SANITIZER")
}

# has_booted OLD_BOOT_ID. multi-user.target does not wait for stead-etcd, which may need other machines to become ready.
has_booted() {
    is_on || die "$NAME is off; its console ends with:"$'\n'"$(tail -n 15 "$MACHINE/console")"
    # shellcheck disable=SC2016 # The shell within the machine expands it.
    find_machine && "${ENTER[@]}" sh -ec '[ "$(cat /proc/sys/kernel/random/boot_id)" != "$0" ]
        systemctl --quiet is-active multi-user.target' "$1" </dev/null 2>/dev/null
}

# ---- verbs -------------------------------------------------------------------------------------

verb_check() {
    local program group why
    [ "$(id -u)" = 0 ] || die "machines need root"
    for program in systemd-nspawn:systemd-container /usr/lib/systemd/systemd:systemd ip:iproute2 nsenter:util-linux \
        dbus-daemon:dbus-daemon /bin/kill:procps; do
        command -v "${program%:*}" >/dev/null || die "machines need ${program%:*}: apt-get install ${program#*:}"
    done
    [ -e /usr/share/dbus-1/system.conf ] || die "machines need a system bus: apt-get install dbus-system-bus-common"
    [ -L /bin ] || die "machines need a host whose /bin is a link into /usr"
    group=$(own_cgroups | sed -n 1p)
    [ -e "$group/cgroup.controllers" ] || die "machines need version 2 of cgroups"
    group=$(mktemp -d "$group/stead-check-XXXXXX" 2>/dev/null) || die "machines need cgroups that can be written"
    why=$([ -e "$group/cgroup.kill" ] || echo "machines need Linux 5.14")
    rmdir "$group"
    [ -z "$why" ] || die "$why"
    why=$(unshare --net --pid --fork --mount-proc sh -ec 'mount -t tmpfs none /run; cd /run; mkdir upper work usr
        mount -t overlay -o lowerdir=/usr,upperdir=upper,workdir=work usr usr
        ip link add switch type bridge; ip link add one type veth peer name two' 2>&1) ||
        die "machines need namespaces, overlayfs, bridges and veth: ${why%%$'\n'*}"
}

check_ssh() {
    [ -x /usr/bin/ssh ] || die "logins need ssh: apt-get install openssh-client"
    [ -x "$SSHD" ] || die "logins need sshd: apt-get install openssh-server, or name an unpacked one in PEER_OPENSSH_SERVER"
}

# All machines of a network share one host key and one key of root's, so a new machine is known at once.
make_ssh_keys() {
    local key
    for key in host id_ed25519; do
        [ -e "$DIR/image/$key" ] || ssh-keygen -q -t ed25519 -N '' -C '' -f "$DIR/image/$key"
    done
}

verb_ssh() {
    local root=$MACHINE/root part
    check_ssh
    { flock 7 && make_ssh_keys; } 7<"$DIR/image"
    install -d -m 700 "$root/root/.ssh"
    install -m 600 "$DIR/image/id_ed25519" "$root/root/.ssh/"
    cp "$DIR/image/id_ed25519.pub" "$root/root/.ssh/authorized_keys"
    install -D -m 600 "$DIR/image/host" "$root/etc/ssh/ssh_host_ed25519_key"
    echo "* $(<"$DIR/image/host.pub")" >"$root/etc/ssh/ssh_known_hosts"
    # The default key exchange takes a tenth of a second of CPU on each side.
    printf '%s\n' 'HostKey /etc/ssh/ssh_host_ed25519_key' 'PasswordAuthentication no' 'KbdInteractiveAuthentication no' \
        'KexAlgorithms curve25519-sha256' "SetEnv $SANITIZER" >"$root/etc/ssh/sshd_config"
    install -D "$SSHD" "$root/opt/ssh/sshd"
    # From OpenSSH 9.8 on, the server consists of several programs.
    for part in "${SSHD%/sbin/*}"/lib/openssh/sshd-*; do
        install "$part" "$root/opt/ssh/"
        echo "Sshd${part##*-}Path /opt/ssh/${part##*/}" >>"$root/etc/ssh/sshd_config"
    done
    # Without this line, nss-systemd says that root is locked.
    grep -q ^root: "$root/etc/shadow" || echo 'root:*:::::::' >>"$root/etc/shadow"
    grep -q ^sshd: "$root/etc/passwd" || echo 'sshd:*:99:65534::/run/sshd:/usr/sbin/nologin' >>"$root/etc/passwd"
    printf '%s\n' '[Service]' Type=notify RuntimeDirectory=sshd KillMode=process 'ExecStart=/opt/ssh/sshd -D' \
        '[Install]' WantedBy=multi-user.target >"$root/etc/systemd/system/ssh.service"
    verb_run systemctl --quiet enable --now ssh
}

verb_up() {
    local owner=${1:-$PPID} start
    start=$(start_of "$owner")
    [[ $owner =~ ^[0-9]+$ && -n $start ]] || die "there is no process '$owner'"
    verb_check
    mkdir -p "$DIR"
    [ -z "$(ls -A "$DIR")" ] || die "$DIR is not empty"
    chmod 700 "$DIR"
    remove_stale_cgroups
    own_cgroups | sed "s|/*\$|/stead-machines-$(</proc/sys/kernel/random/uuid)|" >"$DIR/cgroups"
    mapfile -t CGROUPS <"$DIR/cgroups"
    trap remove_all EXIT
    mkdir "${CGROUPS[@]}"
    make_usr
    add_system_bus
    make_root
    setsid --fork "$SELF" _keep "$DIR" "$owner" "$start" </dev/null &>"$DIR/log"
    wait_until "the network is there" is_ready
    trap - EXIT
}

verb_boot() {
    local word address='' servers=(stead-etcd stead-vault) byte='(0|[1-9][0-9]?|1[0-9][0-9]|2[0-4][0-9]|25[0-5])' other
    for word; do
        if [ "$word" = --no-servers ]; then
            [ ! -d "$MACHINE" ] || die "--no-servers is for a new machine, and $NAME exists"
            servers=()
        elif [[ $word =~ ^(($byte\.){3}|fd[0-9a-f]{2}::)$byte$ && ${word##*[.:]} != @(0|$GATEWAY|255) ]]; then
            address=$word
        else
            die "'$word' is no IPv4 address that ends in 1 to $((GATEWAY - 1)), nor one such as fd00::1"
        fi
    done
    ! is_on || die "$NAME is on already"
    if [ -n "$address" ]; then
        for other in "$DIR"/*/address; do
            [[ $other = "$MACHINE/address" || $(<"$other") != "$address" ]] || die "$address is taken: $other"
        done
        [ -d "$MACHINE" ] || make_machine "${servers[@]}"
        echo "$address" >"$MACHINE/address"
    fi
    [ -e "$MACHINE/address" ] || die "$NAME is new and needs an address"
    # Cleans up what a power cut or a shutdown has left of the last boot.
    verb_poweroff
    (
        join_cgroup "$NAME.machine/power"
        in_keeper unshare --mount setsid --fork "$SELF" _power "$DIR" "$NAME" </dev/null &>>"$MACHINE/console"
    )
    verb_wait
}

verb_wait() { wait_until "$NAME has booted" has_booted "${1:-none}"; }

verb_run() {
    find_machine || die "$NAME is not running"
    exec "${ENTER[@]}" "$@"
}

verb_reboot() {
    local boot_id
    boot_id=$(verb_run cat /proc/sys/kernel/random/boot_id)
    # The shutdown may kill systemctl before it has ended.
    (verb_run systemctl reboot) || [ $? -gt 128 ]
    verb_wait "$boot_id"
}

verb_link() {
    [[ $1 = @(up|down) ]] || die "a link is up or down, not '$1'"
    read_address
    in_keeper ip link set "$LINK" "$1"
}

# The network link is removed first, because a machine without power does not close its connections.
verb_poweroff() {
    read_address
    [ -d "${CGROUPS[0]}/$NAME.machine" ] || return 0
    { echo 1 >"${CGROUPS[0]}/$NAME.machine/power/cgroup.kill"; } 2>/dev/null || true
    in_keeper ip link delete "$LINK" 2>/dev/null || true
    wait_until "$NAME has ended" try_remove_cgroup "$NAME.machine"
}

verb_destroy() {
    verb_poweroff
    rm -rf --one-file-system "$MACHINE"
}

# The keeper cleans up when its namespaces end, and holds its lock until then. If it was killed, that is done here.
verb_down() {
    exec 9<"$DIR"
    wait_until "the machines have ended" try_remove_cgroup ''
    flock 9
    remove_all
}

main() {
    local verb=${1:-}
    case $verb:$# in
    -h:1 | --help:1) usage && return ;;
    check:1) verb_check; return ;;
    check:2) verb_check; check_ssh; return ;;
    usr:2) copy_stead "$2"; return ;;
    up:[23] | down:2 | _keep:4 | boot:[345] | wait:[34] | link:4 | ssh:3 | reboot:3 | poweroff:3 | destroy:3 | _power:3) ;;
    *) [[ $verb = run && $# -ge 4 ]] || { usage >&2 && exit 3; } ;;
    esac
    DIR=$(readlink -m "$2")
    if [ "$verb" = up ]; then
        verb_up "${@:3}"
        return
    fi
    [[ $verb != down || -e $DIR ]] || return 0
    grep -qs /stead-machines- "$DIR/cgroups" || die "$DIR was not made by 'up'"
    mapfile -t CGROUPS <"$DIR/cgroups"
    case $verb in
    down) verb_down ;;
    _keep) keep "${@:3}" ;;
    *)
        NAME=$3 MACHINE=$DIR/$3
        [[ $NAME =~ ^[a-z0-9][a-z0-9-]{0,62}$ && $NAME != @(image|cgroups|ready|log) ]] || die "'$NAME' cannot name a machine"
        [[ $verb = boot || -e $MACHINE/address ]] || die "there is no machine $NAME"
        if [ "$verb" = _power ]; then power; else "verb_$verb" "${@:4}"; fi
        ;;
    esac
}

main "$@"
