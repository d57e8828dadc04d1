#!/bin/sh
# ssh_host.sh STEP ARGUMENT...: what `stead join --ssh` runs as root on a host. Tokens and packages come on standard input.
set -eu
export DEBIAN_FRONTEND=noninteractive PATH="$PATH:/usr/sbin:/sbin"

die() {
    echo "$*" >&2
    exit 1
}

# An interrupted installation leaves packages that are unpacked, but not configured.
is_installed() {
    stead join --help >/dev/null 2>&1 && ! dpkg-query -W -f '${db:Status-Abbrev}\n' 'stead*' 2>/dev/null | grep -q '^i[^in]'
}

apt_install() {
    apt-get -qq -o DPkg::Lock::Timeout=300 -o Dpkg::Use-Pty=0 -o Dpkg::Options::=--force-confold install --no-remove "$@" </dev/null
}

# A repository that fails matters only if the installation needs it, which then says so.
apt_update() { apt-get -qq update </dev/null || true; }

# check SERVER PORT [PACKAGE...]: the packages are those that apt has to find.
step_check() {
    [ -d /run/systemd/system ] || die "systemd does not run there"
    if is_installed; then
        stead join --dry-run "$1" - >/dev/null
    else
        command -v apt-get >/dev/null || die "it has neither stead nor apt-get"
        # shellcheck disable=SC2016 # bash expands it.
        timeout 10 bash -c ': </dev/tcp/$0/$1' "$1" "$2" 2>/dev/null || die "it cannot connect to port $2 of $1"
        shift 2
        if [ $# != 0 ] && ! apt_install --simulate "$@" >/dev/null 2>&1; then
            apt_update
            apt_install --simulate "$@" >/dev/null || die "its apt cannot install stead: add a repository, or give --packages"
        fi
        echo "stead-needs=$(dpkg --print-architecture)"
    fi
    # A machine that has begun to join has its name, which need not be the host's.
    [ -e /var/lib/stead-fleet/machine.json ] || echo "stead-name=$(uname -n | cut -d. -f1)"
    echo "stead-boot=$(cat /proc/sys/kernel/random/boot_id)"
}

# install [PACKAGE...]: without names, it reads an archive of .deb files.
step_install() {
    if [ $# = 0 ]; then
        directory=$(mktemp -d /var/tmp/stead-packages-XXXXXX)
        trap 'rm -r "$directory"' EXIT
        trap 'exit 1' HUP PIPE TERM
        tar -x --no-same-owner -C "$directory"
        chmod -R go=rX "$directory"
        set -- "$directory"/*.deb
    fi
    apt_update
    apt_install "$@"
}

step_join() { stead join "$1" -; }

step=step_$1
shift
"$step" "$@"
