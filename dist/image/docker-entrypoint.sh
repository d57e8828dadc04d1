#!/usr/bin/dumb-init /bin/sh
# shellcheck shell=dash
#
# The entry point of vault's image. It takes the arguments and variables of HashiCorp's: a command of vault, or another program.
set -e
ulimit -c 0

# at_interface NAME URL: the URL with that interface's first IPv4 address as its host.
at_interface() {
    address=$(ip -o -4 address show dev "$1" | awk '{ sub("/.*", "", $4); print $4; exit }')
    echo "${2%%://*}://${address:?$1 has no IPv4 address}:${2##*:}"
}

if [ -n "$VAULT_REDIRECT_INTERFACE" ]; then
    VAULT_REDIRECT_ADDR=$(at_interface "$VAULT_REDIRECT_INTERFACE" "${VAULT_REDIRECT_ADDR:-http://:8200}")
fi
if [ -n "$VAULT_CLUSTER_INTERFACE" ]; then
    VAULT_CLUSTER_ADDR=$(at_interface "$VAULT_CLUSTER_INTERFACE" "${VAULT_CLUSTER_ADDR:-https://:8201}")
fi
export VAULT_REDIRECT_ADDR VAULT_CLUSTER_ADDR
[ -z "$VAULT_LOCAL_CONFIG" ] || printf '%s\n' "$VAULT_LOCAL_CONFIG" >/vault/config/local.json

case $1 in
vault) shift ;;
server)
    shift
    export VAULT_DEV_LISTEN_ADDRESS="${VAULT_DEV_LISTEN_ADDRESS:-0.0.0.0:8200}"
    set -- server -config=/vault/config "$@"
    ;;
-* | "") ;;
*) vault "$1" -help 2>&1 | grep -qF "Usage: vault $1" || exec "$@" ;;
esac
[ "$(id -u)" = 0 ] || exec vault "$@"

for directory in /vault/config /vault/file /vault/logs; do
    if [ -z "$SKIP_CHOWN" ] && [ "$(stat -c %U $directory)" != vault ]; then
        chown -R vault:vault $directory || echo "$directory keeps its owner" >&2
    fi
done
# vault keeps the right to lock its memory, if the container has it.
capabilities=-all
if [ -z "$SKIP_SETCAP" ] && /usr/bin/setpriv --dump | grep -q 'bounding.*ipc_lock'; then
    capabilities=-all,+ipc_lock
fi
HOME=/home/vault exec /usr/bin/setpriv --reuid=vault --regid=vault --init-groups --inh-caps=$capabilities --ambient-caps=$capabilities vault "$@"
