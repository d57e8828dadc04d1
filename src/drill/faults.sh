#!/bin/sh
# The checks, causes and undos of the table in fault_types.c, which fault_types.h explains. The controller appends the call of one
# function, and the target runs the whole as root with `sh -eu`. A stored undo thus needs nothing of the release that fires it.
# Lists of units and of processes are split into words on purpose, and `A && B || fail` means that both must hold.
# shellcheck disable=SC2013,SC2015,SC2046,SC2086

# On the controller's own machine, its variables could otherwise point stead's tools at another
# server. The PATH is that of a deferred command, so that a check finds the same programs as the undo will. In a list of units,
# systemctl quotes a name that has a backslash, which `related` reverses.
export LC_ALL=C PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
unset $(env | sed -nE 's/^((VAULT|ETCDCTL|STEAD_CLIENT)_[A-Z_]*)=.*/\1/p')
fail() { echo "$*" >&2; exit 1; }
need() { command -v "$1" >/dev/null || fail "the machine lacks the program $1"; }
show() { systemctl show --value -p "$1" -- "$2"; }
related() { list=$(systemctl show --value -p "$1" -- $2) && printf '%s\n' "$list" | tr -d '"' | tr -s "\\\\"; }

# The tools of a worker reach the servers' vaults, and those of any machine may be set up so.
vault_check_own() {
    ! grep -s '^[^#]*VAULT_ADDR=' /etc/stead/client.env | grep -qvE '//(127[.]0[.]0[.]1|localhost):8200' ||
        fail 'VAULT_ADDR in /etc/stead/client.env is not 127.0.0.1:8200, so it may be the vault of another machine'
}

# Sets $units to the active units that a fault could end.
units_active() {
    units=$(systemctl list-units --plain --full --no-legend --state=active,reloading -t service,socket,timer,path)
    units=$(printf '%s\n' "$units" | sed 's/^ *//; s/ .*//; /^stead-deferred-/d' | tr '\n' ' ')
}
# Prints them on one line. Those that end by themselves when they are idle or done have a "?" in front, and so has one that has
# just ended, since systemd forgets what had started it. Without systemd it prints nothing.
units_before() {
    [ -d /run/systemd/system ] || exit 0
    units_active
    facts=$(systemctl show -p Id,ActiveState,BusName,TriggeredBy,Transient,StopWhenUnneeded,RemainAfterElapse -- $units)
    printf '%s\n\n' "$facts" | while read -r line; do
        case $line in Id=user@* | Id=user-runtime-dir@* | BusName=?* | TriggeredBy=?* | Transient=yes) mark='?' ;; esac
        case $line in StopWhenUnneeded=yes | RemainAfterElapse=no | ActiveState=inactive | ActiveState=deactivating) mark='?' ;; esac
        case $line in Id=*) id=${line#Id=} ;; '') printf '%s ' "${mark:-}$id"; mark= ;; esac
    done
    echo
}
# Takes that line after the undo. Prints a line with the units that are down, and one with those that systemd is still to start.
# It starts none, since a failover or a person may have stopped them.
units_after() {
    set -f
    units_active
    down='' waiting=''
    for word in $1; do
        unit=${word#[?]}
        case " $units " in *" $unit "*) continue ;; esac
        jobs=$(systemctl list-jobs --full --no-legend | tr -s ' ')
        state=$(show ActiveState "$unit")
        case $jobs in *" $unit start "* | *" $unit restart "*) state=activating ;; *" $unit stop "*) state=inactive ;; esac
        case $state,$(show Restart "$unit") in
        active,* | reloading,*) ;;
        failed,*) down="$down $unit" ;;
        inactive,* | deactivating,no) [ "$word" != "$unit" ] || down="$down $unit" ;;
        *) waiting="$waiting $unit" ;;
        esac
    done
    printf '%s\n' "${down# }" "${waiting# }"
}

# A service. The check takes its name, and prints the name of its unit.
service_check() {
    [ -d /run/systemd/system ] || fail 'the machine does not run systemd'
    unit=$(show Id "$1")
    case $unit in
    stead-deferred-* | dbus* | ssh[.@]* | sshd[.@]* | dropbear[.@]*) fail "undoing a fault depends on $unit" ;;
    *.service) ;;
    *) fail "$unit is not a service" ;;
    esac
    [ "$(show SubState "$unit")" = running ] || fail "$unit is not running"
    ! grep -qF "/$unit" /proc/self/cgroup || fail "the drill itself runs in $unit"
    echo "$unit"
}
# systemd would also stop the units that the properties $1 of $units list, and the undo would not start them. A stop is passed on
# through units that are not active, too.
unit_check_dependents() {
    seen=$units next=$units
    while [ -n "$next" ]; do
        others=$(related "$1" "$next") next=
        for other in $others; do
            case " $seen " in *" $other "*) continue ;; esac
            ! systemctl -q is-active -- "$other" || fail "$other would end with $unit, and not be started again"
            seen="$seen $other" next="$next $other"
        done
    done
}
# A socket, path or timer would start the service again, so it is stopped too. This prints them and the service as one word.
unit_check_triggers() {
    units=$unit
    for other in $(related TriggeredBy "$unit"); do
        systemctl -q is-active -- "$other" || continue
        [ "$(show CanStart "$other") $(show Transient "$other")" = 'yes no' ] ||
            fail "$other would have to stop with $unit, and could not be started again"
        units="$other $units"
    done
    for other in $(related UpheldBy "$units"); do
        ! systemctl -q is-active -- "$other" || fail "$other would start $unit again at once"
    done
    printf '%s\n' "$units"
}
unit_check_kill() { units=$unit; unit_check_dependents BoundBy,PropagatesStopTo; }
service_check_stop() {
    service_check "$@"
    unit_check_triggers
    unit_check_restart
    unit_check_dependents RequiredBy,RequisiteOf,BoundBy,ConsistsOf,PropagatesStopTo
}
service_check_kill() { service_check "$@"; unit_check_restart; unit_check_kill; }
unit_check_restart() {
    [ "$(show CanStart "$unit")" = yes ] && [ "$(show Transient "$unit")" = no ] ||
        fail "$unit could not be started again"
    case $unit in stead-vault.service | vault.service)
        vault_check_own
        ! systemctl -q is-active stead-vault || [ "$unit" = stead-vault.service ] || fail "nothing would unseal $unit"
        stead vault status >/dev/null || fail "'stead vault status' does not say that vault is unsealed"
        echo seals-vault
    esac
}
# The undo would also wake a process that something else has stopped.
check_awake() { ! grep -qs '^State:.T' "/proc/$pid/status" || fail "$1 is frozen already"; }
service_check_freeze() { service_check "$@"; pid=$(show MainPID "$unit"); check_awake "$@"; }
# With KillMode=none, systemd calls a service stopped whose process lives on.
service_stop() {
    pid=$(show MainPID "$1")
    systemctl stop -- $2
    for _ in $(seq 30); do
        systemctl -q is-active -- $2 || grep -qs '^State:.[^ZX]' "/proc/$pid/status" || exit 0
        sleep 0.1
    done
    fail "$1 still runs after it was stopped"
}
# The undo must not take a unit for running whose end systemd has yet to notice.
unit_remember() { run=$(show InvocationID "$1"); }
unit_await_end() {
    for _ in $(seq 100); do
        [ "$(show InvocationID "$1") $(show SubState "$1")" = "$run running" ] || break
        sleep 0.1
    done
}
service_kill() {
    unit_remember "$@"
    systemctl kill -s KILL -- "$1" || [ "$(show MainPID "$1")" = 0 ]
    unit_await_end "$@"
    [ "$(show InvocationID "$1") $(show SubState "$1")" != "$run running" ] || fail "$1 still runs after SIGKILL"
}
service_freeze() { systemctl kill -s STOP -- "$1"; }
# systemd's watchdog kills a frozen service.
service_thaw() {
    systemctl kill -s CONT -- "$1" || [ "$(show MainPID "$1")" = 0 ]
    [ "$(show Result "$1")" = watchdog ] || exit 0
    service_start "$@"
}
# Runs its arguments whenever vault says that it is sealed.
vault_await_unsealed() {
    for _ in $(seq 80); do
        if stead vault status >/dev/null 2>&1; then exit 0; elif [ $? = 2 ]; then "$@"; fi
        sleep 1
    done
    fail "vault is still sealed: type 'stead unseal', or bring back its key service if it has one"
}
# A member of etcd runs, but does not become ready, while the others are away. A start may wait for RestartSec to pass, which a
# restart does not.
service_start() {
    systemctl reset-failed -- "$1" 2>/dev/null || true
    case $(show SubState "$1") in auto-restart) verb=restart ;; *) verb=start ;; esac
    timeout 20 systemctl $verb -- "$1" || [ $? = 124 ]
    systemctl -q is-active -- "$1" || show MainPID,ControlPID "$1" | grep -qvx 0 || fail "$1 has not started"
    case $* in *' seals-vault') ;; *) exit 0 ;; esac
    vault_await_unsealed true
}
# systemd refuses to start a socket whose service somebody has started without it.
service_start_with_triggers() {
    lost=
    for other in ${2%"$1"}; do
        case $other,$(show ActiveState "$other"),$(show CanStart "$other") in *.socket,inactive,yes) systemctl stop -- "$1" || true ;; esac
        timeout 20 systemctl start -- "$other" || lost=$other
    done
    (service_start "$@")
    [ -z "$lost" ] || fail "$lost has not started"
}

# A worker passes these ports on to the servers, so the service has to run on the machine itself.
etcd_is_leader() {
    systemctl -q is-active stead-etcd || exit 0
    status=$(stead etcdctl --endpoints=127.0.0.1:2379 endpoint status -w fields)
    field() { echo "$status" | sed -n "s/^\"$1\" : //p"; }
    [ "$(field Leader)" != "$(field MemberID | grep .)" ] || [ -z "$status" ] || echo leader
}
vault_is_leader() {
    systemctl -q is-active stead-vault || exit 0
    vault_check_own
    status=$(stead vault status -format=json) || [ $? = 2 ]
    case $status in *'"is_self": true'*) echo leader ;; esac
}

# Prints a line for each of the addresses whose vault is unsealed, or "auto" if ours needs no keys.
vault_count_unsealed() {
    case $(stead vault status -format=json 2>/dev/null) in
    *'"recovery_seal": true'*) echo auto; exit ;;
    esac
    systemctl -q is-active stead-fleet || exit 0
    export VAULT_CACERT=/etc/stead/pki/ca.pem
    for host; do
        case $host in *:*) host=[$host] ;; esac
        ! timeout 5 stead vault status -address="https://$host:8200" >/dev/null 2>&1 || echo unsealed
    done
}

# The token comes on the standard input. The fleet's agent unseals only a vault that has restarted. The undo restarts only the
# process that was sealed, and only if that says so, since any further restart could seal a good vault, or drop the keys that a
# person is typing.
vault_check_seal() { service_check "$@"; show InvocationID "$unit"; unit_check_restart; }
vault_seal() { VAULT_TOKEN=$(cat) stead vault operator seal; }
vault_unseal() { systemctl start --no-block -- "$1"; vault_await_unsealed restart_if_same_run "$@"; }
restart_if_same_run() { [ "$(show InvocationID "$1")" != "$2" ] || systemctl restart -- "$1"; }

# A pod. Its first process is known by its id and its start time, since an id may be used again.
stat_field() { sed 's/.*) //' "/proc/$1/stat" 2>/dev/null | cut -d ' ' -f "$2"; }
is_alive() { [ "$(stat_field "$1" 20)" = "$2" ]; }
signal_tree() {
    kill "-$1" "$2" 2>/dev/null || return 0
    for child in $(grep -ls "^PPid:.$2\$" /proc/[0-9]*/status | cut -d / -f 3); do
        signal_tree "$1" "$child"
    done
}
pod_find() {
    status=$(stead rkt status "$1")
    pid=$(echo "$status" | sed -n 's/^pid=//p')
    echo "$status" | grep -qx state=running && [ "${pid:-0}" -gt 1 ] || fail "the pod $1 is not running"
    parent=$(stat_field "$pid" 2)
    ! readlink "/proc/$pid/exe" "/proc/$parent/exe" | grep -q stage1-kvm ||
        fail 'a pod in a virtual machine is not supported'
}
pod_print() { echo "$pid"; stat_field "$pid" 20; }
pod_check_freeze() { pod_find "$@"; check_awake "$@"; pod_print; }
pod_check_kill() {
    pod_find "$@"
    unit=$(sed -nE 's|.*/system.slice/(.*/)?([^/]*[.]service)(/.*)?$|\2|p' "/proc/$parent/cgroup" | head -n 1)
    [ -n "$unit" ] && { [ "$(show MainPID "$unit")" = "$parent" ] || show ExecStart "$unit" | grep -qw rkt; } &&
        [ "$(show Transient "$unit")" = no ] || fail "no service would start the pod $1 again"
    unit_check_kill
    echo "$unit"
    pod_print
}
pod_kill() {
    unit_remember "$@"
    is_alive "$2" "$3" || fail 'the pod has ended'
    kill -KILL "$2"
    unit_await_end "$@"
}
pod_freeze() { is_alive "$1" "$2" || fail 'the pod has ended'; signal_tree STOP "$1"; }
pod_thaw() { ! is_alive "$1" "$2" || signal_tree CONT "$1"; }

# A link. The check takes the target and the addresses of the peers. It prints the address and the port of the controller's ssh,
# which sudo hides from our own environment, and then the peers.
link_check() {
    need nft
    nft list tables >/dev/null
    pid=$$ ssh=
    while [ -z "$ssh" ] && [ "${pid:-0}" -gt 1 ]; do
        ssh=$(tr '\0' '\n' 2>/dev/null <"/proc/$pid/environ" | sed -n 's/^SSH_CONNECTION=//p')
        pid=$(sed -n 's/^PPid:.//p' "/proc/$pid/status")
    done
    [ -n "$ssh" ] || [ "$1" = local:// ] || fail 'the address of the controller is unknown, so it would be cut off'
    client=${ssh:-none} port=${ssh:-none}
    shift
    own=0
    for peer; do case $(ip route get "$peer" 2>/dev/null) in local*) own=$((own + 1)) ;; *) break ;; esac; done
    [ $# = 0 ] || [ $own != $# ] || fail 'the peers are addresses of the machine itself, so nothing would be cut'
    printf '%s\n' "${client%%[ %]*}" "${port##* }" "$@"
}
link_cut() {
    client=$1 port=$2
    shift 2
    family() { case $1 in *:*) echo ip6 ;; *) echo ip ;; esac; }
    chain() {
        echo "chain $1 { type filter hook $1 priority -350; $2 lo accept"
        echo 'icmpv6 type { nd-neighbor-solicit, nd-neighbor-advert, nd-router-advert } accept'
        [ "$client" = none ] || echo "$(family "$client") $3 $client tcp $4 $port accept"
        for peer in $peers; do echo "$(family "$peer") $3 $peer drop"; done
        [ -n "$peers" ] || echo drop
        echo '}'
    }
    peers=$*
    printf '%s\n' "table inet $0 {" "$(chain prerouting iif saddr dport)" \
        "$(chain postrouting oif daddr sport)" '}' | nft -f -
}
link_restore() { nft "add table inet $0; delete table inet $0"; }

# A disk. The check takes a directory and a size in bytes. It prints both, the mount point and the directory's inode.
disk_check() {
    need fallocate
    [ -d "$1" ] || fail "there is no directory $1"
    [ "$(realpath -- "$1" | wc -l)" = 1 ] || fail "$1 leads to a name with a line end"
    dir=$(realpath -- "$1")
    printf '%s\n' "$dir" "$2" "$(stat -c %m "$dir")" "$(stat -c %i "$dir")"
    case $(stat -f -c %T "$dir") in
    tmpfs) ;;
    nfs* | cifs | smb* | ceph | fuse* | v9fs | gfs* | ocfs2 | lustre) fail "other machines may share $1" ;;
    *) echo persistent ;;
    esac
}
# The file is allocated through its descriptor, because others may write to the directory.
disk_fill() {
    umask 077
    set -C
    exec 4>"$1/.$0"
    block=$(stat -f -c %S "$1") size=0 step=$2
    while free=$(($(stat -f -c %a "$1") * block)); do
        [ "$step" -le "$free" ] || step=$free
        [ "$step" -le $(($2 - size)) ] || step=$(($2 - size))
        [ "$step" -ge "$block" ] || break
        if why=$(fallocate -o "$size" -l "$step" /proc/self/fd/4 2>&1); then size=$((size + step)); continue; fi
        case $why in *'No space'* | *[Qq]uota*) step=$((step / 2)) ;; *) fail "the disk could not be filled: $why" ;; esac
    done
    [ "$size" -gt 0 ] || [ "$free" = 0 ] || fail "nothing could be allocated: ${why:-}"
}
# The file is sought by its name, which no other has, if its directory has been moved or replaced.
disk_free() {
    [ "$(stat -c %m "$3")" = "$3" ] || [ "${5:-}" != persistent ] || fail "$3 is not mounted"
    rm -f -- "$1/.$0"
    [ "$(stat -c %i "$1" 2>/dev/null)" = "$4" ] ||
        timeout 100 find "$3" -xdev -type f -name ".$0" -delete -quit || true
}
