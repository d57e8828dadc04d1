#!/usr/bin/env bash
#
# stead-demo-vault: the secrets server's main job, shown on real input. Starts vault with TLS on a free loopback port
# and a PostgreSQL on a private socket, both with their data in a temporary directory, drives them with the command
# line and curl, prints every command with its answer, checks the answers, and cleans up. Exit status 0 when every
# check held.
#
# usage: stead demo vault [--keep] [--web]
# Programs: vault vault-agent
# VAULT_BIN names another program to show than the one installed beside this one.

source "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/stead-demo-lib"
source "$HERE/stead-demo-vault-services"

VAULT=${VAULT_BIN:-$HERE/vault}
PG_BIN=${PG_BIN:-$(ls -d /usr/lib/postgresql/*/bin 2>/dev/null | sort -V | tail -n 1)}
vault_pid='' port='' pg_running=false
KEYS=()
NODE_URLS=() NODE_JOBS=() # NODE_JOBS has each node's index in jobs_started.
PATIENCE_S=120

# ---- clients -------------------------------------------------------------------------------------

# show ARGUMENT...: a vault command and its answer, which stays in $ANSWER.
show() {
    printf '  %s$ vault%s%s\n' "$bold" "$(quoted "$@")" "$plain"
    ANSWER=$("$VAULT" "$@" 2>&1 </dev/null)
    [ -n "$ANSWER" ] && indent <<<"$ANSWER"
    return 0
}

# quiet ARGUMENT...: an answer that is not for the screen.
quiet() { ANSWER=$("$VAULT" "$@" 2>&1 </dev/null); }

# insist ARGUMENT...: as show, but repeats the command until it succeeds, because a cluster serves nothing during an election.
insist() {
    local status=0
    printf '  %s$ vault%s%s\n' "$bold" "$(quoted "$@")" "$plain"
    wait_for $PATIENCE_S quiet "$@" || status=1
    [ -n "$ANSWER" ] && indent <<<"$ANSWER"
    return $status
}

as_postgres() {
    if [ "$(id -u)" = 0 ]; then
        setpriv --reuid=nobody --regid=nogroup --clear-groups -- "$@"
    else
        "$@"
    fi
}

sql() { psql -h "$DIR/pg" -p 5432 -U owner -d postgres -Atqc "$1" 2>&1; }

# ---- servers ---------------------------------------------------------------------------------------

make_certificate() {
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 \
        -keyout "$DIR/server-key.pem" -out "$DIR/server.pem" -subj /CN=vault.demo \
        -addext subjectAltName=IP:127.0.0.1 2>/dev/null || die "openssl could not make a certificate"
}

start_vault() {
    local began=$EPOCHREALTIME
    cat >"$DIR/vault.hcl" <<HCL
storage "file" { path = "$DIR/data" }
listener "tcp" {
  address       = "127.0.0.1:$port"
  tls_cert_file = "$DIR/server.pem"
  tls_key_file  = "$DIR/server-key.pem"
}
api_addr      = "https://127.0.0.1:$port"
ui            = true
disable_mlock = true
HCL
    "$VAULT" server -config="$DIR/vault.hcl" >>"$DIR/log" 2>&1 &
    vault_pid=$!
    export VAULT_ADDR=https://127.0.0.1:$port VAULT_CACERT=$DIR/server.pem
    wait_for 20 curl -s -o /dev/null --cacert "$VAULT_CACERT" "$VAULT_ADDR/v1/sys/seal-status" || {
        tail -n 20 "$DIR/log" | indent
        die "vault did not start within 20 s"
    }
    note "vault serves on $VAULT_ADDR after $(milliseconds_since "$began") ms"
}

# start_node NUMBER: a sealed node with storage "raft".
start_node() {
    local address cluster_address
    address=127.0.0.1:$(free_port) cluster_address=127.0.0.1:$(free_port)
    cat >"$DIR/n$1.hcl" <<HCL
storage "raft" {
  path    = "$DIR/n$1"
  node_id = "n$1"
}
listener "tcp" {
  address         = "$address"
  cluster_address = "$cluster_address"
  tls_cert_file   = "$DIR/server.pem"
  tls_key_file    = "$DIR/server-key.pem"
}
api_addr      = "https://$address"
cluster_addr  = "https://$cluster_address"
disable_mlock = true
HCL
    "$VAULT" server -config="$DIR/n$1.hcl" >>"$DIR/log" 2>&1 &
    jobs_started+=($!)
    NODE_JOBS[$1]=$((${#jobs_started[@]} - 1))
    NODE_URLS[$1]=https://$address
    wait_for $PATIENCE_S curl -s -o /dev/null --cacert "$VAULT_CACERT" "https://$address/v1/sys/seal-status" || {
        tail -n 20 "$DIR/log" | indent
        die "node n$1 did not start within $PATIENCE_S s"
    }
}

# find_active: sets $active to the number of the active node, and sends further commands there.
find_active() {
    for active in "${!NODE_URLS[@]}"; do
        VAULT_ADDR=${NODE_URLS[active]}
        [ "$(curl -s -o /dev/null -w '%{http_code}' --cacert "$VAULT_CACERT" "$VAULT_ADDR/v1/sys/health")" = 200 ] && return
    done
    return 1
}

three_nodes_vote() { quiet operator raft list-peers && [ "$(grep -c 'true *$' <<<"$ANSWER")" = 3 ]; }

# A server of our own, with its socket in our directory and no port at all.
start_postgres() {
    [ -n "$PG_BIN" ] && [ -x "$PG_BIN/initdb" ] || {
        note "PostgreSQL is not installed (package postgresql): its scene is left out"
        return 1
    }
    mkdir -p "$DIR/pg"
    [ "$(id -u)" = 0 ] && chmod 755 "$DIR" && chown nobody "$DIR/pg"
    (
        cd /
        as_postgres "$PG_BIN/initdb" -D "$DIR/pg/data" -U owner --auth=trust --no-locale -E UTF8 &&
            as_postgres "$PG_BIN/pg_ctl" -D "$DIR/pg/data" -l "$DIR/pg/log" -w \
                -o "-k $DIR/pg -c listen_addresses='' -c jit=off" start
    ) >"$DIR/pg-start.log" 2>&1 || {
        indent <"$DIR/pg-start.log"
        die "PostgreSQL did not start"
    }
    pg_running=true
}

clean_up_more() {
    $pg_running && (cd / && as_postgres "$PG_BIN/pg_ctl" -D "$DIR/pg/data" -m immediate stop) >/dev/null 2>&1
    [ -z "$vault_pid" ] && return
    kill -9 "$vault_pid" 2>/dev/null
    wait "$vault_pid" 2>/dev/null
}

# ---- the scenes ------------------------------------------------------------------------------------

scene_unseal() {
    title "Initialise: five keys, of which any three open it"
    local i
    quiet operator init
    mapfile -t KEYS < <(sed -n 's/^Unseal Key [0-9]*: //p' <<<"$ANSWER")
    VAULT_TOKEN=$(sed -n 's/^Initial Root Token: //p' <<<"$ANSWER")
    export VAULT_TOKEN
    printf '  %s$ vault operator init%s\n' "$bold" "$plain"
    sed 's/^\(Unseal Key [0-9]: ......\).*/\1.../; s/^\(Initial Root Token: ........\).*/\1.../; 7q' <<<"$ANSWER" | indent
    check "there are five keys" test ${#KEYS[@]} = 5
    show read secret/foo
    check "sealed, it answers nothing" answer_has 'Vault is sealed'
    for i in 4 1 3; do
        note "key $((i + 1)) of five"
        quiet operator unseal "${KEYS[$i]}"
        grep -E '^(Sealed|Unseal Progress)' <<<"$ANSWER" | indent
    done
    show status
    check "three keys open it" answer_has 'Sealed          false'
}

scene_secret() {
    title "Write and read a secret, as in 2016"
    show mount -path=secret generic
    show write secret/foo bar=bacon
    show read secret/foo
    check "the secret comes back" answer_has bacon
    check "with its interval" answer_has refresh_interval
    title "The same with versions"
    show secrets enable -path=kv kv-v2
    show kv put kv/db password=first
    show kv put kv/db password=second
    show kv get -version=1 -field=password kv/db
    check "the first version is still there" answer_is first
}

scene_policy() {
    title "A policy, a person, and what she may not"
    printf 'path "secret/foo" { capabilities = ["read"] }\n' >"$DIR/reader.hcl"
    show policy write reader "$DIR/reader.hcl"
    show auth enable userpass
    quiet write auth/userpass/users/ann password=correct-horse policies=reader
    local token root=$VAULT_TOKEN
    token=$("$VAULT" login -no-store -token-only -method=userpass username=ann password=correct-horse)
    VAULT_TOKEN=$token
    show read -field=bar secret/foo
    check "she reads" answer_is bacon
    show write secret/foo bar=ham
    check "she does not write" answer_has 'permission denied'
    show policy explain -capability=update secret/foo
    VAULT_TOKEN=$root
}

scene_identity() {
    title "vault vouches for her to another service"
    local token jwt
    printf 'path "identity/oidc/token/billing" { capabilities = ["read"] }\n' >"$DIR/billing.hcl"
    quiet policy write billing "$DIR/billing.hcl"
    quiet write auth/userpass/users/ann policies=reader,billing
    show write identity/oidc/key/services algorithm=ES256 allowed_client_ids=billing
    show write identity/oidc/role/billing key=services client_id=billing ttl=10m
    token=$("$VAULT" login -no-store -token-only -method=userpass username=ann password=correct-horse)
    jwt=$(VAULT_TOKEN=$token "$VAULT" read -field=token identity/oidc/token/billing)
    note "her identity token says $(cut -d. -f2 <<<"$jwt" | tr _- /+ | base64 -d 2>/dev/null)"
    show auth enable jwt
    quiet write auth/jwt/config jwks_url="$VAULT_ADDR/v1/identity/oidc/.well-known/keys" jwks_ca_pem=@"$VAULT_CACERT"
    quiet write auth/jwt/role/billing role_type=jwt user_claim=sub bound_audiences=billing
    note "the auth method jwt stands for that service, and knows only the public keys"
    check "it accepts the token" quiet write auth/jwt/login role=billing jwt="$jwt"
}

scene_proxy() {
    title "A program without a token reads its secret through a proxy"
    show auth enable approle
    show write auth/approle/role/shop token_policies=reader
    "$VAULT" read -field=role_id auth/approle/role/shop/role-id >"$DIR/role-id"
    "$VAULT" write -f -field=secret_id auth/approle/role/shop/secret-id >"$DIR/secret-id"
    local address
    address=127.0.0.1:$(free_port)
    cat >"$DIR/proxy.hcl" <<HCL
auto_auth {
  method "approle" {
    config = {
      role_id_file_path   = "$DIR/role-id"
      secret_id_file_path = "$DIR/secret-id"
    }
  }
}
api_proxy { use_auto_auth_token = true }
listener "tcp" {
  address     = "$address"
  tls_disable = true
}
HCL
    env -u VAULT_TOKEN "$VAULT" proxy -config="$DIR/proxy.hcl" >>"$DIR/log" 2>&1 &
    jobs_started+=($!)
    ask_proxy() { ANSWER=$(curl -s "http://$address/v1/$1") && answer_has "$2"; }
    check "the proxy adds its token" wait_for $PATIENCE_S ask_proxy secret/foo bacon
    note "curl http://$address/v1/secret/foo gives $ANSWER"
    check "the proxy's policy holds" ask_proxy secret/other 'permission denied'
}

scene_transit() {
    title "Encryption for applications that hold no keys"
    local cipher
    show mount transit
    show write -f -field=type transit/keys/foo
    cipher=$("$VAULT" write -field=ciphertext transit/encrypt/foo plaintext="$(printf 'card 4111' | base64)")
    note "$cipher"
    show write -f -field=latest_version transit/keys/foo/rotate
    show write -field=plaintext transit/decrypt/foo ciphertext="$cipher"
    check "the old ciphertext opens after a rotation" test "$(base64 -d <<<"$ANSWER")" = 'card 4111'
}

scene_ssh() {
    title "A key for SSH is signed for ten minutes, and for one user"
    command -v ssh-keygen >/dev/null || {
        note "OpenSSH is not installed (package openssh-client): its scene is left out"
        return
    }
    ssh-keygen -q -t ed25519 -N '' -f "$DIR/id"
    show secrets enable ssh
    show write -field=public_key ssh/config/ca key_type=ed25519
    show write ssh/roles/deploy key_type=ca allow_user_certificates=true allowed_users=deploy default_user=deploy ttl=10m
    quiet write -field=signed_key ssh/sign/deploy public_key=@"$DIR/id.pub"
    ANSWER=$(ssh-keygen -L -f - <<<"$ANSWER" 2>&1)
    indent <<<"$ANSWER"
    check "OpenSSH reads a certificate for deploy" grep -qx ' *deploy' <<<"$ANSWER"
    show write ssh/sign/deploy public_key=@"$DIR/id.pub" valid_principals=root
    check "the role gives none for root" grep -q 'root is not a valid value' <<<"$ANSWER"
}

scene_pki() {
    title "An internal CA issues a certificate that curl accepts"
    local site_port
    show secrets enable -max-lease-ttl=87600h pki
    "$VAULT" write -field=certificate pki/root/generate/internal common_name=demo.internal \
        ttl=87600h key_type=ec >"$DIR/ca.pem"
    note "$(openssl x509 -in "$DIR/ca.pem" -noout -subject -enddate | xargs)"
    quiet write pki/roles/web allowed_domains=demo.internal allow_subdomains=true key_type=ec \
        key_bits=256 max_ttl=72h
    "$VAULT" write -format=json pki/issue/web common_name=www.demo.internal ttl=1h >"$DIR/issued.json"
    field() { sed -n "s/^ *\"$1\": \"\(.*\)\",\?$/\1/p" "$DIR/issued.json" | sed 's/\\n/\n/g'; }
    field certificate >"$DIR/site.pem"
    field private_key >"$DIR/site-key.pem"
    ANSWER=$(openssl verify -CAfile "$DIR/ca.pem" "$DIR/site.pem" 2>&1)
    indent <<<"$ANSWER"
    check "openssl verifies it" answer_has ': OK'
    site_port=$(free_port)
    openssl s_server -accept "127.0.0.1:$site_port" -cert "$DIR/site.pem" -key "$DIR/site-key.pem" \
        -www -quiet >/dev/null 2>&1 &
    jobs_started+=($!)
    reach() {
        curl -s -o /dev/null -w '%{http_code}' --cacert "$DIR/ca.pem" \
            --resolve "www.demo.internal:$site_port:127.0.0.1" "https://www.demo.internal:$site_port/"
    }
    wait_for 5 reach >/dev/null
    ANSWER=$(reach)
    note "curl --cacert ca.pem https://www.demo.internal:$site_port/ answers $ANSWER"
    check "curl accepts it" answer_is 200
}

user_is_gone() { [ -z "$(sql "SELECT 1 FROM pg_roles WHERE rolname = '$1'")" ]; }

scene_postgres() {
    title "A PostgreSQL user that comes and goes with its lease"
    local user
    start_postgres || return
    sql "CREATE TABLE orders (id int); INSERT INTO orders VALUES (42)"
    show mount postgres
    show write postgresql/config/connection value="host=$DIR/pg user=owner dbname=postgres"
    show read postgresql/config/connection
    check "the connection is not readable back" test "${ANSWER/owner/}" = "$ANSWER"
    show write postgresql/config/lease lease=3s lease_max=1h
    quiet write postgresql/roles/production sql="CREATE ROLE \"{{name}}\" WITH LOGIN PASSWORD '{{password}}' VALID UNTIL '{{expiration}}'; GRANT SELECT ON ALL TABLES IN SCHEMA public TO \"{{name}}\";"
    show read postgresql/creds/production
    user=$(awk '$1 == "username" {print $2}' <<<"$ANSWER")
    check "the user exists" test -n "$(sql "SELECT 1 FROM pg_roles WHERE rolname = '$user'")"
    note "as $user: orders has $(psql -h "$DIR/pg" -U "$user" -d postgres -Atqc 'SELECT id FROM orders' 2>&1)"
    note "waiting for the three seconds to pass"
    wait_for 15 user_is_gone "$user"
    check "the user is dropped at the lease's end" user_is_gone "$user"
}

scene_audit() {
    title "An audit log in which the secret cannot be read but can be found"
    local hash
    show audit enable file file_path="$DIR/audit.log" chain=true
    quiet write secret/card number=4111111111111111
    quiet read secret/card
    check "the secret is not in the log" test -z "$(grep 4111111111111111 "$DIR/audit.log")"
    hash=$("$VAULT" write -field=hash sys/audit-hash/file input=4111111111111111)
    note "4111111111111111 is $hash"
    ANSWER=$(grep -c "$hash" "$DIR/audit.log")
    note "$ANSWER entries hold it"
    check "but it can be found" test "$ANSWER" -ge 1
    show audit verify "$DIR/audit.log"
    check "no line was changed" answer_has 'are consistent'
    sed 's/"secret\/card"/"secret\/calm"/' "$DIR/audit.log" >"$DIR/forged.log"
    show audit verify "$DIR/forged.log"
    check "a forged line is found" answer_has "was changed"
    show audit who secret/card
    check "it says who has read the secret" answer_has "read"
}

scene_page() {
    title "Finding a secret, on the command line and in a browser"
    show kv search card
    check "the search finds it" answer_has secret/card
    note "The web UI is at $VAULT_ADDR/ui/"
    ANSWER=$(curl -s --cacert "$VAULT_CACERT" "$VAULT_ADDR/ui/")
    check "the page is served" answer_has '<title>vault'
    offer_page vault "Accept the demo's own certificate there, and sign in with the token $VAULT_TOKEN"
}

scene_kill() {
    title "kill -9, restart, and three other keys"
    local i
    echo "  ${bold}\$ kill -9 $vault_pid${plain}"
    kill -9 "$vault_pid"
    wait "$vault_pid" 2>/dev/null
    start_vault
    for i in 0 2 4; do
        quiet operator unseal "${KEYS[$i]}"
    done
    show read -field=bar secret/foo
    check "what was written is there" answer_is bacon
    show seal
    show read secret/foo
    check "and sealed again" answer_has 'Vault is sealed'
}

# Starts the first node and gives it a role for PostgreSQL. A node that is alone holds no elections, so no command is repeated.
found_cluster() {
    start_node 1
    VAULT_ADDR=${NODE_URLS[1]}
    quiet operator init -key-shares=1 -key-threshold=1
    key=$(sed -n 's/^Unseal Key 1: //p' <<<"$ANSWER")
    VAULT_TOKEN=$(sed -n 's/^Initial Root Token: //p' <<<"$ANSWER")
    quiet operator unseal "$key" &&
        quiet operator raft autopilot set-config -server-stabilization-time=0s &&
        quiet secrets enable database &&
        quiet write database/config/shop plugin_name=postgresql-database-plugin allowed_roles=clerk \
            connection_url="host=$DIR/pg user=owner dbname=postgres" &&
        quiet write database/roles/clerk db_name=shop default_ttl=1h max_ttl=24h \
            creation_statements="CREATE ROLE \"{{name}}\" WITH LOGIN PASSWORD '{{password}}' VALID UNTIL '{{expiration}}'; GRANT SELECT ON orders TO \"{{name}}\";" ||
        die "node n1 could not be set up: $ANSWER"
    note "n1 is initialised and unsealed, and has a role for PostgreSQL; new nodes vote without the usual ten seconds' wait"
}

# If an election swallows the response to the renewal, the lease may have ended before the next attempt.
shorten_lease() { quiet lease renew -increment=2s "$1" || user_is_gone "$2"; }

# The lease lasts an hour until a renewal shortens it, so it cannot end early however slow the machine is.
scene_cluster() {
    title "Three nodes, and a PostgreSQL user outlives the node that issued it"
    local -x VAULT_ADDR VAULT_TOKEN
    local i key active job user lease began
    $pg_running || {
        note "PostgreSQL is not installed (package postgresql): this scene is left out"
        return
    }
    found_cluster
    for i in 2 3; do
        start_node $i
        VAULT_ADDR=${NODE_URLS[i]}
        note "at n$i, which is then unsealed with the key of n1:"
        insist operator raft join -leader-ca-cert="@$DIR/server.pem" "${NODE_URLS[1]}"
        check "n$i joins" wait_for $PATIENCE_S quiet operator unseal "$key"
    done
    check "all three vote" wait_for $PATIENCE_S three_nodes_vote
    insist operator raft list-peers
    wait_for $PATIENCE_S find_active || die "no node became active"
    note "at n$active, the active node:"
    check "it issues a user" insist read database/creds/clerk
    user=$(awk '$1 == "username" {print $2}' <<<"$ANSWER")
    lease=$(awk '$1 == "lease_id" {print $2}' <<<"$ANSWER")

    job=${NODE_JOBS[active]}
    echo "  ${bold}\$ kill -9 ${jobs_started[job]}${plain}"
    kill -9 "${jobs_started[job]}"
    wait "${jobs_started[job]}" 2>/dev/null
    began=$EPOCHREALTIME
    unset "jobs_started[job]" "NODE_URLS[active]"
    wait_for $PATIENCE_S find_active || die "no other node became active"
    note "n$active is active after $(milliseconds_since "$began") ms"
    check "it renews the lease" insist lease renew -increment=2h "$lease"
    check "and moves the user's end in PostgreSQL" \
        test "$(sql "SELECT rolvaliduntil > now() + '1 hour' FROM pg_roles WHERE rolname = '$user'")" = t
    ANSWER=$(psql -h "$DIR/pg" -p 5432 -U "$user" -d postgres -Atqc 'SELECT id FROM orders' 2>&1)
    note "as $user: orders has $ANSWER"
    check "the user still logs in" answer_is 42
    note "a last renewal leaves the lease two seconds; waiting for them to pass"
    wait_for $PATIENCE_S shorten_lease "$lease" "$user"
    check "the user is dropped at the lease's end" wait_for $PATIENCE_S user_is_gone "$user"
}

# ---- all of it -------------------------------------------------------------------------------------

prepare() {
    local name
    [ -x "$VAULT" ] || die "no vault at $VAULT: build it first (./dev build), or set VAULT_BIN"
    for name in $(compgen -e | grep -E '^VAULT_' | grep -v '^VAULT_BIN$'); do
        unset "$name"
    done
    begin "$@"
    export HOME=$DIR # the token helper's file is not the caller's
    port=$(free_port)
    make_certificate
}

main() {
    prepare "$@"
    title "$("$VAULT" -version | head -n 1), data in $DIR"
    start_vault
    scene_unseal
    scene_secret
    scene_policy
    scene_ldap
    scene_identity
    scene_proxy
    scene_transit
    scene_pki
    scene_acme
    scene_ssh
    scene_postgres
    scene_mariadb
    scene_audit
    scene_page
    scene_kill
    scene_cluster
    summary "$DIR/log" "'stead up' runs it here; docs/guides/vault.md goes on from there."
}

main "$@"
