#!/usr/bin/env bash
#
# stead-demo: each part of stead does its main job on real input, one after the other, and cleans up. Exit status 0
# when every check of every part held.
#
# usage: stead demo [etcd|vault|rkt|tools|net] [--keep]

HERE=$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")

case ${1:-} in
etcd | vault | rkt | tools | net) exec "$HERE/stead-demo-$1" "${@:2}" ;;
'' | --keep) ;;
-h | -help | --help)
    cat <<'TEXT'
usage: stead demo [etcd|vault|rkt|tools|net] [--keep]

Shows each part, or the one that is named, on real input in a temporary
directory. It checks every answer, and removes what it made unless --keep is
given. The parts rkt and net need root.
TEXT
    exit 0
    ;;
*)
    echo "stead demo: there is no part '$1'; choose etcd, vault, rkt, tools or net" >&2
    exit 3
    ;;
esac

failed=0
"$HERE/stead-demo-etcd" "$@" || failed=1
"$HERE/stead-demo-vault" "$@" || failed=1
"$HERE/stead-demo-rkt" "$@" || failed=1
"$HERE/stead-demo-tools" "$@" || failed=1
"$HERE/stead-demo-net" "$@" || failed=1
exit $failed
