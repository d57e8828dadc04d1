#!/usr/bin/env bash
#
# stead-demo-tools: the tools that live on the store and on the secrets server, each at its main job: machines reboot
# in turn, files follow their keys and secrets. Nothing is rebooted. Starts both servers on free loopback ports, prints
# every command with its answer, checks the answers, and cleans up. Exit status 0 when every check held.
#
# usage: stead demo tools [--keep]
# Programs: etcd etcdctl vault confd consul-template locksmith*

source "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/stead-demo-lib"

# say PROGRAM ARGUMENT...: as one would type it.
say() { printf '  %s$ %s%s%s\n' "$bold" "$1" "$(quoted "${@:2}")" "$plain"; }

# show PROGRAM ARGUMENT...: prints the command and its answer, which stays in $ANSWER.
show() {
    say "$@"
    ANSWER=$("$HERE/$1" "${@:2}" 2>&1)
    [ -n "$ANSWER" ] && indent <<<"$ANSWER"
    return 0
}

# background FILE PROGRAM ARGUMENT...: prints the command, runs it beside us into FILE.
background() {
    say "${@:2}" '&'
    "$HERE/$2" "${@:3}" >"$1" 2>&1 </dev/null &
    jobs_started+=($!)
}

file_has() { grep -qF "$2" "$1" 2>/dev/null; }

start_servers() {
    local store peer secrets
    store=127.0.0.1:$(free_port)
    peer=http://127.0.0.1:$(free_port)
    secrets=127.0.0.1:$(free_port)
    "$HERE/etcd" --data-dir "$DIR/etcd" --listen-client-urls "http://$store" --advertise-client-urls "http://$store" \
        --listen-peer-urls "$peer" --initial-advertise-peer-urls "$peer" --initial-cluster "default=$peer" >"$DIR/log" 2>&1 &
    jobs_started+=($!)
    HOME=$DIR "$HERE/vault" server -dev -dev-root-token-id=root -dev-listen-address="$secrets" >"$DIR/vault.log" 2>&1 &
    jobs_started+=($!)
    export ETCDCTL_API=3 ETCDCTL_ENDPOINTS=http://$store LOCKSMITHCTL_ENDPOINT=http://$store
    export VAULT_ADDR=http://$secrets VAULT_TOKEN=root
    wait_for 20 "$HERE/etcdctl" get ready >/dev/null 2>&1 || die "etcd did not start within 20 s"
    wait_for 20 "$HERE/vault" status >/dev/null 2>&1 || die "vault did not start within 20 s"
}

scene_locksmith() {
    title "Two machines want to reboot, and one may at a time"
    show locksmithctl lock web1
    show locksmithctl lock web2
    check "the second one waits" answer_has 'semaphore is at 0'
    show locksmithctl status
    check "the first one is named" answer_has web1
    show locksmithctl unlock web1
    show locksmithctl lock web2
    check "then it is the second one's turn" answer_is ''
}

scene_confd() {
    local began
    title "A file follows its keys"
    mkdir -p "$DIR/confd/conf.d" "$DIR/confd/templates"
    cat >"$DIR/confd/templates/shop.tmpl" <<'END'
upstream shop {
{{- range gets "/shop/*"}}
    server {{.Value}};
{{- end}}
}
END
    cat >"$DIR/confd/conf.d/shop.toml" <<END
[template]
src = "shop.tmpl"
dest = "$DIR/shop.conf"
keys = ["/shop"]
reload_cmd = "echo reloaded >>$DIR/reloads"
END
    indent <"$DIR/confd/templates/shop.tmpl"
    show etcdctl put /shop/a 10.0.0.1:80
    background "$DIR/confd.log" confd -confdir "$DIR/confd" -node "$ETCDCTL_ENDPOINTS" -watch
    check "the file is made" wait_for 30 file_has "$DIR/shop.conf" 10.0.0.1
    show etcdctl put /shop/b 10.0.0.2:80
    began=$EPOCHREALTIME
    check "it has the new key" wait_for 30 file_has "$DIR/shop.conf" 10.0.0.2
    note "the new file was there within $(milliseconds_since "$began") ms:"
    indent <"$DIR/shop.conf"
    check "its program was told twice" wait_for 30 file_has_lines "$DIR/reloads" 2
}

scene_consul_template() {
    title "A file of secrets, for a program that knows no Vault"
    printf '%s\n' '{{ with secret "secret/db" }}password = {{ .Data.data.password }}{{ end }}' >"$DIR/db.tpl"
    indent <"$DIR/db.tpl"
    show vault kv put secret/db password=first
    show consul-template -once -template "$DIR/db.tpl:$DIR/db.conf"
    ANSWER=$(cat "$DIR/db.conf")
    indent <<<"$ANSWER"
    check "the secret is in the file" answer_is 'password = first'
}

NGINX=${PEER_NGINX:-/usr/sbin/nginx}
nginx_pid=''

# Its workers end only when it tells them to.
clean_up_more() { [ -n "$nginx_pid" ] && kill "$nginx_pid" 2>/dev/null && wait "$nginx_pid"; }

# write_site FOLDER PORT RELOAD: the templates of nginx's configuration and of its certificate.
write_site() {
    mkdir -p "$1/conf.d" "$1/templates"
    cat >"$1/templates/nginx.tmpl" <<END
daemon off;
pid nginx.pid;
events {}
http {
    access_log off;
    $(printf '%s_temp_path tmp; ' client_body proxy fastcgi uwsgi scgi)
    server {
        listen 127.0.0.1:$2 ssl;
        ssl_certificate site.pem;
        ssl_certificate_key site.pem;
        return 200 "{{getv "/site/greeting"}}";
    }
}
END
    cat >"$1/conf.d/nginx.toml" <<END
[template]
src = "nginx.tmpl"
dest = "$1/nginx.conf"
keys = ["/site"]
check_cmd = "$NGINX -e stderr -p $1 -t -c {{.src}}"
reload_cmd = "$3"
END
    cat >"$1/cert.hcl" <<END
template {
  contents    = "{{ with pkiCert \`pki/issue/web\` \`common_name=localhost\` \`ttl=6s\` }}{{ .Cert }}{{ .Key }}{{ end }}"
  destination = "$1/site.pem"
  perms       = 0600
  command     = "$3"
}
END
}

make_authority() {
    "$HERE/vault" secrets enable pki >/dev/null &&
        "$HERE/vault" write -field=certificate pki/root/generate/internal common_name=Demo key_type=ec >"$DIR/ca.pem" &&
        "$HERE/vault" write pki/roles/web allow_localhost=true key_type=ec >/dev/null
}

# site_says PORT TEXT: with a certificate of our authority.
site_says() { [ "$(curl -q -4 -s -m 5 --noproxy '*' --cacert "$DIR/ca.pem" "https://localhost:$1/")" = "$2" ]; }
# serial_is_not PORT SERIAL: leaves that of the site's certificate in $ANSWER.
serial_is_not() {
    ANSWER=$(openssl s_client -connect "127.0.0.1:$1" </dev/null 2>/dev/null | openssl x509 -noout -serial 2>/dev/null)
    [ -n "$ANSWER" ] && [ "$ANSWER" != "$2" ]
}

scene_nginx() {
    local site=$DIR/site port first
    title "nginx knows neither of them: its settings come from etcd, its certificate from vault"
    [ -x "$NGINX" ] || { note "left out: there is no $NGINX (./dev demo fetches one)" && return; }
    port=$(free_port)
    write_site "$site" "$port" "test ! -s $site/nginx.pid || kill -HUP \$(cat $site/nginx.pid)"
    check "vault is an authority" make_authority
    show etcdctl put /site/greeting hello
    indent <"$site/cert.hcl"
    background "$site/cert.log" consul-template -config "$site/cert.hcl"
    check "the certificate is made" wait_for 30 test -e "$site/site.pem"
    background "$site/confd.log" confd -confdir "$site" -node "$ETCDCTL_ENDPOINTS" -watch
    check "the configuration is made" wait_for 30 test -e "$site/nginx.conf"
    say nginx -p "$site" -c nginx.conf '&'
    "$NGINX" -e stderr -p "$site" -c nginx.conf >>"$DIR/log" 2>&1 </dev/null &
    nginx_pid=$!
    check "nginx answers" wait_for 30 site_says "$port" hello
    show etcdctl put /site/greeting 'good morning'
    check "nginx follows the key" wait_for 30 site_says "$port" 'good morning'
    note "https://localhost:$port/ said hello, and now says good morning."
    show etcdctl put /site/greeting 'one " too many'
    check "nginx -t says no" wait_for 30 file_has "$site/confd.log" 'Config check failed'
    check "the old configuration stays" file_has "$site/nginx.conf" 'good morning'
    note "That would break nginx, so its file stays as it was. The certificate lives for 6 seconds:"
    wait_for 30 serial_is_not "$port" ''
    first=$ANSWER
    check "nginx shows the next certificate" wait_for 30 serial_is_not "$port" "$first"
    printf '%s\n' "$first" "$ANSWER" | indent
}

main() {
    local name
    for name in $(compgen -e | grep -E '^(ETCD|ETCDCTL|VAULT|CONFD|LOCKSMITH[A-Z]*)_'); do
        unset "$name"
    done
    begin "$@"
    title "Tools that live on the store and the secrets server"
    start_servers
    scene_locksmith
    scene_confd
    scene_consul_template
    scene_nginx
    summary "$DIR/log" "docs/guides has a page for each, which begins with replacing the original."
}

main "$@"
